/**
 * A kubelet's request for a pod certificate (KEP-4317). A signer responds once, through `status`. Checks that need a
 * signature, the time or the user are in the PodCertificateChecks admission plugin.
 */
import { validateDns1123Subdomain } from "#api/meta/checks.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { byteLength } from "#api/meta/names.ts";
import type { Draft } from "#api/meta/object.ts";
import { type FieldError, invalidValue, notSupported, required, tooLong } from "#api/meta/status.ts";
import { parseTime } from "#api/meta/time.ts";
import { validateConditions } from "#api/meta/validate-conditions.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import type { PodCertificateRequest, PodCertificateRequestSpec } from "#api/types/certificates.v1.ts";
import type { Condition } from "#api/types/meta.v1.ts";
import { nameColumn, orNone, textColumn } from "../../columns.ts";
import { defineResource, statusOnlyStrategy, statusSubresource } from "../../resource-definition.ts";
import { isCsrDer, readPem } from "./pem.ts";
import { readCsrDer } from "./requested.ts";
import { certificateLifetimeRangeOf, validateSignerAnnotations, validateSignerName } from "./signer.ts";
import { type CertificateContent, keyTypeOf, keyTypes, readCertificate } from "./x509.ts";

type Request = Draft<PodCertificateRequest>;

const outcomes = ["Issued", "Denied", "Failed"];
const uidBytesMax = 128;
const stubBytesMax = 10 * 1024;
const chainBytesMax = 100 * 1024;
/** Minimum distance of `beginRefreshAt` from both ends of the validity period. */
const refreshMarginMs = 10 * 60_000;

export const podCertificateRequests = defineResource<PodCertificateRequest>({
  group: "certificates.k8s.io",
  version: "v1",
  kind: "PodCertificateRequest",
  plural: "podcertificaterequests",
  namespaced: true,
  subresources: [statusSubresource("PodCertificateRequest")],
  allowsUnconditionalUpdate: false,
  ...statusOnlyStrategy,
  defaults: ({ spec }) => {
    if (spec) spec.maxExpirationSeconds ??= 86_400;
  },
  validateCreate: ({ spec }) => validateSpec(spec ?? {}),
  validateUpdate: (next, old) => validateImmutable(next.spec, old.spec, "spec"),
  validateStatusUpdate,
  selectableFields: ({ spec }) => ({
    "spec.nodeName": spec?.nodeName ?? "",
    "spec.podName": spec?.podName ?? "",
    "spec.signerName": spec?.signerName ?? "",
  }),
  columns: [
    nameColumn,
    textColumn("PodName", "Pod that gets the certificate", ({ spec }) => spec?.podName ?? ""),
    textColumn("ServiceAccountName", "ServiceAccount of the pod", ({ spec }) => spec?.serviceAccountName ?? ""),
    textColumn("NodeName", "Node of the pod", ({ spec }) => spec?.nodeName ?? ""),
    textColumn("SignerName", "Signer that should issue the certificate", ({ spec }) => spec?.signerName ?? ""),
    textColumn(
      "State",
      "Pending, Issued, Denied or Failed",
      (request) => terminalConditionOf(request)?.type ?? "Pending",
    ),
    { ...textColumn("UnverifiedUserAnnotations", "What the pod tells the signer", annotationsText), priority: 1 },
  ],
});

/** Returns the signer's decision: the condition `Issued`, `Denied` or `Failed`. */
export const terminalConditionOf = ({ status }: Request): Condition | undefined =>
  status?.conditions?.find(({ type }) => outcomes.includes(type));

function annotationsText({ spec }: Request): string {
  const pairs = Object.entries(spec?.unverifiedUserAnnotations ?? {}).map(([key, value]) => `${key}=${value}`);
  return orNone(pairs.toSorted().join(","));
}

function validateSpec(spec: Partial<PodCertificateRequestSpec>): FieldError[] {
  const { signerName = "", maxExpirationSeconds: seconds = 0 } = spec;
  const errors = [
    ...validateSignerName(signerName, "spec.signerName"),
    ...validateSignerAnnotations(spec.unverifiedUserAnnotations, "spec.unverifiedUserAnnotations"),
  ];
  for (const of of ["pod", "serviceAccount", "node"] as const) {
    errors.push(...validateDns1123Subdomain(spec[`${of}Name`] ?? "", `spec.${of}Name`));
    const uid = spec[`${of}UID`] ?? "";
    if (uid === "") errors.push(invalidValue(`spec.${of}UID`, uid, "must not be empty"));
    if (byteLength(uid) > uidBytesMax) errors.push(tooLong(`spec.${of}UID`, uidBytesMax));
  }
  const { min, max } = certificateLifetimeRangeOf(signerName);
  if (seconds < min || seconds > max) {
    errors.push(invalidValue("spec.maxExpirationSeconds", seconds, `must be in the range [${min}, ${max}]`));
  }
  return [...errors, ...validateStub(Uint8Array.fromBase64(spec.stubPKCS10Request ?? ""), "spec.stubPKCS10Request")];
}

function validateStub(der: Uint8Array, path: string): FieldError[] {
  if (der.length > stubBytesMax) return [tooLong(path, stubBytesMax)];
  if (!isCsrDer(der)) return [omitted(path, "must be a valid PKCS#10 CSR")];
  const type = keyTypeOf(readCsrDer(der)!.publicKey);
  if (keyTypes.some((each) => each === type)) return [];
  if (type === undefined)
    return [omitted(path, "unknown public key type; supported types are Ed25519, ECDSA, and RSA")];
  return [
    invalidValue(path, `${type.slice("RSA".length)}-bit modulus`, "RSA keys must have modulus size 3072 or 4096"),
  ];
}

const omitted = (path: string, detail: string): FieldError => invalidValue(path, "<value omitted>", detail);

function validateStatusUpdate(next: Request, old: Request): FieldError[] {
  const { conditions = [], ...others } = next.status ?? {};
  const errors = [...conditions.flatMap(validateOutcome), ...validateConditions(conditions, "status.conditions")];
  if (errors.length > 0 || semanticallyEqual(next.status ?? {}, old.status ?? {})) return errors;
  if (terminalConditionOf(old))
    return [omitted("status", "immutable after PodCertificateRequest is issued, denied, or failed")];
  const outcome = terminalConditionOf(next)?.type;
  if (outcome === "Issued") return validateIssued(next);
  if (!outcome)
    return [omitted("status", 'status is immutable unless transitioning to "Issued", "Denied", or "Failed"')];
  const detail = "non-condition status fields must be empty when denying or failing the PodCertificateRequest";
  return semanticallyEqual(others, {}) ? [] : [omitted("status", detail)];
}

function validateOutcome({ type, status }: Condition, index: number): FieldError[] {
  const path = `status.conditions[${index}]`;
  if (!outcomes.includes(type)) return [notSupported(`${path}.type`, type, outcomes)];
  const detail = 'There may be at most one condition with type "Issued", "Denied", or "Failed"';
  if (index > 0) return [invalidValue(`${path}.type`, type, detail)];
  return status === "True" ? [] : [notSupported(`${path}.status`, status, ["True"])];
}

function validateIssued({ spec, status = {} }: Request): FieldError[] {
  const path = "status.certificateChain";
  const { certificateChain: text = "" } = status;
  if (byteLength(text) > chainBytesMax) return [tooLong(path, chainBytesMax)];
  const blocks = readPem(text);
  if (blocks.length === 0) return [omitted(path, "issued certificate chain must contain at least one certificate")];
  if (blocks.some(({ label }) => label !== "CERTIFICATE")) {
    return [omitted(path, "issued certificate chain must consist entirely of CERTIFICATE PEM blocks")];
  }
  const [leaf, ...intermediates] = blocks.map(({ bytes }) => readCertificate(bytes));
  if (!leaf) return [omitted(path, "leaf certificate does not parse as valid X.509")];
  if (intermediates.includes(undefined))
    return [omitted(path, "intermediate certificate does not parse as valid X.509")];
  const problem = leafProblem(leaf, spec);
  return problem ? [omitted(path, problem)] : validateTimes(status, leaf);
}

function leafProblem(leaf: CertificateContent, spec: PodCertificateRequestSpec): string | undefined {
  if (leaf.publicKey !== readCsrDer(Uint8Array.fromBase64(spec.stubPKCS10Request))?.publicKey) {
    return "leaf certificate was not issued to the requested public key";
  }
  if (leaf.dnsNames.some((name) => name.split(".").includes("")))
    return "leaf certificate has a DNSName with an empty label";
  const seconds = (leaf.notAfterMs - leaf.notBeforeMs) / 1000;
  if (seconds < certificateLifetimeRangeOf(spec.signerName).min) return "leaf certificate lifetime must be >= 1 hour";
  const max = spec.maxExpirationSeconds!;
  return seconds > max ? `leaf certificate lifetime must be <= spec.maxExpirationSeconds (${max})` : undefined;
}

function validateTimes(status: NonNullable<Request["status"]>, leaf: CertificateContent): FieldError[] {
  const check = (
    field: "notBefore" | "notAfter" | "beginRefreshAt",
    isValid: (ms: number) => boolean,
    rule: string,
  ) => {
    const ms = parseTime(status[field]);
    if (ms === undefined) return [required(`status.${field}`, rule)];
    return isValid(ms) ? [] : [invalidValue(`status.${field}`, status[field], rule)];
  };
  const isInside = (ms: number) => ms >= leaf.notBeforeMs + refreshMarginMs && ms <= leaf.notAfterMs - refreshMarginMs;
  return [
    ...check(
      "notBefore",
      (ms) => ms === leaf.notBeforeMs,
      "must be set to the NotBefore time encoded in the leaf certificate",
    ),
    ...check(
      "notAfter",
      (ms) => ms === leaf.notAfterMs,
      "must be set to the NotAfter time encoded in the leaf certificate",
    ),
    ...check("beginRefreshAt", isInside, "must be in the range [notbefore+10min, notafter-10min]"),
  ];
}
