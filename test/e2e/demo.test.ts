/** `npm run demo` checks its own results. These tests run it, and check that it leaves nothing behind. */
import { describe, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { run } from "#scripts/run.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { skipReason } from "./harness.ts";

/** Without capabilities, root can do no more than an ordinary user, but can still read this repository. */
const unprivileged = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"];

async function demo(prefix: readonly string[], ...flags: readonly string[]) {
  const directory = testDirectory();
  const command = [...prefix, process.execPath, "scripts/demo.ts", "--no-build", ...flags];
  const { code, stdout, stderr } = await run(command, { env: { TMPDIR: directory } });
  expect({ code, output: code === 0 ? "" : stdout + stderr }).toEqual({ code: 0, output: "" });
  return {
    stdout,
    leftovers: () => [...readdirSync(directory), ...Object.keys(networkInterfaces()).filter((name) => name !== "lo")],
  };
}

describe.skipIf(cannotRun(skipReason))("the demo", () => {
  test("runs real containers as root, which answer while the leader is dead", async () => {
    const { stdout, leftovers } = await demo([]);
    expect(stdout).toStartWith("This demo runs real containers.");
    expect(stdout).toMatch(/The next write was accepted[^]*Meanwhile [1-9]\d* requests were answered .* and 0 failed/);
    expect(leftovers()).toEqual([]);
  });

  test("simulates containers without privileges, and with --keep tells how to remove the cluster", async () => {
    const { stdout, leftovers } = await demo(unprivileged, "--keep");
    expect(stdout).toStartWith("This demo simulates its containers.");
    expect(stdout).toContain("The next write was accepted");
    expect(leftovers()).not.toEqual([]);
    const [, script = ""] = /^ {2}sh (\S+)$/m.exec(stdout) ?? [];
    expect(await run(["sh", script])).toMatchObject({ code: 0 });
    expect(leftovers()).toEqual([]);
  });
});
