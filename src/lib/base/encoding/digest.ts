export type DigestAlgorithm = "SHA-1" | "SHA-256";

/** Hashes the UTF-8 encoding of `text`. */
export const digestOf = async (algorithm: DigestAlgorithm, text: string): Promise<Uint8Array> =>
  new Uint8Array(await crypto.subtle.digest(algorithm, new TextEncoder().encode(text)));
