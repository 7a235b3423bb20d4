/** Runs `.ci/run` with a fake npm. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { lastLine, run } from "../run.ts";

const passes = "echo 3 passed, 0 failed";
const fails = "echo 1 passed, 2 failed, 4 skipped; exit 1";

test.each([
  ["both commands pass", passes, passes, 0, "6 passed, 0 failed"],
  ["the first command fails", fails, passes, 1, "4 passed, 2 failed, 4 skipped"],
  ["the second command fails", passes, fails, 1, "4 passed, 2 failed, 4 skipped"],
  ["a command prints no count", "true", passes, 1, "3 passed, 1 failed"],
])("CI ends with the combined count if %s", async (_, first, second, exitCode, count) => {
  const directory = testDirectory();
  const npm = `#!/bin/sh\ncase $2 in test) ${first};; test:e2e) ${second};; esac`;
  writeFileSync(join(directory, "npm"), npm, { mode: 0o755 });

  const { code, stdout } = await run([".ci/run"], { env: { PATH: `${directory}:${process.env.PATH}` } });
  expect([code, lastLine(stdout)]).toEqual([exitCode, count]);
});
