import { expect, test } from "bun:test";
import { join } from "node:path";
import { cannotRun } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { mustRun } from "../run.ts";
import { findChangedLines, isOnChangedLine } from "./changes.ts";

const noGit = !Bun.which("git") && "git is not installed";

test.skipIf(cannotRun(noGit))("--since selects added and edited lines, but not moved or deleted ones", async () => {
  const root = testDirectory();
  const git = (...words: string[]) => mustRun(["git", ...words], { cwd: root });
  /** Writes one letter per line. */
  const write = (name: string, letters: string) => Bun.write(join(root, "src", name), letters.replaceAll(/./g, "$&\n"));
  const original = { one: "abc", several: "defgh", shortened: "ijk", deleted: "lm", moved: "no" };
  await git("init");
  for (const [name, letters] of Object.entries(original)) await write(name, letters);
  await git("add", ".");
  const base = (await git("write-tree")).trim();
  expect(await findChangedLines(base, root)).toEqual(new Map());

  await write("one", "aXc");
  await write("several", "XeYZfgh");
  await write("shortened", "ik");
  await write("untracked", "pqrst");
  await git("rm", "--force", "src/deleted");
  await git("mv", "src/moved", "src/renamed");

  const changed = await findChangedLines(base, root);
  const linesOf = (file: string) => [1, 2, 3, 4, 5].filter((line) => isOnChangedLine(changed, { file, line }));
  expect([...changed.keys()].map((file) => [file, linesOf(file)])).toEqual([
    ["src/one", [2]],
    ["src/several", [1, 3, 4]],
    ["src/untracked", [1, 2, 3, 4, 5]],
  ]);
  expect(linesOf("src/renamed")).toEqual([]);
  await expect(findChangedLines("unknown", root)).rejects.toThrow("unknown");
});
