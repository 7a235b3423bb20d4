/**
 * Benchmarks the compiled binary end to end:
 *
 * - time from exec to /readyz, to the ready line, and to the first running pod
 * - time from pod creation to Running, serially and eight at a time, and for a Deployment with 100 replicas
 * - idle memory and CPU usage after a minute, and binary size
 *
 * The pods run `agent hello`, so their times include Bun's startup, unlike the busybox pods in upstream.ts. Needs root,
 * and runs in a new network namespace.
 *
 * ```
 * bun bench/node.ts [-o json] [--quick]
 * ```
 */
import { statSync } from "node:fs";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { agentPath, Cluster, run } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { adminClientOf, cpuSeconds, reexecInNetworkNamespace, printResults, memoryMegabytes } from "./support/agent.ts";
import { timeMs } from "./support/timing.ts";

await reexecInNetworkNamespace();
const quick = process.argv.includes("--quick");
const image = "kubun.local/agent:latest";
const { pods, deployments } = resourceReferences;

const results: Record<string, number> = { binaryMegabytes: statSync(agentPath).size / 1e6 };
const samples = quick ? 2 : 5;
const starts = {
  execToReadyz: [] as number[],
  execToReadyzApiOnly: [] as number[],
  execToReadyLine: [] as number[],
  execToFirstPodRunning: [] as number[],
};
for (let i = 0; i < samples; i += 1) {
  {
    await using apiOnly = new Cluster(["--api-only"]);
    starts.execToReadyzApiOnly.push((await timeStart(apiOnly)).readyzMs);
  }
  await using cluster = newCluster();
  const { readyzMs, readyLineMs } = await timeStart(cluster);
  starts.execToReadyz.push(readyzMs);
  starts.execToReadyLine.push(readyLineMs);
  await buildImage(cluster);
  await cluster.stop();
  // The image is now in the data directory, so a second start measures only the time from exec to the first pod.
  const execAt = performance.now();
  await cluster.start();
  const client = await adminClientOf(cluster);
  await createPod(client, `first-${i}`);
  await running(client, `first-${i}`);
  starts.execToFirstPodRunning.push(performance.now() - execAt);
  await remove(client, `first-${i}`);
}
for (const [name, times] of Object.entries(starts)) {
  results[`${name}P50Ms`] = quantile(times, 0.5);
  results[`${name}MaxMs`] = quantile(times, 1);
}
await measurePods();
await measureIdle();

printResults(results);
process.exit(0);

/** The API responds before the kubelet, Service proxy and controllers are ready. The ready line waits for those too. */
async function timeStart(cluster: Cluster): Promise<{ readonly readyzMs: number; readonly readyLineMs: number }> {
  const isReady = async () =>
    (await fetch("https://127.0.0.1:6443/readyz", { tls: { rejectUnauthorized: false }, keepalive: false })).ok;
  const [readyzMs, readyLineMs] = await Promise.all([
    timeMs(() => eventually("/readyz answers", isReady, 30_000, 5)),
    cluster.start(),
  ]);
  return { readyzMs, readyLineMs };
}

async function measurePods(): Promise<void> {
  await using cluster = newCluster();
  await cluster.start();
  await buildImage(cluster);
  const client = await adminClientOf(cluster);
  await startRate(client, { label: "podCreateToRunning1", count: quick ? 10 : 50, parallel: 1 });
  await startRate(client, { label: "podCreateToRunning8", count: quick ? 16 : 80, parallel: 8 });
  results.deployment100ReadyMs = await deploymentOf(client, 100);
}

async function measureIdle(): Promise<void> {
  await using cluster = newCluster();
  await cluster.start();
  const { pid } = cluster.agent!;
  await Bun.sleep(quick ? 10_000 : 60_000); // Let the agent go idle.
  const before = cpuSeconds(pid);
  const windowSeconds = quick ? 5 : 20;
  await Bun.sleep(windowSeconds * 1000);
  results.idleMemoryMegabytes = memoryMegabytes(pid);
  results.idleCpuPercent = ((cpuSeconds(pid) - before) / windowSeconds) * 100;
}

function newCluster(): Cluster {
  return new Cluster(["--max-pods", "200"]);
}

async function buildImage({ dataDirectory }: Cluster): Promise<void> {
  const { code, stderr } = await run([agentPath, "image", "build-self", "--data-dir", dataDirectory]);
  if (code !== 0) throw new Error(stderr);
}

function createPod(client: Client, name: string): Promise<Pod> {
  return client.create(pods, {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "default" },
    spec: {
      terminationGracePeriodSeconds: 0,
      containers: [{ name: "hello", image, args: ["hello"], imagePullPolicy: "IfNotPresent" }],
    },
  } as Pod);
}

async function running(client: Client, name: string): Promise<void> {
  const abort = new AbortController();
  const events = client.watch(pods, {
    namespace: "default",
    fieldSelector: `metadata.name=${name}`,
    sendInitialEvents: true,
    allowWatchBookmarks: true,
    resourceVersion: "0",
    resourceVersionMatch: "NotOlderThan",
    signal: abort.signal,
  });
  for await (const event of events) {
    if ((event.object as Pod).status?.phase === "Running") break;
  }
  abort.abort();
}

async function remove(client: Client, name: string): Promise<void> {
  await client.delete(pods, { name, namespace: "default" }, { gracePeriodSeconds: 0 });
}

/** Creates `count` pods, `parallel` at a time, and waits with a single watch until they run. */
async function startRate(
  client: Client,
  options: { readonly label: string; readonly count: number; readonly parallel: number },
): Promise<void> {
  const abort = new AbortController();
  const waiting = new Map<string, () => void>();
  const list = await client.list(pods, { namespace: "default" });
  const watching = (async () => {
    const resourceVersion = list.metadata.resourceVersion ?? "";
    for await (const event of client.watch(pods, { namespace: "default", resourceVersion, signal: abort.signal })) {
      const pod = event.object as Pod;
      if (pod.status?.phase === "Running") waiting.get(pod.metadata.name ?? "")?.();
    }
  })().catch((error: unknown) => {
    if (!abort.signal.aborted) throw error;
  });
  const times: number[] = [];
  let next = 0;
  const began = performance.now();
  const worker = async () => {
    while (next < options.count) {
      const name = `${options.label.toLowerCase()}-${next++}`;
      const { promise, resolve: isRunning } = Promise.withResolvers<void>();
      waiting.set(name, isRunning);
      const at = performance.now();
      await createPod(client, name);
      await promise;
      times.push(performance.now() - at);
      await remove(client, name);
    }
  };
  await Promise.all(Array.from({ length: options.parallel }, worker));
  results[`${options.label}P50Ms`] = quantile(times, 0.5);
  results[`${options.label}P99Ms`] = quantile(times, 0.99);
  results[`${options.label}PodsPerSecond`] = options.count / ((performance.now() - began) / 1000);
  abort.abort();
  await watching;
}

async function deploymentOf(client: Client, replicas: number): Promise<number> {
  const at = performance.now();
  const labels = { app: "many" };
  const created = await client.create(deployments, {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "many", namespace: "default" },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          terminationGracePeriodSeconds: 0,
          containers: [{ name: "hello", image, args: ["hello"], imagePullPolicy: "IfNotPresent" }],
        },
      },
    },
  } as never);
  const abort = new AbortController();
  const resourceVersion = created.metadata.resourceVersion ?? "";
  for await (const event of client.watch(deployments, {
    namespace: "default",
    resourceVersion,
    signal: abort.signal,
  })) {
    if ((event.object.status?.readyReplicas ?? 0) >= replicas) break;
  }
  const took = performance.now() - at;
  abort.abort();
  await client.delete(deployments, { name: "many", namespace: "default" }, { propagationPolicy: "Background" });
  return took;
}
