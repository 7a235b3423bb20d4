/** Encrypts and decrypts stored values. The term is upstream's. */
import type { Cipher } from "./ciphers.ts";

export interface Transformer {
  /** Prefix of the values that this transformer writes. Empty for unencrypted values. */
  readonly prefix: Uint8Array;
  /** Identifies the key that encrypts new values, without revealing a secret. */
  readonly writeConfiguration: string;
  /** `key` is the value's store key. Throws if encryption is currently unavailable. */
  encrypt(value: Uint8Array, key: string): Uint8Array;
  /**
   * Returns a promise when something must be fetched first. Throws or rejects with the reason if the value is
   * unreadable.
   */
  decrypt(value: Uint8Array, key: string): Uint8Array | Promise<Uint8Array>;
  /**
   * Reports whether `value` should be re-encrypted because new values are encrypted differently. Corrupt values are
   * stale.
   */
  isStale(value: Uint8Array): boolean;
}

/** Prefix of all encrypted values. No JSON starts with it. */
const encryptedPrefix = utf8BytesOf("k8s:enc:");

export function utf8BytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function hasBytePrefix(value: Uint8Array, prefix: Uint8Array, from = 0): boolean {
  for (let i = 0; i < prefix.length; i++) if (value[from + i] !== prefix[i]) return false;
  return true;
}

export const isEncrypted = (value: Uint8Array): boolean =>
  value[0] === encryptedPrefix[0] && hasBytePrefix(value, encryptedPrefix);

/** Leaves values unchanged. */
export const identityTransformer: Transformer = {
  prefix: new Uint8Array(0),
  writeConfiguration: "identity",
  encrypt: (value) => value,
  decrypt(value) {
    if (isEncrypted(value)) throw new Error("identity transformer tried to read encrypted data");
    return value;
  },
  isStale: () => false,
};

export interface NamedCipher {
  readonly name: string;
  readonly cipher: Cipher;
}

/** The first key encrypts, and all of them decrypt. Values start with `prefix`, the key name and a colon. */
export function keyedTransformer(prefix: string, keys: readonly NamedCipher[]): Transformer {
  const start = utf8BytesOf(prefix);
  const heads = keys.map(({ name, cipher }) => ({ head: utf8BytesOf(`${prefix}${name}:`), cipher }));
  const first = heads[0]!;
  return {
    prefix: start,
    writeConfiguration: `${prefix}${keys[0]!.name}`,
    encrypt: (value, key) => first.cipher.seal(value, first.head, key),
    decrypt(value, key) {
      const found = heads.filter(({ head }) => hasBytePrefix(value, head));
      let failure: unknown = new Error("no matching key was found for the provided transformer");
      // Two keys can have the same name.
      for (const { head, cipher } of found) {
        try {
          return cipher.open(value.subarray(head.length), key);
        } catch (error) {
          failure = error;
        }
      }
      throw failure;
    },
    isStale: (value) => !hasBytePrefix(value, first.head),
  };
}
