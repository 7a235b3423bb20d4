/** Anyone must be able to repeat a published run. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { cannotRun } from "../support/skip.ts";

const isCommit = (name: string): boolean => Bun.spawnSync(["git", "cat-file", "-e", `${name}^{commit}`]).success;
const hasHistory = Bun.which("git") !== null && isCommit("3dbbe6f3");

test.skipIf(cannotRun(!hasHistory && "this checkout has no Git history"))(
  "every recorded run names a commit of this repository",
  () => {
    const commits = ["bench/RESULTS.md", "docs/reference/conformance.md"].flatMap(
      (page) => readFileSync(page, "utf8").match(/(?<=^kubun )\S+(?=;)/gm) ?? [],
    );
    expect(commits.length).toBeGreaterThan(10);
    expect([...new Set(commits)].filter((commit) => !isCommit(commit))).toEqual([]);
  },
);
