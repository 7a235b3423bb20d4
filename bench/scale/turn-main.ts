/** Runs one measurement of bench/scale.ts. `isolation.ts` starts this script in new namespaces. */
import { writeFileSync } from "node:fs";
import { resultsPath, setUpNamespaces } from "../upstream/isolation.ts";
import { prepareControlPlane } from "../upstream/systems.ts";
import { measureIdleWatches } from "./idle-watches.ts";
import { measureScaleRun, type ScaleRunOptions } from "./run.ts";

const [directory = "", text = ""] = process.argv.slice(2);
const run = JSON.parse(text) as ScaleRunOptions | Pick<ScaleRunOptions, "system">;
await setUpNamespaces(directory);
const system = await prepareControlPlane[run.system]();
const results = await ("nodes" in run ? measureScaleRun(system, run) : measureIdleWatches(system));
writeFileSync(resultsPath(directory), JSON.stringify(results));
process.exit(0);
