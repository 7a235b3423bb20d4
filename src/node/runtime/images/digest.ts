/** Returns the digest of a blob, as OCI writes it. */
export const digestOf = (content: string | Uint8Array): string => `sha256:${Bun.SHA256.hash(content, "hex")}`;
