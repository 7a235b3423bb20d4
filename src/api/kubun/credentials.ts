/** How API servers and kubelets describe a client's credential to each other. */

/** Key in a user's `extra` that identifies the certificate or token, as in Kubernetes. */
export const credentialIdExtra = "authentication.kubernetes.io/credential-id";

/**
 * Keys in a SubjectAccessReview's `extra` for the public key (SPKI) and the client certificate, both in PEM, that
 * was presented to the kubelet. If it was revoked, the API server denies the review with `revokedReason`.
 */
export const certificateKeyExtra = "kubun.dev/certificate-key";
export const certificateExtra = "kubun.dev/certificate";
export const revokedReason = "the client certificate was revoked";

/** Ends the error of a token that could not be checked, because a webhook or an OIDC issuer failed. */
export const uncheckedTokenSuffix = " (the token may be valid)";

/** Classifies the `status.error` of a TokenReview, which has no machine-readable reason. */
export function classifyTokenError(message: string): "expired" | "revoked" | "unknown" {
  if (message.endsWith(uncheckedTokenSuffix)) return "unknown";
  return /\bexpired\b/i.test(message) ? "expired" : "revoked";
}

interface TokenUser {
  readonly username: string;
  readonly groups: readonly string[];
}

/** A webhook or a changed claim mapping can take a group away from a token that stays valid. */
export const isIdentityPreserved = (before: TokenUser, now: TokenUser): boolean =>
  before.username === now.username && before.groups.every((group) => now.groups.includes(group));

/** Makes a request act as the user of a delegation. The value is `DELEGATION.SUBJECT`. */
export const delegationHeader = "impersonate-delegation";

/** The verb `impersonate` on this resource allows `delegationHeader`. */
export const delegationResource = { group: "kubun.dev", resource: "delegations" } as const;
