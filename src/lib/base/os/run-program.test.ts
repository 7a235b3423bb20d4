import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { cannotRun } from "#test/support/skip.ts";
import { type ProgramOptions, runProgram } from "./run-program.ts";

const shell = (script: string, options?: ProgramOptions) => runProgram(["sh", "-c", script], options);

test("a subprocess receives its input and environment, and its output is returned", async () => {
  const result = await shell('read word; echo "$word $NAME"; echo note >&2; exit 3', {
    input: "hello\n",
    env: { NAME: "world", PATH: process.env["PATH"] },
    exitCodes: [3],
  });
  expect(result).toEqual({ exitCode: 3, stdout: "hello world\n", stderr: "note" });
});

test.each<[string, ProgramOptions, string | RegExp]>([
  ["echo no disk >&2; exit 2", {}, "sh exited with code 2: no disk"],
  ["seq 100000 >&2; exit 1", {}, /^sh exited with code 1: [\d\n]{1,2000}100000$/],
  ["kill -TERM $$", { exitCodes: "any" }, "sh was killed by SIGTERM"],
  ["trap '' TERM; exec sleep 600", { timeoutMs: 50 }, "sh timed out after 0.05 s"],
])("the command %s is reported as failed", async (script, options, message) => {
  await expect(shell(script, options)).rejects.toThrow(message);
});

const noIoCounters = !existsSync("/proc/self/io") && "this kernel has no I/O accounting";

test.skipIf(cannotRun(noIoCounters))("a stalled subprocess is killed", async () => {
  await expect(shell("exec sleep 600", { timeoutMs: Infinity, stallMs: 50 })).rejects.toThrow("made no progress");
});

test("an abort signal kills the subprocess", async () => {
  const abort = new AbortController();
  const running = shell("exec sleep 600", { signal: abort.signal });
  abort.abort();
  await expect(running).rejects.toThrow("sh was canceled");
});

test("a leftover background process does not block the run", async () => {
  // The background process keeps the standard error open for as long as this test process lives.
  const script = `tail --pid=${process.pid} -f /dev/null & echo failed >&2; exit 1`;
  await expect(shell(script, { stdout: "ignore" })).rejects.toThrow("sh exited with code 1");
});
