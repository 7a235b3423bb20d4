/**
 * Measures TCP throughput between pods, over a route and over VXLAN, beside a plain veth pair. Needs root.
 *
 *     bun bench/traffic.ts [-o json]
 */
import type { Pod } from "#api/types/core.v1.ts";
import { ensureInstalled } from "#scripts/tools.ts";
import { run } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput } from "./support/flags.ts";
import { podNetnsPath } from "./support/pods.ts";
import { type RoutedNode, startRoutedCluster } from "./support/routed-cluster.ts";

await ensureInstalled("iperf3", "iperf3");
await reexecInNetworkNamespace();
await main();
process.exit(0);

async function main(): Promise<void> {
  await using cluster = await startRoutedCluster();
  const [near, , far] = cluster.nodes as [RoutedNode, RoutedNode, RoutedNode];
  await near.agent.must(["apply", "-f", "examples/web.yaml"]);
  await eventually("a pod on each node", () => isSpread(near), 300_000);
  const throughput = await measureThroughput(near, far);
  if (isJsonOutput) console.log(JSON.stringify({ throughput }));
  else console.table(throughput);
}

async function podsOf({ agent }: RoutedNode): Promise<readonly Pod[]> {
  return (JSON.parse(await agent.must(["get", "pods", "-o", "json"])) as { readonly items: Pod[] }).items;
}

/** Returns whether each node has exactly one ready pod. If a node has two, deletes one so that it is rescheduled. */
async function isSpread(node: RoutedNode): Promise<boolean> {
  await Bun.sleep(2_000);
  const pods = await podsOf(node);
  const isReady = ({ metadata, status }: Pod) =>
    !metadata.deletionTimestamp && status?.conditions?.some((each) => each.type === "Ready" && each.status === "True");
  if (pods.length !== 3 || !pods.every(isReady)) return false;
  const twin = pods.find((pod, index) => pods.findIndex(({ spec }) => spec!.nodeName === pod.spec!.nodeName) < index);
  if (twin !== undefined) await node.agent.must(["delete", "pod", twin.metadata.name!, "--wait=false"]);
  return twin === undefined;
}

/** Measures single-connection TCP throughput on each path in turn, and reports the best of three runs. */
async function measureThroughput(near: RoutedNode, far: RoutedNode): Promise<readonly object[]> {
  const pods = await podsOf(near);
  const podOn = (name: string) => pods.find(({ spec }) => spec!.nodeName === name)!;
  const inside = (pod: Pod) => (command: readonly string[]) => ["nsenter", `--net=${podNetnsPath(pod)}`, ...command];
  const own = podOn(near.machine.name);
  const remote = podOn(far.machine.name);
  const beside = pods.find((pod) => pod !== own && pod !== remote)!;
  const paths = [
    {
      path: "one veth pair",
      from: (command: readonly string[]) => command,
      to: far.machine.inside,
      address: far.machine.address,
    },
    { path: "pod to pod, routed", from: inside(own), to: inside(beside), address: beside.status!.podIP! },
    { path: "pod to pod, VXLAN", from: inside(own), to: inside(remote), address: remote.status!.podIP! },
  ];
  const rows = paths.map(({ path }) => ({ path, gigabitsPerSecond: 0, cpuMsPerGigabyte: Infinity }));
  for (let round = 0; round < 3; round++) {
    for (const [index, { from, to, address }] of paths.entries()) {
      const server = Bun.spawn([...to(["iperf3", "--server", "--one-off", "--forceflush"])], { stdout: "pipe" });
      await server.stdout.getReader().read();
      const { end } = JSON.parse(
        (await run(from(["iperf3", "--client", address, "--time", "2", "--json"]))).stdout,
      ) as Iperf;
      await server.exited;
      const { bits_per_second: rate } = end.sum_received;
      const cores = (end.cpu_utilization_percent.host_total + end.cpu_utilization_percent.remote_total) / 100;
      const row = rows[index]!;
      row.gigabitsPerSecond = Math.max(row.gigabitsPerSecond, Math.round(rate / 1e8) / 10);
      row.cpuMsPerGigabyte = Math.min(row.cpuMsPerGigabyte, Math.round((cores * 1000) / (rate / 8e9)));
    }
  }
  return rows;
}

interface Iperf {
  readonly end: {
    readonly sum_received: { readonly bits_per_second: number };
    readonly cpu_utilization_percent: Readonly<Record<"host_total" | "remote_total", number>>;
  };
}
