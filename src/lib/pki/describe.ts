/** Extracts facts from certificates for display and for rotation decisions. */
import { X509Certificate } from "node:crypto";
import { fingerprintOf, issuerOf, splitPem } from "./authority.ts";

export interface CertificateInfo {
  readonly commonName: string;
  /** DNS names and IP addresses. */
  readonly names: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly fingerprint: string;
  readonly publicKeyFingerprint: string;
  /** Fingerprint of the issuing CA, or empty if it is not in `trusted`. */
  readonly issuer: string;
}

export function describeCertificate(certificate: string, trusted: string): CertificateInfo {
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
export const describeCertificates = (trusted: string): readonly CertificateInfo[] =>
  splitPem(trusted).map((certificate) => describeCertificate(certificate, trusted));

/** Returns a certificate's public key as PEM. Input that is not a certificate is assumed to be a public key already. */
export const extractPublicKey = (pem: string): string =>
  pem.includes("BEGIN CERTIFICATE")
    ? new X509Certificate(pem).publicKey.export({ type: "spki", format: "pem" }).toString()
    : pem;
