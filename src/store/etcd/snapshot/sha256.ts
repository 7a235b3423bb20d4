/** An incremental SHA-256 hash. */
export interface Sha256 {
  update(bytes: Uint8Array): void;
  digest(): Uint8Array;
}

export function createSha256(): Sha256 {
  const hasher = new Bun.CryptoHasher("sha256");
  return {
    update: (bytes) => void hasher.update(bytes),
    digest: () => new Uint8Array(hasher.digest()),
  };
}

/** Appends the hash with which a snapshot file ends. */
export function* withHash(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  const hash = createSha256();
  for (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}
