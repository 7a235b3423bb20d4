/**
 * Runs one server with many Services, NetworkPolicies and HTTPRoutes. Prints the time to apply them all, the time from
 * an API response until one change affects packets, CPU time and memory. Needs root.
 *
 *     bun bench/network-scale.ts [-o json] [--services 10000] [--policies 1000] [--routes 1000] [--changes 40]
 */
import { readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { type Client, type ResourceReference, resourceReferences as resources } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { gatewayResources } from "#features/ingress/api/index.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { UdpSocket } from "#test/netns/netns.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import {
  adminClientOf,
  cpuSeconds,
  reexecInNetworkNamespace,
  memoryMegabytes,
  printResults,
  processTreeOf,
} from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";
import { buildImage, podNetnsPath, startPod } from "./support/pods.ts";

await reexecInNetworkNamespace();
const options = {
  services: numberFlag("--services", 10_000),
  policies: numberFlag("--policies", 1_000),
  routes: numberFlag("--routes", 1_000),
  changes: numberFlag("--changes", 40),
};
const namespace = "default";
const writers = 16;
const patienceMs = 1_200_000;
const results: Record<string, number> = {};
await main();
printResults(results);
process.exit(0);

async function main(): Promise<void> {
  await using cluster = new Cluster();
  await cluster.start();
  await buildImage(cluster);
  const client = await adminClientOf(cluster);
  const { pid } = cluster.agent!;
  const server = await startPod(client, "server", "app-0");
  const peer = await startPod(client, "client", "app-1");
  const startMs = performance.now();
  const startCpu = cpuSeconds(pid);
  await fill(client, server.status!.podIP!);
  await eventually("the last route", async () => (await statusOf(options.routes - 1, "/")) === 200, patienceMs, 200);
  results.fillSeconds = (performance.now() - startMs) / 1000;
  await settle(pid);
  results.fillCpuSeconds = cpuSeconds(pid) - startCpu;

  const measure = async (name: string, change: Change): Promise<void> => {
    const timesMs = await timeChanges(change);
    const cpuBefore = cpuSeconds(pid);
    await timeChanges(change);
    results[`${name}P50Ms`] = quantile(timesMs, 0.5);
    results[`${name}MaxMs`] = quantile(timesMs, 1);
    results[`${name}CpuMs`] = ((cpuSeconds(pid) - cpuBefore) * 1000) / options.changes;
  };
  const patch = (resource: ResourceReference<KubeObject>, name: string, body: object) =>
    client.patch(resource, { namespace, name }, body, { type: "merge" });
  const { clusterIP } = (await client.get(resources.services, { namespace, name: "s1" })).spec!;
  await measure("endpoint", {
    write: (isOpen) => patch(resources.endpointSlices, "s1", { ports: [{ name: "", port: isOpen ? 8080 : 9 }] }),
    isOpen: async () => (await statusAt(`http://${clusterIP}/`, "")) === 200,
  });
  await measure("route", {
    write: (isOpen) => patch(gatewayResources.httpRoutes, "r0", route(0, isOpen ? "/" : "/other")),
    isOpen: async () => (await statusOf(0, "/")) === 200,
  });
  using there = inNetworkNamespace(podNetnsPath(server), () => new UdpSocket("0.0.0.0", 5000));
  using here = inNetworkNamespace(podNetnsPath(peer), () => new UdpSocket("0.0.0.0", 5001));
  await measure("policy", {
    write: (isOpen) => patch(resources.networkPolicies, "p0", policy(0, isOpen ? 5000 : 9)),
    isOpen: async () => {
      here.send("x", { address: server.status!.podIP!, port: 5000 });
      return there.hasDatagram;
    },
  });
  results.idleCpuPercent = await settle(pid);
  results.memoryMegabytes = memoryMegabytes(pid);
  for (const part of processTreeOf(pid).slice(1)) {
    const [, command, name] = readFileSync(`/proc/${part}/cmdline`, "utf8").split("\0");
    if (command === "part") results[`${name}Megabytes`] = memoryMegabytes(part);
  }
  results.load = loadavg()[0]!;
}

/** Each Service has one endpoint, the server. */
async function fill(client: Client, address: string): Promise<void> {
  const create = <T extends KubeObject>(resource: ResourceReference<T>, name: string, body: object, labels = {}) =>
    client.create(resource, { metadata: { namespace, name, labels }, ...body } as unknown as T);
  const listeners = [{ name: "http", port: 80, protocol: "HTTP" }];
  await create(gatewayResources.gateways, "public", { spec: { gatewayClassName: "kubun", listeners } });
  await inParallel(options.services, async (index) => {
    const name = `s${index}`;
    await create(resources.services, name, { spec: { ports: [{ port: 80 }] } });
    const slice = { addressType: "IPv4", ports: [{ name: "", port: 8080 }], endpoints: [{ addresses: [address] }] };
    await create(resources.endpointSlices, name, slice, { "kubernetes.io/service-name": name });
  });
  await inParallel(options.policies, (index) =>
    create(resources.networkPolicies, `p${index}`, policy(index, 10_000 + index)),
  );
  await inParallel(options.routes, (index) => create(gatewayResources.httpRoutes, `r${index}`, route(index, "/")));
}

function policy(index: number, port: number): object {
  const app = (number: number) => ({ matchLabels: { app: `app-${number % 10}` } });
  const ingress = [{ from: [{ podSelector: app(index + 1) }], ports: [{ protocol: "UDP", port }] }];
  return { spec: { podSelector: app(index), ingress } };
}

function route(index: number, path: string): object {
  const rules = [{ matches: [{ path: { value: path } }], backendRefs: [{ name: `s${index}`, port: 80 }] }];
  return { spec: { parentRefs: [{ name: "public" }], hostnames: [`r${index}.test`], rules } };
}

async function inParallel(count: number, write: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await write(next++);
  };
  await Promise.all(Array.from({ length: writers }, work));
}

interface Change {
  readonly write: (isOpen: boolean) => Promise<unknown>;
  readonly isOpen: () => Promise<boolean>;
}

/** Alternately blocks and opens a path. Each timing includes the request that detects the change. */
async function timeChanges({ write, isOpen }: Change): Promise<readonly number[]> {
  const timesMs: number[] = [];
  for (let round = 0; round < options.changes; round++) {
    const wanted = round % 2 === 1;
    await write(wanted);
    const answeredMs = performance.now();
    await eventually("the change", async () => (await isOpen()) === wanted, 60_000, 1);
    timesMs.push(performance.now() - answeredMs);
  }
  return timesMs;
}

function statusOf(index: number, path: string): Promise<number> {
  return statusAt(`http://127.0.0.1${path}`, `r${index}.test`);
}

/** Returns 0 if there is no response. */
function statusAt(url: string, host: string): Promise<number> {
  const request = fetch(url, { headers: host ? { host } : {}, keepalive: false, signal: AbortSignal.timeout(5_000) });
  return request.then(({ status }) => status).catch(() => 0);
}

/** Waits until the node is nearly idle, and returns its CPU usage as a percentage of one core. */
function settle(pid: number): Promise<number> {
  return eventually(
    "a quiet node",
    async () => {
      const before = cpuSeconds(pid);
      await Bun.sleep(10_000);
      const percent = (cpuSeconds(pid) - before) * 10;
      return percent < 6 && percent;
    },
    patienceMs,
  );
}
