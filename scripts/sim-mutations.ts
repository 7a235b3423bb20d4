/**
 * Checks that the simulator finds defects: applies each mutation of test/sim/mutations.ts to a copy of the source and
 * counts the seeds until a run fails. An argument selects the mutations whose name contains it.
 */
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { SeedResult } from "#lab/sim/index.ts";
import { mutate, mutations } from "#test/sim/mutations.ts";
import type { Mutation } from "#test/sim/mutations.ts";

const seedsMax = Number(process.env["SEEDS"] ?? 1_000);
const wanted = process.argv[2] ?? "";

const unexpected = await hunt();
if (unexpected !== undefined) throw new Error(`the unchanged source fails: ${unexpected.error}`);

let missed = 0;
console.log(`${"mutation".padEnd(62)} ${"seed".padStart(5)} ${"s".padStart(5)}  failure`);
for (const mutation of mutations.filter(({ name }) => name.includes(wanted))) {
  const started = performance.now();
  const found = await hunt(mutation);
  const seconds = ((performance.now() - started) / 1000).toFixed(0);
  if (found === undefined) missed++;
  const seed = found === undefined ? "none" : `${found.seed}`;
  console.log(
    `${mutation.name.padEnd(62)} ${seed.padStart(5)} ${seconds.padStart(5)}  ${(found?.error ?? "").slice(0, 150)}`,
  );
}
console.log(missed === 0 ? "all mutations were found" : `${missed} mutations were not found in ${seedsMax} seeds`);
process.exitCode = missed === 0 ? 0 : 1;

/** The first seed that fails on a copy with the mutation; without one, on an unchanged copy. */
async function hunt(mutation?: Mutation): Promise<{ readonly seed: number; readonly error: string } | undefined> {
  const copy = mkdtempSync(join(tmpdir(), "kubun-mutation-"));
  try {
    for (const name of ["src/lib", "src/store", "src/lab/sim", "scripts/sim.ts", "package.json"]) {
      cpSync(name, join(copy, name), { recursive: true });
    }
    symlinkSync(join(process.cwd(), "node_modules"), join(copy, "node_modules"));
    if (mutation === undefined) return await firstFailure(copy, 1);
    for (const [file, text] of mutate(mutation)) writeFileSync(join(copy, file), text);
    return await firstFailure(copy, seedsMax);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

async function firstFailure(
  copy: string,
  seeds: number,
): Promise<{ readonly seed: number; readonly error: string } | undefined> {
  const command = [process.execPath, "scripts/sim.ts", "--worker", "--seeds", `${seeds}`];
  const child = Bun.spawn(command, { cwd: copy, stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const decoder = new TextDecoder();
  let rest = "";
  let last = 0;
  for await (const chunk of child.stdout) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop()!;
    for (const line of lines) {
      const result = JSON.parse(line) as SeedResult;
      last = result.seed;
      if (!("error" in result)) continue;
      child.kill();
      await child.exited;
      return result;
    }
  }
  const code = await child.exited;
  // An unhandled rejection ends the process, and counts as a failure, too.
  return code === 0
    ? undefined
    : { seed: last + 1, error: `ended: ${(await new Response(child.stderr).text()).slice(0, 150)}` };
}
