/**
 * Runs PostgreSQL on a local volume and then on a replicated one, on three servers with their own loop devices. Measures
 * throughput, disk writes, the time for a cycle, and the outage and loss when the database's node loses power.
 *
 *     bun bench/replication.ts [--megabytes 2000] [--seconds 30] [-o json]
 *
 * Needs root. Takes about ten minutes.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { kubeletPathOf, nodeProxyPath } from "#api/kubelet/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { standbyRoutes, type StandbyState } from "#features/replication/api/index.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { startAgentCluster } from "#lab/chaos/index.ts";
import { ensureInstalled, ensureTool } from "#scripts/tools.ts";
import { writeImages } from "#test/compose/images.ts";
import { agentPath } from "#test/e2e/harness.ts";
import { ReplicatedMachines } from "#test/e2e/power/replicated-machines.ts";
import { eventually } from "#test/support/eventually.ts";
import { removeTestDirectories } from "#test/support/test-directory.ts";
import { printResults, reexecInNetworkNamespace } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";

await Promise.all([ensureTool("applications"), ensureInstalled("btrfs", "btrfs-progs")]);
await reexecInNetworkNamespace();

/** Each unit of pgbench's scale takes about 15 MB. */
const scale = Math.ceil(numberFlag("--megabytes", 2000) / 15);
const seconds = numberFlag("--seconds", 30);
const lightTransactionsPerSecond = 20;
/** After the bulk load, the pools shrink once, which relocates the database. */
const warmUpSeconds = 150;

await using stack = new AsyncDisposableStack();
stack.defer(removeTestDirectories);
const machines = stack.use(new ReplicatedMachines({ count: 3, role: "voter", diskBytes: 24 * 2 ** 30 }));
const [archive] = await Promise.all([writeImages(machines.directory), startAgentCluster(machines.agents)]);
for (const agent of machines.agents) await machines.local(agent, "image", "load", archive);
const file = join(machines.directory, "db/compose.yaml");
mkdirSync(join(machines.directory, "db"));
// Commands run on m1, so the database must start elsewhere.
await machines.cli("cordon", "m1");

const local = await measure("local");
await machines.cli("compose", "-f", file, "down", "--volumes");
const replicated = await measure("replicated");
printResults({
  localTps: local.tps,
  replicatedTps: replicated.tps,
  localMegabytesPerMinute: local.megabytesPerMinute,
  replicatedMegabytesPerMinute: replicated.megabytesPerMinute,
  cycleMedianMs: quantile(replicated.cycleMs, 0.5),
  cycleMaxMs: Math.max(...replicated.cycleMs),
  ...(await measureFailover()),
});

async function exec(script: string): Promise<string> {
  const { m1 } = machines;
  const words = ["exec", "-n", "db", "deployment/db", "--kubeconfig", m1.kubeconfig, "--", "sh", "-ec", script];
  const { exitCode, stdout, stderr } = await m1.attempt([agentPath, ...words], AbortSignal.timeout(20 * 60_000));
  if (exitCode !== 0) throw new Error(`${script}: ${stderr}`);
  return stdout;
}

async function primary() {
  const { items } = await machines.json<{ items: Pod[] }>("get", "pods", "-n", "db");
  return machines.named(items[0]!.spec.nodeName);
}

async function measure(storageClass: string) {
  console.error(`${storageClass}: filling the database`);
  const db = {
    image: "postgres:debian",
    // The image has no LLVM.
    command: ["-c", "jit=off"],
    environment: { POSTGRES_PASSWORD: "x" },
    volumes: ["data:/var/lib/postgresql/data"],
  };
  writeFileSync(file, JSON.stringify({ services: { db }, volumes: { data: { "x-kubun": { storageClass } } } }));
  await machines.cli("compose", "-f", file, "up", "--wait");
  await eventually("PostgreSQL is ready", () => exec("pg_isready"));
  // Without the vacuum step, autovacuum would rewrite the whole table during the light load.
  await exec(`pgbench --initialize --quiet --init-steps=dtGvp --scale=${scale} postgres; psql -c checkpoint; sync`);
  await machines.untilCopied();

  console.error(`${storageClass}: light load`);
  const loadLightly = (duration: number) =>
    exec(`pgbench --no-vacuum --rate=${lightTransactionsPerSecond} --time=${duration} postgres`);
  if (storageClass === "replicated") await loadLightly(warmUpSeconds);
  const writtenBytes = () => machines.agents.reduce((sum, { disk }) => sum + disk!.writtenBytes, 0);
  const beforeBytes = writtenBytes();
  const light = loadLightly(2 * seconds);
  const cycleMs = storageClass === "replicated" ? await cycleTimesDuring(light) : [];
  await light;
  const megabytesPerMinute = (writtenBytes() - beforeBytes) / 1e6 / (seconds / 30);

  console.error(`${storageClass}: full load`);
  const report = await exec(`pgbench --no-vacuum --client=4 --time=${seconds} postgres`);
  return { tps: Number(/^tps = ([\d.]+)/m.exec(report)![1]), megabytesPerMinute, cycleMs };
}

/** A copy's age when it first appears is the time from before its snapshot until it was durable on the standby. */
async function cycleTimesDuring(work: Promise<unknown>): Promise<readonly number[]> {
  const { metadata, status } = await machines.untilReplication({ phase: "Current" });
  const path = nodeProxyPath(status!.standby!, kubeletPathOf(standbyRoutes.state, { name: metadata.name }));
  const agesMs = new Map<string, number>();
  while (Bun.peek.status(work) === "pending") {
    const { copy } = await machines.api<StandbyState>("GET", path);
    if (copy?.ageMs !== undefined) agesMs.getOrInsert(copy.copyTime, copy.ageMs);
    await Bun.sleep(100);
  }
  return [...agesMs.values()].slice(1);
}

/** The loss is the time from the last surviving transaction to the power cut. */
async function measureFailover() {
  console.error("replicated: power cut");
  await machines.cli("uncordon", "m1");
  await exec("psql -c checkpoint");
  await machines.untilCopied();
  await machines.untilReplication({ failover: "Automatic" });
  void exec(`pgbench --no-vacuum --rate=${lightTransactionsPerSecond} --time=600 postgres`).catch(() => undefined);
  await machines.untilCopied();
  const node = await primary();
  // Just before the next cycle, the loss is largest.
  await Bun.sleep(7_000);

  const cutMs = Date.now();
  await node.powerOff();
  const isElsewhere = async () => {
    const { items } = await machines.json<{ items: Pod[] }>("get", "pods", "-n", "db");
    return items.every(({ spec }) => spec.nodeName !== node.name);
  };
  await eventually("the pod has moved", isElsewhere, 120_000, 250);
  const query = "select extract(epoch from max(mtime)) from pgbench_history";
  const last = await eventually("PostgreSQL responds", () => exec(`psql -Atc '${query}'`), 120_000, 250);
  return { outageSeconds: (Date.now() - cutMs) / 1000, lossSeconds: cutMs / 1000 - Number(last) };
}
