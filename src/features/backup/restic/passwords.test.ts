import { expect, test } from "bun:test";
import { trimPassword } from "./invocation.ts";
import { deriveClusterPassword, deriveNodePassword } from "./passwords.ts";

// The digests are from Python's hashlib.scrypt. If they change, no existing backup can be opened.
test("derived passwords never change", async () => {
  expect(atob(await deriveNodePassword(btoa("sesame\n"), "m1"))).toBe(
    "865f43f27fc356f97937d4430f385905396538f22101743d2b1409e88d365820",
  );
  expect(atob(await deriveClusterPassword(btoa("sesame\n")))).toBe(
    "e5c05dfb796ff7e75a32a602d5db7a1d7408066c9aa7a596d646e002321fd6f0",
  );
});

test("only the whitespace around a password is trimmed", () => {
  expect(atob(trimPassword(btoa(" \topen  sesame\r\n")))).toBe("open  sesame");
});
