import { expect, test } from "bun:test";
import { chmodSync, chownSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { findDataDirectory, isTrustedDirectory } from "./local-node.ts";

const root = testDirectory();

test("a running node's data directory is found from its --write-kubeconfig file", () => {
  const directory = join(root, "node");
  const copy = join(root, "copy");
  mkdirSync(directory, { mode: 0o700 });
  writeFileSync(join(directory, "node.json"), "{}");
  for (const path of [join(directory, "admin.kubeconfig"), copy]) writeFileSync(path, root);
  expect(findDataDirectory({ kubeconfig: copy })).not.toBe(directory);
  using _socket = Bun.listen({ unix: join(directory, "agent.sock"), socket: { data() {} } });
  expect(findDataDirectory({ kubeconfig: copy })).toBe(directory);
  writeFileSync(copy, "of another cluster");
  expect(findDataDirectory({ kubeconfig: copy })).not.toBe(directory);
});

test("a directory that another user can write or replace is not trusted", () => {
  const parent = join(root, "parent");
  const directory = join(root, "parent", "node");
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  expect(isTrustedDirectory(directory)).toBe(true);
  symlinkSync(parent, join(root, "link"));
  expect(isTrustedDirectory(join(root, "link", "node"))).toBe(true);
  symlinkSync("link/node/", join(root, "relative"));
  symlinkSync(root, join(parent, "back"));
  symlinkSync("loop", join(root, "loop"));
  const paths = [directory, join(root, "relative"), join(parent, "back"), join(root, "loop")];
  expect(paths.map(isTrustedDirectory)).toEqual([true, true, true, false]);
  chmodSync(parent, 0o777);
  expect(paths.filter(isTrustedDirectory)).toEqual([]);
  chmodSync(parent, 0o1777);
  expect([isTrustedDirectory(directory), isTrustedDirectory(parent)]).toEqual([true, false]);
});

test.skipIf(cannotRun(noRoot))("another user's directory is not trusted", () => {
  const directory = join(testDirectory(), "node");
  mkdirSync(directory, { mode: 0o700 });
  expect(isTrustedDirectory(directory)).toBe(true);
  chownSync(directory, 54_321, 54_321);
  expect(isTrustedDirectory(directory)).toBe(false);
});
