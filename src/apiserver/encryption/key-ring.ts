/**
 * The cluster's own keys, which encrypt Secrets unless configured otherwise. They are on the servers' disks, and the
 * store has only their names (`key-records.ts`).
 */
import { type Cipher, seedDerivedAesGcm } from "./ciphers.ts";
import { utf8BytesOf, hasBytePrefix, type Transformer } from "./transformer.ts";

export interface DataKey {
  readonly name: string;
  readonly seed: Uint8Array;
}

const prefix = "k8s:enc:kubun:v1:";

/** A snapshot of the ring. */
export interface KeyRingState {
  readonly keys: readonly DataKey[];
  /** Undefined until all servers can decrypt. Until then, values are stored unencrypted. */
  readonly writeKey: string | undefined;
}

export class KeyRing implements Transformer {
  readonly prefix = utf8BytesOf(prefix);
  readonly #reload: () => Promise<void>;
  #ciphers: ReadonlyMap<string, { readonly head: Uint8Array; readonly cipher: Cipher }> = new Map();
  #writeKey: string | undefined;

  /** `reload` must call `set` with the current state from the store. It is called when a value names an unknown key. */
  constructor(reload: () => Promise<void>) {
    this.#reload = reload;
  }

  set({ keys, writeKey }: KeyRingState): void {
    const known = this.#ciphers;
    this.#ciphers = new Map(
      keys.map(({ name, seed }) => [
        name,
        known.get(name) ?? { head: utf8BytesOf(`${prefix}${name}:`), cipher: seedDerivedAesGcm(seed) },
      ]),
    );
    this.#writeKey = writeKey;
  }

  get writeConfiguration(): string {
    return this.#writeKey === undefined ? "identity" : `${prefix}${this.#writeKey}`;
  }

  encrypt(value: Uint8Array, key: string): Uint8Array {
    if (this.#writeKey === undefined) return value;
    const known = this.#ciphers.get(this.#writeKey);
    if (known === undefined) throw new Error(missing(this.#writeKey));
    return known.cipher.seal(value, known.head, key);
  }

  decrypt(value: Uint8Array, key: string): Uint8Array | Promise<Uint8Array> {
    const name = nameIn(value);
    if (name === undefined) throw new Error("the stored data does not name its key");
    const known = this.#ciphers.get(name);
    if (known !== undefined) return known.cipher.open(value.subarray(known.head.length), key);
    return this.#reload().then(() => {
      const found = this.#ciphers.get(name);
      if (found === undefined) throw new Error(missing(name));
      return found.cipher.open(value.subarray(found.head.length), key);
    });
  }

  isStale(value: Uint8Array): boolean {
    if (this.#writeKey === undefined) return false;
    return !hasBytePrefix(value, this.prefix) || nameIn(value) !== this.#writeKey;
  }

  /** Returns the name of the key that encrypted `value`, or undefined if this ring did not encrypt it. */
  static keyOf(value: Uint8Array): string | undefined {
    return hasBytePrefix(value, utf8BytesOf(prefix)) ? nameIn(value) : undefined;
  }
}

const missing = (name: string): string =>
  `this server does not have the key ${JSON.stringify(name)}; if no other server has it, add it with "agent encryption import"`;

const nameBytesMax = 64;

/** Returns undefined for a corrupt value. */
function nameIn(value: Uint8Array): string | undefined {
  const end = value.indexOf(colon, prefix.length);
  if (end < 0 || end - prefix.length > nameBytesMax) return undefined;
  return String.fromCharCode(...value.subarray(prefix.length, end));
}

const colon = ":".charCodeAt(0);
