/** Runs one group of measurements on one system. `isolation.ts` starts this script in new namespaces. */
import { writeFileSync } from "node:fs";
import { measureLists, measureRequests, measureScheduling, measureWatch } from "./api-measurements.ts";
import { resultsPath, setUpNamespaces, type IsolatedRun } from "./isolation.ts";
import {
  measureDeployment,
  measureIdle,
  measurePodStarts,
  measureRecovery,
  measureStart,
  startWithoutPods,
} from "./node-measurements.ts";
import type { BenchmarkValues, BenchmarkGroup, BenchmarkSizes, ColdAndWarmResults } from "./rows.ts";
import { prepareSystem, type SystemUnderTest } from "./systems.ts";

const [directory = "", text = ""] = process.argv.slice(2);
const turn = JSON.parse(text) as IsolatedRun;
const timeoutMs = 20 * 60_000;

const groups: Readonly<Record<BenchmarkGroup, () => Promise<ColdAndWarmResults>>> = {
  node: async () => ({
    cold: await measure(measureStart, measureIdle, measurePodStarts, measureDeployment, measureRecovery),
  }),
  async requests() {
    await startWithoutPods(system);
    const cold = await measure(measureRequests, measureWatch);
    await measure(measureRequests);
    return { cold, warm: await measure(measureRequests, measureWatch) };
  },
  async lists() {
    await startWithoutPods(system);
    return { cold: await measure(...(turn.system === "baseline" ? [] : [measureScheduling]), measureLists) };
  },
};

setTimeout(() => {
  console.error(`the turn has taken more than ${timeoutMs / 60_000} minutes`);
  process.exit(1);
}, timeoutMs);
await setUpNamespaces(directory);
const system = await prepareSystem[turn.system](directory);
writeFileSync(resultsPath(directory), JSON.stringify(await groups[turn.group]().finally(() => system.stop())));
process.exit(0);

async function measure(
  ...measurements: readonly ((system: SystemUnderTest, sizes: BenchmarkSizes) => Promise<BenchmarkValues>)[]
): Promise<BenchmarkValues> {
  const results: BenchmarkValues = {};
  for (const each of measurements) {
    const began = performance.now();
    Object.assign(results, await each(system, turn.sizes));
    console.log(`  ${each.name} took ${Math.round((performance.now() - began) / 1000)} s`);
  }
  return results;
}
