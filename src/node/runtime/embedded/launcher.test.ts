import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { errnos } from "#lib/linux/index.ts";
import { runnerFor } from "#test/support/emulators.ts";
import { cannotRun } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { encodeImage, launcherProgram, stepIndexOf } from "./launcher.ts";
import { continueUnlessErrno, fork, step, type SyscallStep } from "./steps.ts";

const print = (text: string): SyscallStep => step("write", "print", [1, text, text.length]);
const exit = step("exit_group", "exit", [0]);
const enterMissing = step("chdir", "enter", ["/no/such/directory"]);

for (const architecture of ["x64", "arm64"] as const) {
  const runner = runnerFor(architecture);

  function run(steps: readonly SyscallStep[], statusFd = 2) {
    const launcher = join(testDirectory("/var/tmp"), "launcher");
    const image = join(testDirectory("/var/tmp"), "image");
    writeFileSync(launcher, launcherProgram(architecture), { mode: 0o755 });
    writeFileSync(image, encodeImage(architecture, steps, statusFd));
    const { stdout, stderr, exitCode } = Bun.spawnSync([...runner!, launcher], { stdin: Bun.file(image) });
    const failure = stderr.length === 0 ? [] : [stepIndexOf(stderr.readUInt32LE(0)), stderr.readUInt32LE(8)];
    return { text: stdout.toString(), exitCode, failure };
  }

  describe.skipIf(cannotRun(!runner && "QEMU for the other architecture is not installed"))(architecture, () => {
    test("a step can use an earlier step's result, and the memory that it wrote", () => {
      const copy = step("dup3", "copy", [1, 9, 0]);
      const path = new Uint8Array(16);
      const steps = [
        copy,
        step("chdir", "enter", ["/proc"]),
        step("getcwd", "get", [path, path.length]),
        step("write", "print", [{ resultOf: copy }, path.subarray(1), 4]),
        exit,
      ];
      expect(run(steps)).toEqual({ text: "proc", exitCode: 0, failure: [] });
    });

    test("a tolerated error skips steps, and any other error is reported", () => {
      const steps = [
        ...continueUnlessErrno(enterMissing, ["ENOENT"], () => [print("skipped")]),
        print("a"),
        ...continueUnlessErrno(enterMissing, ["EACCES"], () => []),
        print("b"),
      ];
      expect(run(steps)).toEqual({ text: "a", exitCode: 127, failure: [3, errnos.ENOENT] });
    });

    test("a child skips its parent's steps", () => {
      const steps = fork({ flags: 0, parent: (pid) => [step("wait4", "wait", [pid, 0, 0, 0]), print("parent"), exit] });
      expect(run([...steps, print("child "), exit]).text).toBe("child parent");
    });

    test("a program that passes its last step fails, even if it cannot report that", () => {
      expect(run([print("a")]).failure).toEqual([1, errnos.ENOENT]);
      expect(run([print("a")], 99).exitCode).toBe(127);
    });
  });
}
