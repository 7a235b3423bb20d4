/** Runs the simulator on a copy of the source that has a mutation. */
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readResults } from "#lab/sim/index.ts";
import { mutate, type Mutation } from "./mutations.ts";

/** Returns the first seed that fails on a mutated copy, or on an unchanged copy if there is no mutation. */
export async function findFailingSeed(
  mutation: Mutation | undefined,
  seedsMax: number,
  flags: readonly string[] = [],
): Promise<{ readonly seed: number; readonly error: string } | undefined> {
  const copy = mkdtempSync(join(tmpdir(), "kubun-mutation-"));
  try {
    for (const name of ["src", "cmd", "scripts/sim.ts", "package.json"]) {
      cpSync(name, join(copy, name), { recursive: true });
    }
    symlinkSync(join(process.cwd(), "node_modules"), join(copy, "node_modules"));
    for (const [file, text] of mutation ? mutate(mutation) : []) writeFileSync(join(copy, file), text);
    return await firstFailure(copy, ["--seeds", `${seedsMax}`, ...flags]);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

async function firstFailure(
  copy: string,
  flags: readonly string[],
): Promise<{ readonly seed: number; readonly error: string } | undefined> {
  const command = [process.execPath, "scripts/sim.ts", "--worker", ...flags];
  const child = Bun.spawn(command, { cwd: copy, stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  let last = 0;
  for await (const result of readResults(child.stdout)) {
    last = result.seed;
    if (!("error" in result)) continue;
    child.kill();
    await child.exited;
    return result;
  }
  const code = await child.exited;
  // An unhandled rejection kills the process, which also counts as a failure.
  return code === 0
    ? undefined
    : { seed: last + 1, error: `ended: ${(await new Response(child.stderr).text()).slice(0, 150)}` };
}
