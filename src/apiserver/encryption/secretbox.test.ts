import { expect, test } from "bun:test";
import { secretbox } from "./secretbox.ts";

const cipher = secretbox(Buffer.from("abcdefghijklmnopqrstuvwxyz123456"));
const plain = '{"kind":"Secret","data":{"password":"a value that is longer than one block of Salsa20"}}';
/** Written by tweetnacl 0.14.5: nonce, tag and ciphertext. */
const stored = Uint8Array.fromBase64(
  "0R6Ct9J8v1v86HYqp4UWRh3w6C5ntBG9ZbqnZUTVwJqHkG9mlBPmQhow5aBQJYgK5iTvnMIh6WL41LAjSFSNnY2Tdk3bVmTza7FVwM1euMwdKsW1uuZ6jnKzduMk2/N+EEqm8s0n7sTx1rDcKWWImMfQfvHtMO3DPhuh6ci8IYQ=",
);

test("secretbox decrypts ciphertext from another implementation", () => {
  expect(Buffer.from(cipher.open(stored, "")).toString()).toBe(plain);
});

test("secretbox rejects a modified or truncated value", () => {
  for (const damaged of [stored.with(50, stored[50]! ^ 1), stored.subarray(0, 30), stored.subarray(0, 5)]) {
    expect(() => cipher.open(damaged, "")).toThrow("the stored data cannot be authenticated");
  }
});
