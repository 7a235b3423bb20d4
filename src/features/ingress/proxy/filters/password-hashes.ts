/** Checks passwords against htpasswd hashes. Only this file imports `apache-md5` and `unixcrypt`. */
import { createHash, timingSafeEqual } from "node:crypto";
import apacheMd5 from "apache-md5";
import { encrypt } from "unixcrypt";
import { passwordHashSchemeOf } from "../../api/routing/index.ts";

/**
 * Returns false for an unknown hash scheme. bcrypt runs on another thread, and the other schemes take a few
 * milliseconds.
 */
export async function verifyPasswordHash(password: Uint8Array, hash: string): Promise<boolean> {
  const bytes = Buffer.from(password);
  switch (passwordHashSchemeOf(hash)) {
    case "bcrypt":
      // htpasswd truncates passwords to 72 bytes, whereas Bun would prehash a longer password.
      return Bun.password.verify(bytes.subarray(0, 72), hash).catch(() => false);
    case "md5":
      return areEqual(apacheMd5(bytes.toString("latin1"), hash), hash);
    case "shaCrypt":
      return areEqual(encrypt(bytes.toString(), hash.slice(0, hash.lastIndexOf("$"))), hash);
    case "sha1": {
      const stored = Buffer.from(hash.slice(hash.indexOf("}") + 1), "base64");
      return areEqual(createHash("sha1").update(bytes).update(stored.subarray(20)).digest(), stored.subarray(0, 20));
    }
    case "plain":
      return areEqual(bytes, hash.slice("{PLAIN}".length));
    case undefined:
      return false;
  }
}

export const digestOf = (value: string | Uint8Array): Buffer => createHash("sha256").update(value).digest();

const areEqual = (a: string | Uint8Array, b: string | Uint8Array): boolean => timingSafeEqual(digestOf(a), digestOf(b));
