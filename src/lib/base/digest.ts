export type DigestAlgorithm = "SHA-1" | "SHA-256";

/** Returns the hash of the text in UTF-8. */
export const digestOf = async (algorithm: DigestAlgorithm, text: string): Promise<Uint8Array> =>
  new Uint8Array(await crypto.subtle.digest(algorithm, new TextEncoder().encode(text)));
