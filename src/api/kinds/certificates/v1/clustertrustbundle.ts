/** Trust anchors that every ServiceAccount can read and pods can mount (KEP-3257). */
import { byteLength, checkDns1123Subdomain } from "#api/meta/names.ts";
import type { Draft } from "#api/meta/object.ts";
import { type FieldError, invalidValue, tooLong } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import type { ClusterTrustBundle } from "#api/types/certificates.v1.ts";
import { nameColumn, orNone, textColumn } from "../../columns.ts";
import { defineResource } from "../../resource-definition.ts";
import { readPem } from "./pem.ts";
import { validateSignerName } from "./signer.ts";
import { readCertificate } from "./x509.ts";

const bundleBytesMax = 1024 * 1024;

export const clusterTrustBundles = defineResource<ClusterTrustBundle>({
  group: "certificates.k8s.io",
  version: "v1",
  kind: "ClusterTrustBundle",
  plural: "clustertrustbundles",
  namespaced: false,
  allowsUnconditionalUpdate: false,
  // `validatePrefix` checks what is before the last colon.
  validateName: (name) => (name.endsWith(":") ? [] : checkDns1123Subdomain(name.slice(name.lastIndexOf(":") + 1))),
  validate: ({ spec }) => [
    ...(spec?.signerName ? validateSignerName(spec.signerName, "spec.signerName") : []),
    ...validateAnchors(spec?.trustBundle ?? "", "spec.trustBundle"),
  ],
  validateCreate: validatePrefix,
  validateUpdate: (next, old) =>
    validateImmutable(next.spec?.signerName ?? "", old.spec?.signerName ?? "", "spec.signerName"),
  selectableFields: ({ spec }) => ({ "spec.signerName": spec?.signerName ?? "" }),
  columns: [
    nameColumn,
    textColumn("SignerName", "Signer that the bundle belongs to", ({ spec }) => orNone(spec?.signerName)),
  ],
});

/** The name is prefixed with the signer, so that only users who may attest for that signer can claim it. */
function validatePrefix({ metadata: { name = "" }, spec }: Draft<ClusterTrustBundle>): FieldError[] {
  const signer = spec?.signerName;
  const prefix = signer ? `${signer.replaceAll("/", ":")}:` : "";
  if (name.startsWith(prefix) && name !== prefix && !name.includes(":", prefix.length)) return [];
  const detail = signer
    ? `ClusterTrustBundle for signerName ${signer} must be named with prefix ${prefix}`
    : 'ClusterTrustBundle without signer name must not have ":" in its name';
  return [invalidValue("metadata.name", name, detail)];
}

function validateAnchors(bundle: string, path: string): FieldError[] {
  if (byteLength(bundle) > bundleBytesMax) return [tooLong(path, bundleBytesMax)];
  const blocks = readPem(bundle);
  const problems = blocks.flatMap(({ label, hasHeaders, bytes }, index) => {
    if (label !== "CERTIFICATE") return [`entry ${index} has bad block type: ${label}`];
    if (hasHeaders) return [`entry ${index} has PEM block headers`];
    const certificate = readCertificate(bytes);
    if (!certificate) return [`entry ${index} does not parse as X.509`];
    return certificate.isAuthority ? [] : [`entry ${index} does not have the CA bit set`];
  });
  if (blocks.length === 0) problems.push("at least one trust anchor must be provided");
  for (const indices of Map.groupBy(blocks.keys(), (index) => blocks[index]!.bytes.toBase64()).values()) {
    if (indices.length > 1) problems.push(`duplicate trust anchor (indices [${indices.join(" ")}])`);
  }
  return problems.map((detail) => invalidValue(path, "<value omitted>", detail));
}
