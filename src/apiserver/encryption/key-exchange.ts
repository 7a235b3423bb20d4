/**
 * Encrypts keys that one server sends to another through the store. Decrypting such a key requires both the recipient's
 * private key, which is never persisted, and the secret that all servers share. An attacker who has a copy of the
 * store, or write access to it, therefore learns no key.
 */
import { createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync, type KeyObject } from "node:crypto";
import { aesGcm, deriveKey, keyFingerprint } from "./ciphers.ts";

const none = new Uint8Array(0);

export class KeyExchange {
  /** Base64-encoded. Regenerated on every start. */
  readonly publicKey: string;
  /** Fingerprint of the shared secret. Servers with different secrets cannot exchange keys. */
  readonly secretName: string;
  readonly #privateKey: KeyObject;
  readonly #shared: Uint8Array;

  constructor(sharedSecret: string) {
    const { publicKey, privateKey } = generateKeyPairSync("x25519");
    this.publicKey = Buffer.from(publicKey.export({ format: "jwk" }).x!, "base64url").toString("base64");
    this.#privateKey = privateKey;
    this.#shared = deriveKey(sharedSecret, "kubun encryption handover");
    this.secretName = keyFingerprint(this.#shared);
  }

  /** Returns the ciphertext in base64. `context` is authenticated but not stored. */
  seal(plain: Uint8Array, to: string, context: string): string {
    return this.#cipherWith(to).seal(plain, none, context).toBase64();
  }

  /** Throws unless `from` sealed the value for this key. */
  open(sealed: string, from: string, context: string): Uint8Array {
    return this.#cipherWith(from).open(Uint8Array.fromBase64(sealed), context);
  }

  #cipherWith(publicKey: string) {
    const key = { kty: "OKP", crv: "X25519", x: Buffer.from(publicKey, "base64").toString("base64url") };
    const common = diffieHellman({ privateKey: this.#privateKey, publicKey: createPublicKey({ key, format: "jwk" }) });
    return aesGcm(new Uint8Array(hkdfSync("sha256", common, this.#shared, "kubun encryption handover", 32)));
  }
}
