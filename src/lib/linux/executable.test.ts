import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runnerFor } from "#test/support/emulators.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun } from "#test/support/skip.ts";
import { assembleExecutable, type SyscallInstruction } from "./executable.ts";

/** Copies its input over the first bytes of its data, prints the data, and exits with a code from the input. */
const calls: readonly SyscallInstruction[] = [
  ["read", 0, { addressOf: 0 }, 4],
  ["write", 1, { addressOf: 4 }, 5],
  ["exit_group", { valueAt: 0 }],
];

for (const architecture of ["x64", "arm64"] as const) {
  const runner = runnerFor(architecture);
  test.skipIf(cannotRun(!runner && "QEMU for the other architecture is not installed"))(
    `an executable for ${architecture} runs (on other CPUs, under QEMU)`,
    () => {
      const path = join(testDirectory("/var/tmp"), "program");
      writeFileSync(path, assembleExecutable(architecture, calls, Buffer.from("....hello")), { mode: 0o755 });
      const { stdout, exitCode } = Bun.spawnSync([...(runner || []), path], { stdin: Uint8Array.of(42, 0, 0, 0) });
      expect({ text: stdout.toString(), exitCode }).toEqual({ text: "hello", exitCode: 42 });
    },
  );
}
