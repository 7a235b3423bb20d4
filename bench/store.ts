/**
 * Compares the store with etcd 3.5.
 *
 * ```
 * bun bench/store.ts [--only writes,failover] [--rounds N] [--kills N] [-o json]
 * ```
 *
 * Both stores run three members on this machine and sync every write to the same disk. One client, in a separate
 * process, measures them alternately. Results are medians over the rounds, and a ratio above 1 means that kubun is
 * better.
 *
 * - `alone`: a single kubun member in this process
 * - `writes`: puts from 1, 64 and 1,000 clients through the leader's etcd API, and for kubun also inside the leader's
 *   process
 * - `reads`: point reads, ranges and transactions
 * - `watches`: event throughput when every watcher receives every put
 * - `failover`: downtime after the leader is killed
 * - `recovery`: restart time of a killed member with 1 GB of history
 * - `memory`: a single member with a million keys
 */
import { mkdtempSync, rmSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runStoreBench } from "#lab/bench/index.ts";
import { startEtcd, startKubun, world } from "./store/clusters.ts";
import type { StartCluster } from "./store/clusters.ts";
import { measureFailover } from "./store/failover.ts";
import { medianResults, speedupRatios, formatResultsTable } from "./store/results.ts";
import type { StoreBenchResults } from "./store/results.ts";
import type { ClientPlan } from "./store/load-main.ts";
import type { LoadPlan } from "./store/load.ts";
import { measureMemory, measureRecovery } from "./store/recovery.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "alone,writes,reads,watches,failover,recovery,memory" },
    rounds: { type: "string", default: "3" },
    kills: { type: "string", default: "50" },
    seconds: { type: "string", default: "3" },
    output: { type: "string", short: "o", default: "table" },
  },
});
const parts = new Set(values.only.split(","));
const has = (part: string): boolean => parts.has(part);
const secondsPerRun = Number(values.seconds);
const plan: ClientPlan = {
  puts: has("writes") ? [1, 64, 1_000] : [],
  watchers: has("watches") ? [1, 100, 1_000] : [],
  reads: has("reads"),
  secondsPerRun,
};

const root = mkdtempSync(join(process.env["TMPDIR"] ?? "/var/tmp", "kubun-bench-store-"));
try {
  const machine = { machine: `${cpus().length} × ${cpus()[0]?.model ?? "unknown"}`, bun: Bun.version };
  const alone = has("alone") ? await runStoreBench(world, root) : {};
  const inProcess = has("writes") ? await measureInProcess() : {};
  const rounds: { readonly kubun: StoreBenchResults; readonly etcd: StoreBenchResults }[] = [];
  if (has("writes") || has("reads") || has("watches")) {
    for (let i = 0; i < Number(values.rounds); i++) {
      rounds.push({ kubun: await measureLoad(startKubun), etcd: await measureLoad(startEtcd) });
    }
  }
  const kubun = { ...medianResults(rounds.map((round) => round.kubun)), ...(await measureOnce(startKubun)) };
  const etcd = { ...medianResults(rounds.map((round) => round.etcd)), ...(await measureOnce(startEtcd)) };
  const ratio = speedupRatios(kubun, etcd);
  if (values.output === "json") console.log(JSON.stringify({ ...machine, alone, inProcess, kubun, etcd, ratio }));
  else console.log(formatResultsTable({ alone, "in process": inProcess, kubun, etcd, ratio }));
} finally {
  rmSync(root, { recursive: true });
}

async function measureLoad(start: StartCluster): Promise<StoreBenchResults> {
  await using cluster = await start({ count: 3, parent: root });
  const { endpoint } = await cluster.leader();
  const child = Bun.spawn(
    [process.execPath, join(import.meta.dir, "store", "load-main.ts"), endpoint, JSON.stringify(plan)],
    { stdin: "ignore", stdout: "pipe", stderr: "inherit" },
  );
  const output = await new Response(child.stdout).text();
  if ((await child.exited) !== 0) throw new Error("the load generator failed");
  return JSON.parse(output);
}

async function measureInProcess(): Promise<StoreBenchResults> {
  await using cluster = await startKubun({ count: 3, parent: root });
  const leader = await cluster.leader();
  const puts: LoadPlan = { puts: plan.puts, reads: false, secondsPerRun };
  return (await leader.ask!(`load ${JSON.stringify(puts)}`)) as StoreBenchResults;
}

/** Runs the benchmarks that have no rounds, because they are slow or repeat their own measurements. */
async function measureOnce(start: StartCluster): Promise<StoreBenchResults> {
  const results: StoreBenchResults[] = [];
  if (has("failover")) {
    await using cluster = await start({ count: 3, parent: root });
    results.push(await measureFailover(cluster, Number(values.kills)));
  }
  if (has("recovery")) {
    await using cluster = await start({ count: 1, parent: root });
    results.push(await measureRecovery(cluster));
  }
  if (has("memory")) {
    await using cluster = await start({ count: 1, parent: root });
    results.push(await measureMemory(cluster));
  }
  return Object.assign({}, ...results);
}
