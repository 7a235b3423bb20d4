import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { PR, signals } from "#lib/linux/index.ts";
import * as linux from "#lib/linux/io.ts";
import { execResticChild } from "./entry.ts";

afterEach(() => {
  mock.restore();
});

test.each([
  ["runs in its sandbox", process.ppid, '"jail"', ["oom 0", "enter jail", "exec restic restic,check"]],
  ["runs without a sandbox", process.ppid, "null", ["oom 0", "exec restic restic,check"]],
  [
    "never runs if its sandbox fails",
    process.ppid,
    "{",
    ["oom 0", expect.stringContaining("print failed to confine restic: "), "exit 1"],
  ],
  ["never runs after its parent has exited", -1, "null", ["exit 1"]],
])("restic %s", (_, parent, sandbox, expected) => {
  const calls: string[] = [];
  const recorded = (name: string) =>
    ((...args: string[]) => {
      calls.push([name, ...args.slice(0, 2)].join(" "));
      if (name === "exit" || name === "exec") throw new Error("does not return");
    }) as never;
  spyOn(linux, "processControl").mockImplementation(recorded("prctl"));
  spyOn(linux, "setOomScoreAdj").mockImplementation(recorded("oom"));
  spyOn(linux, "enterSandbox").mockImplementation(recorded("enter"));
  spyOn(process.stderr, "write").mockImplementation(recorded("print"));
  spyOn(process, "exit").mockImplementation(recorded("exit"));
  spyOn(process, "execve").mockImplementation(recorded("exec"));
  expect(() => execResticChild([String(parent), sandbox, "restic", "check"])).toThrow("does not return");
  expect(calls).toEqual([`prctl ${PR.SET_PDEATHSIG} ${signals.SIGKILL}`, ...expected]);
});
