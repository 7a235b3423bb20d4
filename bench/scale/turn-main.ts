/** Runs one measurement of bench/scale.ts. `isolation.ts` starts this script in new namespaces. */
import { writeFileSync } from "node:fs";
import { figuresPath, furnish } from "../upstream/isolation.ts";
import { prepareControlPlane } from "../upstream/systems.ts";
import { measureIdleWatches } from "./idle-watches.ts";
import { measureRun, type Run } from "./run.ts";

const [directory = "", text = ""] = process.argv.slice(2);
const run = JSON.parse(text) as Run | Pick<Run, "system">;
await furnish(directory);
const system = await prepareControlPlane[run.system]();
const figures = await ("nodes" in run ? measureRun(system, run) : measureIdleWatches(system));
writeFileSync(figuresPath(directory), JSON.stringify(figures));
process.exit(0);
