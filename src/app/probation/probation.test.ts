import { describe, expect, spyOn, test } from "bun:test";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readUpgradeState, writeUpgradeState } from "#cluster/upgrade/state.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { Clock } from "#lib/base/index.ts";
import { systemClock } from "#lib/base/io.ts";
import { identifyProcess } from "#lib/linux/io.ts";
import { until } from "#test/support/eventually.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { probationPassedExitCode } from "./probation-protocol.ts";
import { runProbation, withoutToken } from "./probation.ts";

const timeMs = 3_600_000;

/** Tries a shell script. Its first argument is a file that it may write. */
function begin(script: string) {
  const directory = testDirectory();
  const binaryPath = join(directory, "agent");
  const path = join(directory, "agent.new");
  const note = join(directory, "note");
  writeFileSync(binaryPath, "installed");
  writeFileSync(path, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const sha256 = { old: "a", new: "b" };
  writeUpgradeState(directory, {
    id: "1",
    binaryPath,
    sha256,
    isPrepared: true,
    problems: {},
    probation: { side: "new", path, timeMs },
  });
  let endTime = (): void => undefined;
  const clock: Clock = {
    ...systemClock,
    after: (ms, callback) => {
      if (ms === timeMs) {
        endTime = callback;
        return () => undefined;
      }
      return systemClock.after(ms, callback);
    },
  };
  const world = { ...createFakeWorld(), clock };
  const stop = Promise.withResolvers<void>();
  const outcome = runProbation({ world, directory, words: [note], stopped: stop.promise });
  const result = async () => ({
    type: (await outcome).type,
    isReplaced: readFileSync(binaryPath, "utf8") !== "installed",
    problem: readUpgradeState(directory)!.problems.new,
  });
  const noted = async () => {
    await until(() => existsSync(note) && readFileSync(note, "utf8").endsWith("\n"));
    return readFileSync(note, "utf8").trim();
  };
  return { directory, outcome, logs: world.logs, result, noted, stop: stop.resolve, endTime: () => endTime() };
}

describe("an upgraded binary on probation", () => {
  test("is installed when it passes probation", async () => {
    const probation = begin(`[ "$KUBUN_PROBATION" = "$PPID" ] && exit ${probationPassedExitCode}`);
    expect(await probation.result()).toEqual({ type: "installed", isReplaced: true, problem: undefined });
  });

  test.each([
    ["echo 'error: a test of the trial' >&2; exit 1", "the new binary exited (exit code 1): a test of the trial"],
    [
      "echo first >&2; printf 'no such ' >&2; echo 'table' >&2; exit 3",
      "the new binary exited (exit code 3): no such table",
    ],
    ["printf 'first\\nlast words'; exit 3", "the new binary exited (exit code 3): last words"],
    ["printf 'Error: the cause\\n  at a frame\\n' >&2; exit 1", "the new binary exited (exit code 1): the cause"],
    ["echo '  cause  ' >&2; echo output; exit 1", "the new binary exited (exit code 1): cause"],
    ["echo 'panic(main):   the cause' >&2; exit 1", "the new binary exited (exit code 1): the cause"],
    ["seq -s '' 1000 1100 | tr 0-9 x", `the new binary exited (exit code 0): ${"x".repeat(300)}`],
    ["echo ERROR $(seq -s '' 1000 1100 | tr 0-9 x) >&2", `the new binary exited (exit code 0): ${"x".repeat(300)}`],
    ["exit 0", "the new binary exited (exit code 0)"],
    ["kill -KILL $$", "the new binary exited (SIGKILL)"],
  ])("is rejected after %s", async (script, problem) => {
    expect(await begin(script).result()).toEqual({ type: "rejected", isReplaced: false, problem });
  });

  test("that hangs is killed together with its subprocesses", async () => {
    const probation = begin(`trap '' TERM; sleep 600 & echo $! >"$1"; wait`);
    const part = Number(await probation.noted());
    probation.endTime();
    const problem = "the new binary was not confirmed as healthy within 3600 s (--timeout allows more)";
    expect(await probation.result()).toEqual({ type: "rejected", isReplaced: false, problem });
    await until(() => identifyProcess(part) === undefined);
  });

  test("that times out is reported with its output so far, and cannot pass afterwards", async () => {
    using write = spyOn(process.stdout, "write").mockReturnValue(true);
    const probation = begin(
      `trap 'echo bye; exit ${probationPassedExitCode}' TERM; printf 'no '; until [ -e "$1" ]; do sleep 0.01; done; echo quorum; sleep 600 & wait`,
    );
    await until(() => write.mock.calls.length === 1);
    writeFileSync(join(probation.directory, "note"), "");
    await until(() => write.mock.calls.length === 2);
    probation.endTime();
    const problem =
      "the new binary was not confirmed as healthy within 3600 s (--timeout allows more); last output: no quorum";
    expect(await probation.result()).toEqual({ type: "rejected", isReplaced: false, problem });
  });

  test("is rejected even if the reason cannot be recorded", async () => {
    const { directory, outcome, logs } = begin("exit 1");
    rmSync(join(directory, "state.json"));
    mkdirSync(join(directory, "state.json"));
    expect(await outcome).toEqual({ type: "rejected" });
    expect(logs).toMatchObject([
      { message: "the new binary exited (exit code 1); restarting the node with the installed binary" },
      { message: "failed to record why the probation failed", fields: { error: expect.any(Error) } },
    ]);
  });

  test("can shut down gracefully", async () => {
    const probation = begin(`trap 'sleep 0.05; echo stopped >"$1"; exit' TERM; sleep 600 & echo started >"$1"; wait`);
    await probation.noted();
    probation.stop();
    await probation.outcome;
    expect(await probation.noted()).toBe("stopped");
  });

  test.each([
    ["knows that it is on probation", "", "installed"],
    ["does not pass its probation on to other processes", "KUBUN_PROBATION=0", "rejected"],
  ] as const)("%s", async (_title, variables, type) => {
    const code = `process.exit(require("${import.meta.dir}/probation-protocol.ts").isOnProbation ? 80 : 1)`;
    expect((await begin(`exec env ${variables} "${process.execPath}" -e '${code}'`).outcome).type).toBe(type);
  });

  test("is stopped together with the node", async () => {
    const probation = begin(`echo $$ >"$1"; exec sleep 600`);
    const pid = Number(await probation.noted());
    probation.stop();
    expect(await probation.result()).toMatchObject({ type: "stopped", isReplaced: false });
    expect(identifyProcess(pid)).toBeUndefined();
  });
});

test("the token is left out of the arguments", () => {
  const words = ["join", "m1", "--token", "a", "--token=b", "--token-file", "f"];
  expect(withoutToken(words)).toEqual(["join", "m1", "--token-file", "f"]);
});
