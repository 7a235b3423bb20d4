/**
 * TLS 1.2 cipher suites for kubun's listeners, which use ECDSA keys: no CBC and no SHA-1 (RFC 9325 §4.2). All TLS 1.3
 * suites are acceptable.
 */
export const tlsCiphers = [
  "ECDHE-ECDSA-AES128-GCM-SHA256",
  "ECDHE-ECDSA-AES256-GCM-SHA384",
  "ECDHE-ECDSA-CHACHA20-POLY1305",
].join(":");
