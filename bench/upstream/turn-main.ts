/** One turn of one system. `isolation.ts` starts this program in namespaces of its own. */
import { writeFileSync } from "node:fs";
import { measureLists, measureRequests, measureScheduling, measureWatch } from "./api-measurements.ts";
import { figuresPath, furnish, type Turn } from "./isolation.ts";
import {
  measureDeployment,
  measureIdle,
  measurePodStarts,
  measureRecovery,
  measureStart,
} from "./node-measurements.ts";
import type { Figures } from "./rows.ts";
import { prepareSystem } from "./systems.ts";

const [folder = "", text = ""] = process.argv.slice(2);
const turn = JSON.parse(text) as Turn;
const timeoutMs = 20 * 60_000;

/** Those that leave many objects behind come last. */
const measurements = [
  measureStart,
  measureIdle,
  measurePodStarts,
  measureDeployment,
  measureRecovery,
  measureRequests,
  measureWatch,
  measureScheduling,
  measureLists,
];

setTimeout(() => {
  console.error(`the turn has taken more than ${timeoutMs / 60_000} minutes`);
  process.exit(1);
}, timeoutMs);
await furnish(folder);
const system = await prepareSystem[turn.system](folder);
const figures: Figures = {};
try {
  for (const measure of turn.isStartOnly ? [measureStart] : measurements) {
    const began = performance.now();
    Object.assign(figures, await measure(system, turn.sizes));
    console.log(`  ${measure.name} took ${Math.round((performance.now() - began) / 1000)} s`);
  }
} finally {
  await system.stop();
}
writeFileSync(figuresPath(folder), JSON.stringify(figures));
process.exit(0);
