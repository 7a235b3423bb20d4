/** Measurements that need no containers. */
import { quantile } from "#lab/bench/statistics.ts";
import { timeConcurrently, timeMs } from "../support/timing.ts";
import { Client } from "./client.ts";
import {
  type BenchmarkValues,
  type BenchmarkedKind,
  requestConcurrency,
  type BenchmarkSizes,
  benchmarkedVerbs,
} from "./rows.ts";
import type { SystemUnderTest } from "./systems.ts";
import { benchConfigMapsPath, podOf, benchPodsPath } from "./workloads.ts";

const idlePod = (name: string) => podOf(name, { schedulerName: "none" });
const configMapOf = (name: string) => ({ metadata: { name }, data: { text: "x".repeat(256) } });
const relabel = (index: number) => ({ metadata: { labels: { index: String(index) } } });

const kinds = [
  { kind: "ConfigMap", path: benchConfigMapsPath, objectOf: configMapOf },
  { kind: "Pod", path: benchPodsPath, objectOf: idlePod },
] as const satisfies readonly { kind: BenchmarkedKind; path: string; objectOf: (name: string) => object }[];

export async function measureRequests(system: SystemUnderTest, sizes: BenchmarkSizes): Promise<BenchmarkValues> {
  using client = new Client(system.kubeconfig);
  const results: BenchmarkValues = {};
  for (const { kind, path, objectOf } of kinds) {
    const requests = {
      create: (index: number) => client.send("POST", path, objectOf(`object-${index}`)),
      get: (index: number) => client.send("GET", `${path}/object-${index}`),
      patch: (index: number) => client.send("PATCH", `${path}/object-${index}`, relabel(index)),
      delete: (index: number) => client.send("DELETE", `${path}/object-${index}`),
    };
    for (const verb of benchmarkedVerbs) {
      results[`${kind} ${verb} latency`] = quantile(
        (await timeConcurrently(sizes.serialRequests, 1, requests[verb])).eachMs,
        0.5,
      );
    }
    for (const verb of benchmarkedVerbs) {
      results[`${kind} ${verb} rate`] = (
        await timeConcurrently(sizes.parallelRequests, requestConcurrency, requests[verb])
      ).perSecond;
    }
  }
  return results;
}

/** Each watcher uses its own connection. */
export async function measureWatch(
  system: SystemUnderTest,
  { watchers, watchedWrites }: BenchmarkSizes,
): Promise<BenchmarkValues> {
  using connections = new DisposableStack();
  const connect = () => connections.use(new Client(system.kubeconfig));
  const events = countdown(watchers * watchedWrites);
  for (let index = 0; index < watchers; index++) await connect().watch(benchConfigMapsPath, events.count);
  const client = connect();
  const run = Date.now();
  const write = (index: number) => client.send("POST", benchConfigMapsPath, configMapOf(`watched-${run}-${index}`));
  const tookMs = await timeMs(() =>
    Promise.all([timeConcurrently(watchedWrites, requestConcurrency, write), events.done]),
  );
  return { watch: (watchers * watchedWrites * 1000) / tookMs };
}

/**
 * Measures scheduling throughput. The nodes are only API objects and send no heartbeats, so the pods tolerate all
 * taints.
 */
export async function measureScheduling(
  system: SystemUnderTest,
  { fakeNodes, scheduledPods }: BenchmarkSizes,
): Promise<BenchmarkValues> {
  using client = new Client(system.kubeconfig);
  const labels = { fake: "true" };
  const capacity = { cpu: "32", memory: "128Gi", pods: "110" };
  const status = { capacity, allocatable: capacity, conditions: [{ type: "Ready", status: "True" }] };
  await timeConcurrently(fakeNodes, 1, (index) =>
    client.send("POST", "/api/v1/nodes", { metadata: { name: `fake-${index}`, labels }, status }),
  );
  const bound = countdown(scheduledPods);
  const seen = new Set<string>();
  using _ = await client.watch(benchPodsPath, (line) => {
    const name = line.includes('"nodeName":"fake-') ? /"name":"(scheduled-\d+)"/.exec(line)?.[1] : undefined;
    if (name === undefined || seen.has(name)) return;
    seen.add(name);
    bound.count();
  });
  const spec = { nodeSelector: labels, tolerations: [{ operator: "Exists" }] };
  const create = (index: number) => client.send("POST", benchPodsPath, podOf(`scheduled-${index}`, spec));
  const tookMs = await timeMs(() =>
    Promise.all([timeConcurrently(scheduledPods, requestConcurrency, create), bound.done]),
  );
  return { scheduling: (scheduledPods * 1000) / tookMs };
}

export async function measureLists(system: SystemUnderTest, { listedPods }: BenchmarkSizes): Promise<BenchmarkValues> {
  using client = new Client(system.kubeconfig);
  const { items } = await client.get<{ items: readonly unknown[] }>(benchPodsPath);
  await timeConcurrently(listedPods - items.length, requestConcurrency, (index) =>
    client.send("POST", benchPodsPath, idlePod(`listed-${index}`)),
  );
  const list = async (accept: string) =>
    quantile((await timeConcurrently(7, 1, () => client.send("GET", benchPodsPath, undefined, accept))).eachMs, 0.5);
  return { listJson: await list("application/json"), listProtobuf: await list("application/vnd.kubernetes.protobuf") };
}

/** Returns a latch: `done` resolves after `times` calls to `count`. */
function countdown(times: number): { readonly count: () => void; readonly done: Promise<void> } {
  const { promise, resolve } = Promise.withResolvers<void>();
  let left = times;
  return {
    count: () => {
      if (--left === 0) resolve();
    },
    done: promise,
  };
}
