import { expect, test } from "bun:test";
import { readdirSync, readFileSync, readlinkSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { aliasPathOf, createAlias, removeAlias } from "./command-alias.ts";

function installedBinary(): string {
  const binary = join(testDirectory(), "agent");
  writeFileSync(binary, "binary");
  return binary;
}

test("creates the kubun symlink idempotently, and removes only the symlink", () => {
  const binary = installedBinary();
  expect([createAlias(binary), createAlias(binary)]).toEqual([true, true]);
  expect(readFileSync(join(dirname(binary), "kubun"), "utf8")).toBe("binary");
  removeAlias(binary);
  removeAlias(binary);
  expect(readdirSync(dirname(binary))).toEqual(["agent"]);
});

test("neither overwrites nor removes another file named kubun", () => {
  const binary = installedBinary();
  writeFileSync(aliasPathOf(binary), "foreign");
  expect(createAlias(binary)).toBe(false);
  removeAlias(binary);
  expect(readFileSync(aliasPathOf(binary), "utf8")).toBe("foreign");
});

test("neither overwrites nor removes a symlink to something else, even a dangling one", () => {
  const binary = installedBinary();
  symlinkSync("/missing/agent", aliasPathOf(binary));
  expect(createAlias(binary)).toBe(false);
  removeAlias(binary);
  expect(readlinkSync(aliasPathOf(binary))).toBe("/missing/agent");
});
