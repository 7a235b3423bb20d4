/** The algorithms of RFC 7518 with which an issuer may sign. All of them have public keys. */
export const allAlgorithms: readonly string[] = [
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
