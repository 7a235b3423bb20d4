/** Tests stored values against a key file, without a running cluster. */
import type { KeyValue } from "#store/mvcc/index.ts";
import { keyFingerprint } from "./ciphers.ts";
import { KeyRing } from "./key-ring.ts";
import { isEncrypted } from "./transformer.ts";

/** `external`: the value needs a provider of the administrator's EncryptionConfiguration. */
type Readability = "readable" | "unreadable" | "external";

export function createDecryptionCheck(seeds: readonly Uint8Array[]): (kv: KeyValue) => Readability {
  const keys = seeds.map((seed) => ({ name: keyFingerprint(seed), seed }));
  const ring = new KeyRing(async () => undefined);
  ring.set({ keys, writeKey: undefined });

  return ({ key, value }) => {
    if (!isEncrypted(value)) return "readable";
    const keyName = KeyRing.keyOf(value);
    if (keyName === undefined) return "external";
    if (!keys.some(({ name }) => name === keyName)) return "unreadable";
    try {
      // With a known key, decryption is synchronous.
      void ring.decrypt(value, key);
      return "readable";
    } catch {
      return "unreadable";
    }
  };
}
