/**
 * Measures what the metrics history and the timeline cost. Two single-node clusters run the same 50 Deployments and
 * Ingress traffic at the same time, one of them with `--disable monitoring`. The other starts with a full week of
 * history, from which it then serves charts. Needs root.
 *
 *     bun bench/monitoring.ts [--minutes 20] [-o json]
 */
import { resourceReferences } from "#api/client/index.ts";
import { dataPaths } from "#app/index.ts";
import { type MetricsHistory, metricsHistoryPath } from "#features/monitoring/api/index.ts";
import { dayMs, intervalStartMs, minuteMs } from "#features/monitoring/api/measurement.ts";
import { MetricsDatabase } from "#features/monitoring/node/metrics/database.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { NetworkSegment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { busyboxImage, importBusybox } from "#test/e2e/images.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { adminClientOf, anonymousMegabytes, cpuSeconds, reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";
import { mountDisk, removeWithDisk, writtenBytes } from "./support/routed-cluster.ts";

await ensureTool("busybox");
await reexecInNetworkNamespace();
/** A multiple of ten includes a whole number of batches. */
const minutes = numberFlag("--minutes", 20);
const names = Array.from({ length: 50 }, (_, index) => `app-${index}`);

await using stack = new AsyncDisposableStack();
const { machines } = stack.use(new NetworkSegment(2));
const monitored = await startCluster(machines[0]!, { isMonitored: true });
const baseline = await startCluster(machines[1]!, { isMonitored: false });
console.error(`measuring for ${minutes} minutes`);
await Bun.sleep(70_000);
const [on, off] = await Promise.all([measure(monitored), measure(baseline)]);
const round = (value: number) => Number(value.toPrecision(3));
const rows = (["megabytes", "percentOfACore", "megabytesADay"] as const).map((name) => [
  name,
  { on: round(on[name]), off: round(off[name]), added: round(on[name] - off[name]) },
]);
const results = { ...Object.fromEntries(rows), weekChartMs: await timeWeekChart(monitored.agent) };
console.log(isJsonOutput ? JSON.stringify(results) : results);

async function startCluster(machine: SegmentMachine, { isMonitored }: { readonly isMonitored: boolean }) {
  const flags = ["--node-name", machine.name, ...(isMonitored ? [] : ["--disable", "monitoring"])];
  const agent = new Cluster(flags, { bind: machine.address, wrap: machine.inside });
  const device = await mountDisk(agent);
  stack.defer(() => removeWithDisk(agent));
  await agent.start();
  await importBusybox(agent);
  const { metadata } = await (await adminClientOf(agent)).get(resourceReferences.namespaces, { name: "default" });
  await agent.stop();
  if (isMonitored) writeWeek(dataPaths(agent.dataDirectory).metrics, metadata.uid);
  await agent.start();
  for (const name of names)
    await agent.must(["create", "deployment", name, "--image", busyboxImage, "--", "httpd", "-f"]);
  await agent.must(["expose", "deployment", names[0]!, "--port", "80"]);
  await agent.must(["create", "ingress", "web", `--rule=web.test/*=${names[0]}:80`]);
  await agent.must(["wait", "deployment", "--all", "--for=condition=Available", "--timeout=120s"]);
  const request = async () =>
    (await fetch(`http://${machine.address}/etc/hostname`, { method: "HEAD", headers: { host: "web.test" } })).ok;
  await eventually("the Ingress answers", request);
  return { agent, device, request };
}

function writeWeek(directory: string, namespaceUid: string): void {
  const below = (max: number) => Math.floor(Math.random() * max);
  const rowAt = (startMs: number) => {
    const latency = Object.fromEntries(Array.from({ length: 12 }, (_, index) => [20 + index, below(50)]));
    const workloads = names.map((name) => [
      `Deployment/${name}`,
      { cpuMs: below(5000), memoryBytes: 4096 * below(1e5) },
    ]);
    return {
      startMs,
      namespaceUid,
      objects: { ...Object.fromEntries(workloads), "Ingress/web": { requests: 300, errors: 0, latency } },
    };
  };
  const nowMs = intervalStartMs(Date.now(), minuteMs);
  let startMs = nowMs - 8 * dayMs;
  const database = new MetricsDatabase({ monotonicMs: () => startMs }, directory);
  for (; startMs < nowMs; startMs += 60 * minuteMs)
    database.append(
      Array.from({ length: 60 }, (_, minute) => rowAt(startMs + minute * minuteMs)),
      undefined,
    );
  database.close();
}

async function measure({ agent, device, request }: typeof monitored) {
  const { pid } = agent.agent!;
  await mustRun(["sync", "--file-system", agent.dataDirectory]);
  const before = { bytes: writtenBytes(device), seconds: cpuSeconds(pid) };
  const megabytes: number[] = [];
  for (const endMs = performance.now() + minutes * minuteMs; performance.now() < endMs; await Bun.sleep(2000)) {
    if (!(await request())) throw new Error("the Ingress failed");
    megabytes.push(anonymousMegabytes(pid));
  }
  // Count unsynced writes too, which the kernel may keep in memory for minutes.
  await mustRun(["sync", "--file-system", agent.dataDirectory]);
  return {
    megabytes: quantile(megabytes, 0.5),
    percentOfACore: (100 * (cpuSeconds(pid) - before.seconds)) / (minutes * 60),
    megabytesADay: ((writtenBytes(device) - before.bytes) * 24 * 60) / minutes / 1e6,
  };
}

/** Times the query for an application with five services and a route. */
async function timeWeekChart(agent: Cluster) {
  const client = await adminClientOf(agent);
  const objects = [...names.slice(0, 5).map((name) => `Deployment/${name}`), "Ingress/web"];
  const path = metricsHistoryPath({ namespace: "default", sinceMs: Date.now() - 7 * dayMs, objects, sum: true });
  const durationsMs: number[] = [];
  while (durationsMs.length < 10) {
    const startMs = performance.now();
    const { series } = (await (await client.raw(path)).json()) as MetricsHistory;
    durationsMs.push(performance.now() - startMs);
    if (series[0]?.values.cpuCores?.includes(null) !== false) throw new Error("the week is incomplete");
  }
  return { p50: Math.round(quantile(durationsMs, 0.5)), max: Math.round(Math.max(...durationsMs)) };
}
