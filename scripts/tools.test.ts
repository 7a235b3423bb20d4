import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { run } from "./run.ts";

/** The first call of the fake apt fails with `error`. */
async function installWithFakeApt(error: string) {
  const directory = testDirectory();
  const script = `#!/bin/sh
    cd ${directory}
    echo "$2" >> calls
    [ -e failed ] || { touch failed; echo '${error}' >&2; exit 100; }
    [ "$2" != install ] || cp apt-get new-tool`;
  writeFileSync(join(directory, "apt-get"), script, { mode: 0o755 });
  const program = 'await (await import("./scripts/tools.ts")).ensureInstalled("new-tool", "new-tool")';
  const { code } = await run([process.execPath, "-e", program], { env: { PATH: `${directory}:${process.env.PATH}` } });
  return { code, calls: readFileSync(join(directory, "calls"), "utf8").trim().split("\n") };
}

test("an installation waits while another apt holds a lock", async () => {
  const error = "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt-get)";
  expect(await installWithFakeApt(error)).toEqual({ code: 0, calls: ["update", "update", "install"] });
});

test("an installation fails at once on any other error", async () => {
  expect(await installWithFakeApt("E: Failed to fetch")).toEqual({ code: 1, calls: ["update"] });
});
