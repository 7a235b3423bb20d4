/** NaCl's secretbox, XSalsa20 with Poly1305, which `node:crypto` lacks. */
import { randomBytes } from "node:crypto";
import { xsalsa20poly1305 } from "@noble/ciphers/salsa.js";
import { type Cipher, concatByteArrays } from "./ciphers.ts";

const nonceBytes = 24;

/** A value consists of nonce, tag and ciphertext. The context is not authenticated. */
export function secretbox(key: Uint8Array): Cipher {
  return {
    seal(plain, head) {
      const nonce = randomBytes(nonceBytes);
      return concatByteArrays(head, nonce, xsalsa20poly1305(key, nonce).encrypt(plain));
    },
    open(sealed) {
      try {
        return xsalsa20poly1305(key, sealed.subarray(0, nonceBytes)).decrypt(sealed.subarray(nonceBytes));
      } catch (error) {
        throw new Error("the stored data cannot be authenticated", { cause: error });
      }
    },
  };
}
