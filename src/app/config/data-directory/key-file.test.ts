import { expect, test } from "bun:test";
import { existsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { keyFile, readEncryptionKeyFile } from "./key-file.ts";

const key = (byte: number) => new Uint8Array(32).fill(byte);

test("a removed encryption key is archived once, in a file with mode 0600", () => {
  const directory = testDirectory();
  const retired = join(directory, "retired");
  const file = keyFile(join(directory, "keys"), retired);
  file.write([key(1)]);
  file.write([key(1), key(2)]);
  expect(existsSync(retired)).toBe(false);
  file.write([key(2), key(3)]);
  // The first key is imported, and retired again.
  file.write([key(1), key(2), key(3)]);
  file.write([key(3)]);
  expect([file.read(), readEncryptionKeyFile(retired)]).toEqual([[key(3)], [key(1), key(2)]]);
  expect(statSync(retired).mode & 0o777).toBe(0o600);
});

test.each(["\r\n", "\r", " \n\t\n"])("an exported file that was saved with %j after each line has its keys", (end) => {
  const path = join(testDirectory(), "keys");
  writeFileSync(path, ["\uFEFF# Keys", key(1).toBase64(), key(2).toBase64(), ""].join(end));
  expect(readEncryptionKeyFile(path)).toEqual([key(1), key(2)]);
});
