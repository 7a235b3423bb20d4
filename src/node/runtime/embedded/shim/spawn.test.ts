import { expect, test } from "bun:test";
import { join } from "node:path";
import { cannotRun, noRoot } from "#test/support/skip.ts";

test.skipIf(cannotRun(noRoot))("starts processes on a host without the libc development files", async () => {
  const program = `
    const { spawnProgram } = await import("${join(import.meta.dir, "spawn.ts")}");
    const { step } = await import("${join(import.meta.dir, "../steps.ts")}");
    const steps = () => [step("chdir", "enter", ["/no/such/directory"])];
    const failure = await spawnProgram({ steps, cloneFlags: 0, files: [] }).started;
    console.log(String(failure.errno));`;
  const hide =
    'for file in /usr/lib*/libc.so /usr/lib/*/libc.so; do [ -f "$file" ] && mount --bind /dev/null "$file"; done';
  const child = Bun.spawn(["unshare", "--mount", "sh", "-c", `${hide}; exec "$0" -e "$1"`, process.execPath, program]);
  expect(await child.stdout.text()).toBe("2\n");
});
