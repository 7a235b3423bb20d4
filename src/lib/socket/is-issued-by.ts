import { X509Certificate } from "node:crypto";

/**
 * Returns whether a CA in the PEM `bundle` signed the certificate directly. Use it to check a TLS peer again, because
 * the handshake's result holds only for the CAs that were trusted when the connection was accepted.
 */
export const isIssuedBy = (certificate: X509Certificate, bundle: string): boolean =>
  bundle
    .matchAll(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)
    .some(([ca]) => certificate.verify(new X509Certificate(ca).publicKey));
