/** Deterministic simulation: `npm run sim -- --seed 7`, `npm run sim -- --seeds 500`; see src/lab/sim/README.md. */
import { parseArgs } from "node:util";
import { simulate } from "#cli/commands/other/sim/run.ts";
import { processIo } from "#cli/system/process-io.ts";
import { loadSimulation } from "#cmd/agent/composition.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    from: { type: "string" },
    seeds: { type: "string" },
    seconds: { type: "string" },
    jobs: { type: "string" },
    messages: { type: "boolean" },
    cluster: { type: "boolean" },
    membership: { type: "boolean" },
    worker: { type: "boolean" },
  },
});
const { seed, from, seeds, seconds, jobs, ...flags } = values;
const numbers = Object.entries({ seed, from, seeds, seconds, jobs }).flatMap(([name, text]) =>
  text === undefined ? [] : [[name, Number(text)] as const],
);
const wrong = numbers.find(([, value]) => !Number.isFinite(value));
if (wrong !== undefined) {
  console.error(`--${wrong[0]} wants a number`);
  process.exit(2);
}
process.exitCode = await simulate(
  processIo(),
  loadSimulation,
  { ...flags, ...Object.fromEntries(numbers) },
  {
    self: [process.execPath, import.meta.path],
    command: "npm run sim --",
    commit: Bun.spawnSync(["git", "rev-parse", "--short=12", "HEAD"]).stdout.toString().trim() || "unknown",
  },
);
