import type { Draft } from "#api/meta/object.ts";
import { firstIndexByElement, duplicateChecker } from "#lib/base/index.ts";
import { describeDifferences, semanticallyEqual } from "#api/meta/equality.ts";
import { duplicate, forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  CertificateSigningRequest,
  CertificateSigningRequestCondition,
  CertificateSigningRequestSpec,
  KeyUsage,
} from "#api/types/certificates.v1.ts";
import { isApprovedOrDeniedCondition } from "./conditions.ts";
import { validateSignerName } from "./signer.ts";
import { pemBlocks, csrProblem } from "./pem.ts";

const secondsMin = 600;
const legacySigner = "kubernetes.io/legacy-unknown";

const usages: readonly string[] = [
  "any",
  "cert sign",
  "client auth",
  "code signing",
  "content commitment",
  "crl sign",
  "data encipherment",
  "decipher only",
  "digital signature",
  "email protection",
  "encipher only",
  "ipsec end system",
  "ipsec tunnel",
  "ipsec user",
  "key agreement",
  "key encipherment",
  "microsoft sgc",
  "netscape sgc",
  "ocsp signing",
  "s/mime",
  "server auth",
  "signing",
  "timestamping",
] satisfies readonly KeyUsage[];

export function validateCsr({ spec, status }: Draft<CertificateSigningRequest>): FieldError[] {
  return [...validateSpec(spec ?? {}, "spec"), ...validateConditions(status?.conditions ?? [], "status.conditions")];
}

function validateSpec(spec: Partial<CertificateSigningRequestSpec>, path: string): FieldError[] {
  const { request = "", signerName = "", expirationSeconds, usages: wanted = [] } = spec;
  const errors: FieldError[] = [];
  const problem = csrProblem(request);
  if (problem !== undefined) errors.push(invalidValue(`${path}.request`, request, problem));
  if (wanted.length === 0) errors.push(required(`${path}.usages`));
  const isRepeated = duplicateChecker(wanted);
  for (const [index, usage] of wanted.entries()) {
    if (!usages.includes(usage)) errors.push(notSupported(`${path}.usages[${index}]`, usage, usages));
    if (isRepeated(index)) errors.push(duplicate(`${path}.usages[${index}]`, usage));
  }
  if (signerName === legacySigner) {
    const detail = "the legacy signerName is not allowed via this API version";
    errors.push(invalidValue(`${path}.signerName`, signerName, detail));
  } else errors.push(...validateSignerName(signerName, `${path}.signerName`));
  if (expirationSeconds !== undefined && expirationSeconds < secondsMin) {
    const detail = `may not specify a duration less than ${secondsMin} seconds (10 minutes)`;
    errors.push(invalidValue(`${path}.expirationSeconds`, expirationSeconds, detail));
  }
  return errors;
}

function validateConditions(
  conditions: readonly Partial<CertificateSigningRequestCondition>[],
  path: string,
): FieldError[] {
  const types = conditions.map(({ type = "" }) => type);
  const first = firstIndexByElement(types);
  return conditions.flatMap(({ type = "", status = "" }, index) => {
    const field = `${path}[${index}]`;
    const errors = type === "" ? [required(`${field}.type`)] : [];
    // These three conditions can only be true: they cannot be withdrawn.
    const supported = ["Approved", "Denied", "Failed"].includes(type) ? ["True"] : ["False", "True", "Unknown"];
    if (status === "") errors.push(required(`${field}.status`));
    else if (!supported.includes(status)) errors.push(notSupported(`${field}.status`, status, supported));
    const opposite = type === "Approved" ? "Denied" : type === "Denied" ? "Approved" : undefined;
    if (opposite && (first.get(opposite) ?? index) < index) {
      const detail = "Approved and Denied conditions are mutually exclusive";
      errors.push(invalidValue(`${field}.type`, type, detail));
    }
    if (first.get(type)! < index) errors.push(duplicate(`${field}.type`, type));
    return errors;
  });
}

interface RequestWriter {
  /** An approver may add the conditions Approved and Denied. */
  readonly approves?: boolean;
  /** A signer may set the certificate once. */
  readonly signs?: boolean;
}

/** Validates an update of a request by an approver, by a signer, or by any other client. */
export function validateCsrUpdate(
  next: Draft<CertificateSigningRequest>,
  old: Draft<CertificateSigningRequest>,
  { approves = false, signs = false }: RequestWriter,
): FieldError[] {
  const errors = approves || signs ? validateConditions(next.status?.conditions ?? [], "status.conditions") : [];
  for (const type of ["Approved", "Denied", "Failed"]) {
    const before = ofType(old, type);
    const after = ofType(next, type);
    const refuse = (what: string) =>
      errors.push(forbiddenField("status.conditions", `updates may not ${what} a condition of type "${type}"`));
    if (after.length < before.length) refuse("remove");
    else if (approves || !isApprovedOrDeniedCondition({ type, status: "" })) continue;
    else if (after.length > before.length) refuse("add");
    else if (!semanticallyEqual(before, after)) {
      const changes = describeDifferences(before, after, "status.conditions").join("\n");
      const detail = `updates may not modify a condition of type "${type}"\n${changes}`;
      errors.push(forbiddenField("status.conditions", detail));
    }
  }
  return [...errors, ...validateCertificate(next, old, signs)];
}

function ofType({ status }: Draft<CertificateSigningRequest>, type: string): CertificateSigningRequestCondition[] {
  return (status?.conditions ?? []).filter((each) => each.type === type);
}

function validateCertificate(
  next: Draft<CertificateSigningRequest>,
  old: Draft<CertificateSigningRequest>,
  signs: boolean,
): FieldError[] {
  const path = "status.certificate";
  const after = next.status?.certificate ?? "";
  const before = old.status?.certificate ?? "";
  if (after === before) return [];
  if (!signs) return [forbiddenField(path, "updates may not set certificate content")];
  const errors = before === "" ? [] : [forbiddenField(path, "updates may not modify existing certificate content")];
  const problem = certificateProblem(after);
  return problem === undefined ? errors : [invalidValue(path, "<certificate data>", problem), ...errors];
}

function certificateProblem(base64: string): string | undefined {
  if (base64 === "") return undefined;
  const blocks = pemBlocks(base64);
  if (blocks.length === 0) return "must contain at least one CERTIFICATE PEM block";
  for (const { label, hasHeaders } of blocks) {
    if (label !== "CERTIFICATE") return `only CERTIFICATE PEM blocks are allowed, found ${JSON.stringify(label)}`;
    if (hasHeaders) return "no PEM block headers are permitted";
  }
  return undefined;
}
