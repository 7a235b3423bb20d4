import { describe, expect, test } from "bun:test";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cannotRun } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { openTestResultCache } from "./result-cache.ts";
import { failedOutcome, skippedOutcome, passedOutcome } from "./outcome.ts";

/** Creates a repository in which a.test.ts has passed. */
function repository(): string {
  const root = testDirectory();
  Bun.spawnSync(["git", "init", root]);
  writeFileSync(join(root, ".gitignore"), ".cache/\n");
  writeFileSync(join(root, "a.ts"), "1");
  openTestResultCache({ seed: 1 }, root)!.record(["a.test.ts"], passedOutcome);
  return root;
}

const passedIn = (root: string, seed = 1) => [...openTestResultCache({ seed }, root)!.passedFiles()];

describe.skipIf(cannotRun(!Bun.which("git") && "git is not installed"))("a resumed run", () => {
  test("skips a file that passed with the same sources and settings", () => {
    const root = repository();
    expect(passedIn(root)).toEqual(["a.test.ts"]);
    expect(passedIn(root, 2)).toEqual([]);
  });

  test.each([
    ["edited", (root: string) => writeFileSync(join(root, "a.ts"), "2")],
    ["added", (root: string) => writeFileSync(join(root, "b.ts"), "")],
    ["renamed", (root: string) => renameSync(join(root, "a.ts"), join(root, "b.ts"))],
  ])("skips nothing after a source file was %s", (_, change) => {
    const root = repository();
    change(root);
    expect(passedIn(root)).toEqual([]);
  });

  test.each([
    ["failed", failedOutcome("a.test.ts", "wrong")],
    ["lacked root", skippedOutcome("a.test.ts", "the tests need root")],
  ])("repeats a file whose latest run %s", (_, outcome) => {
    const root = repository();
    openTestResultCache({ seed: 1 }, root)!.record(["a.test.ts"], outcome);
    expect(passedIn(root)).toEqual([]);
  });
});
