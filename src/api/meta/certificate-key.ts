/**
 * This key in `extra` of a SubjectAccessReview holds the public key (SPKI, PEM) of the client certificate by which a
 * kubelet knows the user. The API server then refuses users whose certificate was revoked.
 */
export const certificateKeyExtra = "kubun.dev/certificate-key";
