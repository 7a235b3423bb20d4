/** What certificates say, for people and for decisions. */
import { X509Certificate } from "node:crypto";
import { fingerprintOf, issuerOf, splitPem } from "./authority.ts";

export interface CertificateFacts {
  readonly commonName: string;
  /** `names` has DNS names and addresses. */
  readonly names: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly fingerprint: string;
  readonly publicKeyFingerprint: string;
  /**
   * `issuer` is the fingerprint of the authority that has signed the certificate. It is empty if none of `trusted` has.
   */
  readonly issuer: string;
}

export function describeCertificate(certificate: string, trusted: string): CertificateFacts {
  const { subject, subjectAltName = "", validFrom, validTo, publicKey } = new X509Certificate(certificate);
  const issuer = issuerOf(certificate, trusted);
  return {
    commonName: /^CN=(.*)$/m.exec(subject)?.[1] ?? "",
    names: subjectAltName.split(", ").flatMap((name) => (name === "" ? [] : name.slice(name.indexOf(":") + 1))),
    notBeforeMs: Date.parse(validFrom),
    notAfterMs: Date.parse(validTo),
    fingerprint: fingerprintOf(certificate),
    publicKeyFingerprint: fingerprintOf(publicKey.export({ type: "spki", format: "pem" }).toString()),
    issuer: issuer === undefined ? "" : fingerprintOf(issuer),
  };
}

/** Describes every certificate in a list of PEM texts. */
export const describeAll = (trusted: string): readonly CertificateFacts[] =>
  splitPem(trusted).map((certificate) => describeCertificate(certificate, trusted));

/** Returns the public key of a certificate, as PEM. A text without a certificate is taken for a public key already. */
export const publicKeyIn = (pem: string): string =>
  pem.includes("BEGIN CERTIFICATE")
    ? new X509Certificate(pem).publicKey.export({ type: "spki", format: "pem" }).toString()
    : pem;
