import { createHash, X509Certificate } from "node:crypto";
import { backdateMs } from "./x509.ts";

/** The values that identify a client certificate. */
export interface CertificateIdentity {
  /** Kubernetes' credential ID: `X509SHA256=` and the hash of the whole certificate, including its signature. */
  readonly id: string;
  /**
   * A hash of signed fields only, by which the certificate is revoked. `id` cannot serve that purpose: anyone can turn
   * the ECDSA signature (r, s) into (r, n − s), which is equally valid.
   */
  readonly digest: string;
}

/** Takes a certificate in PEM. */
export function identifyCertificate(certificate: string): CertificateIdentity {
  const { raw, serialNumber, publicKey } = new X509Certificate(certificate);
  const signed = createHash("sha256")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .update(serialNumber);
  return { id: `X509SHA256=${createHash("sha256").update(raw).digest("hex")}`, digest: signed.digest("hex") };
}

/** Returns a time by which one of kubun's CAs had issued the certificate. Certificates have only whole seconds. */
export const latestIssueTimeMs = (certificate: string): number =>
  Date.parse(new X509Certificate(certificate).validFrom) + backdateMs + 1_000;

/** Returns the subject's last CN and its O values, which Kubernetes reads as a user and groups. */
export function certificateSubjectOf(certificate: string): {
  readonly name: string;
  readonly groups: readonly string[];
} {
  const { CN = [], O = [] } = new X509Certificate(certificate).toLegacyObject().subject ?? {};
  return { name: [CN].flat().at(-1) ?? "", groups: [O].flat() };
}
