/**
 * Synchronous ciphers for small values, using kube-apiserver's formats. WebCrypto would cost an event loop turn per
 * value.
 *
 * `head` is prepended to the ciphertext. `context` is authenticated but not stored. With an authenticated cipher,
 * `open` throws if the value was modified or belongs to a different context.
 */
import { createCipheriv, createDecipheriv, createHash, createHmac, hkdfSync, randomBytes } from "node:crypto";
import { Cache } from "#lib/cache/index.ts";

export interface Cipher {
  seal(plain: Uint8Array, head: Uint8Array, context: string): Uint8Array;
  open(sealed: Uint8Array, context: string): Uint8Array;
}

const nonceBytes = 12;
const tagBytes = 16;
const blockBytes = 16;

const gcmName = (key: Uint8Array) => `aes-${key.length * 8}-gcm` as "aes-256-gcm";
const cbcName = (key: Uint8Array) => `aes-${key.length * 8}-cbc`;

/**
 * AES-GCM with a random nonce, which is safe for at most 2^32 values per key. A value consists of the nonce, ciphertext
 * and tag.
 */
export function aesGcm(key: Uint8Array): Cipher {
  const name = gcmName(key);
  return {
    seal(plain, head, context) {
      const nonce = randomBytes(nonceBytes);
      const cipher = createCipheriv(name, key, nonce).setAAD(Buffer.from(context, "latin1"));
      return concatByteArrays(head, nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag());
    },
    open(sealed, context) {
      if (sealed.length < nonceBytes + tagBytes) throw new Error("the stored data is too short");
      const end = sealed.length - tagBytes;
      const decipher = createDecipheriv(name, key, sealed.subarray(0, nonceBytes), { authTagLength: tagBytes })
        .setAAD(Buffer.from(context, "latin1"))
        .setAuthTag(sealed.subarray(end));
      const plain = decipher.update(sealed.subarray(nonceBytes, end));
      decipher.final();
      return plain;
    },
  };
}

/** AES-CBC with PKCS#7 padding. It is unauthenticated, so tampering can go undetected. */
export function aesCbc(key: Uint8Array): Cipher {
  const name = cbcName(key);
  return {
    seal(plain, head) {
      const start = randomBytes(blockBytes);
      const cipher = createCipheriv(name, key, start);
      return concatByteArrays(head, start, cipher.update(plain), cipher.final());
    },
    open(sealed) {
      if (sealed.length < 2 * blockBytes) throw new Error("the stored data is too short");
      const decipher = createDecipheriv(name, key, sealed.subarray(0, blockBytes));
      return concatByteArrays(decipher.update(sealed.subarray(blockBytes)), decipher.final());
    },
  };
}

const infoBytes = 32;
/** One derived key encrypts this many values. With random nonces, 2^32 would be safe. */
const valuesPerInfo = 2 ** 24;

/**
 * AES-GCM for an unlimited number of values. The seed never encrypts data directly. Instead, each value starts with 32
 * random bytes, and HKDF derives the encryption key from those bytes and the seed. This implementation reuses one
 * derived key for many values. Upstream derives a new key per value, but can still read values that share a key.
 */
export function seedDerivedAesGcm(seed: Uint8Array): Cipher {
  // Each server start derives one write key, so a few keys cover all stored values.
  const derived = new Cache<string, Cipher>({
    name: "derived-keys",
    bytesMax: 2 * 1024 * 1024,
    ageMs: 10 * 60_000,
    bytesOf: () => 300,
  });
  let info = randomBytes(infoBytes);
  let own = aesGcm(expand(seed, info));
  let written = 0;
  const cipherOf = (name: Uint8Array): Cipher => {
    const text = Buffer.from(name.buffer, name.byteOffset, name.length).toString("latin1");
    return derived.getOrCreate(text, () => aesGcm(expand(seed, name)));
  };
  return {
    seal(plain, head, context) {
      if (++written > valuesPerInfo) {
        info = randomBytes(infoBytes);
        own = aesGcm(expand(seed, info));
        written = 1;
      }
      return own.seal(plain, concatByteArrays(head, info), context);
    },
    open(sealed, context) {
      if (sealed.length < infoBytes) throw new Error("the stored data is too short");
      return cipherOf(sealed.subarray(0, infoBytes)).open(sealed.subarray(infoBytes), context);
    },
  };
}

/**
 * Computes HKDF-Expand with SHA-256 (RFC 5869), for one block of output. The seed is random, so nothing has to be
 * extracted.
 */
function expand(seed: Uint8Array, info: Uint8Array): Uint8Array {
  return createHmac("sha256", seed).update(info).update(Uint8Array.of(1)).digest();
}

/** Derives a 32-byte key for one purpose from a secret that is also used for others. */
export function deriveKey(secret: string, purpose: string): Uint8Array {
  return new Uint8Array(hkdfSync("sha256", secret, "", purpose, 32));
}

/** Identifies a key without revealing it. */
export function keyFingerprint(key: Uint8Array): string {
  return createHash("sha256").update("kubun key\0").update(key).digest("hex").slice(0, 16);
}

export const generateEncryptionKey = (): Uint8Array => new Uint8Array(randomBytes(32));

export function concatByteArrays(...parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
