/**
 * Measures the steady state of large clusters over the network, for kubun and for upstream's control plane without its
 * rate limits. Each node has 30 pods, and Deployments replace 100 pods a second. Upstream's larger sizes are skipped
 * once it misses the SLOs, and kubun's once it falls below half that rate. Needs root, iproute2, and a limit of 20,000
 * open files. The series with an external etcd runs only if `--only` names it.
 *
 *     bun bench/scale.ts [-o json] [--nodes 250,1000,5000] [--seconds 300] [--only SERIES]
 *
 * @see https://github.com/kubernetes/community/blob/master/sig-scalability/slos/slos.md
 */
import { join } from "node:path";
import type { ScaleRunOptions, ScaleRunResults } from "./scale/run.ts";
import { stringFlag, isJsonOutput, numberFlag } from "./support/flags.ts";
import { runIsolated } from "./upstream/isolation.ts";
import { ensureUpstream } from "./upstream/binaries.ts";

const sizes = stringFlag("--nodes", "250,1000,5000").split(",").map(Number);
const seconds = numberFlag("--seconds", 300);
const script = join(import.meta.dir, "scale/turn-main.ts");
const allSeries: Readonly<
  Record<string, { readonly system: ScaleRunOptions["system"]; readonly sizes: readonly number[] }>
> = {
  kubun: { system: "kubun", sizes },
  "kubun, external etcd": { system: "kubunWithEtcd", sizes: sizes.slice(0, 1) },
  upstream: { system: "upstream", sizes },
};
/** docs/guides/production-checklist.md recommends Lease renewals instead of heartbeats for larger clusters. */
const heartbeatNodesMax = 250;
const isChosen = (name: string): boolean => stringFlag("--only", name === "kubun, external etcd" ? "" : name) === name;

if (isChosen("upstream") || isChosen("kubun, external etcd")) await ensureUpstream();
const runs: object[] = [];
const largest: Record<string, number> = {};
for (const [series, { system, sizes: own }] of Object.entries(allSeries)) {
  if (!isChosen(series)) continue;
  largest[series] = 0;
  for (const nodes of own) {
    console.error(`${series}, ${nodes} nodes`);
    const hasHeartbeats = system !== "upstream" && nodes <= heartbeatNodesMax;
    const run: ScaleRunOptions = { system, hasHeartbeats, nodes, seconds };
    const results = await runIsolated<ScaleRunResults>(script, run).catch((error: unknown) => console.error(error));
    runs.push({ series, ...run, ...results, slos: !results ? "run failed" : results.holdsSlos ? "held" : "missed" });
    if (results?.holdsSlos) largest[series] = nodes;
    if (!results || (system === "upstream" ? !results.holdsSlos : results.isOverloaded)) break;
  }
}
const watchKilobytes = isChosen("idle watches") ? await runIsolated<number>(script, { system: "kubun" }) : undefined;

console.log(JSON.stringify({ runs, largest, watchKilobytes }, undefined, isJsonOutput ? 0 : 2));
