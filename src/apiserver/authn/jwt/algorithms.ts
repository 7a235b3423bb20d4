/** The RFC 7518 algorithms that an issuer may sign with. All are asymmetric. */
export const supportedJwtAlgorithms: readonly string[] = [
  "RS256",
  "RS384",
  "RS512",
  "ES256",
  "ES384",
  "ES512",
  "PS256",
  "PS384",
  "PS512",
];
