/** The cause in a `CertificateFailed` Event, by which the problem rules recognize it. */
export const untrustedAcmeMessage = "the ACME server's own certificate is signed by an unknown CA";
