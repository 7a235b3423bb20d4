/**
 * Disconnects one of three nodes under steady requests, and measures what clients of a ClusterIP, a NodePort, a load
 * balancer address and an Ingress notice. Compares dist/agent with an earlier commit. With `--impaired-minutes`, no node
 * dies: the links lose and delay packets while all CPUs are busy, and every failure is a false alarm or a timeout.
 *
 * ```
 * bun bench/failover.ts [--rounds 3] [--impaired-minutes 15] [--only now|earlier] [-o json]
 * ```
 *
 * Needs root. A round takes about two minutes for each binary.
 */
import { availableParallelism } from "node:os";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { formatTable } from "#cli/output/table.ts";
import { quantile } from "#lab/bench/figures.ts";
import { bridge, deviceOf, type SegmentMachine } from "#lab/chaos/segment.ts";
import { openNeighborDevice } from "#node/announcer/io.ts";
import { probeFor } from "#node/announcer/packets.ts";
import { ensureBinaryOfCommit } from "#scripts/other-versions.ts";
import { ensureTool } from "#scripts/tools.ts";
import { ThreeMachines } from "#test/e2e/three-machines.ts";
import { nowMs, type Outcome, type TrafficOptions } from "#test/e2e/traffic.ts";
import { impairPort } from "#test/hosts/impaired-link.ts";
import { agentPath } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { enterOwnNetwork } from "./support/agent.ts";
import { flag, isJson, numberFlag } from "./support/flags.ts";

const programs = { now: agentPath, earlier: await ensureBinaryOfCommit("3dbbe6f3dd2145c9b7ad430011221e053aee417d") };
await ensureTool("busybox");
process.env.KUBUN_KUBECTL ??= await ensureTool("kubectl");
await enterOwnNetwork();

const rounds = numberFlag("--rounds", 3);
const impairedMinutes = numberFlag("--impaired-minutes", 0);
const balancerAddress = "192.168.78.200";
/** Together, the four clients send 200 requests a second. */
const client = { perSecond: 50, timeoutMs: 10_000 };
const warmUpMs = 4_000;
const outageMs = 9_000;
/** A client retransmits an unanswered SYN after a second, so a slower request has met the dead node. */
const slowMs = 950;
/** Each packet between two nodes passes two impaired ports: 100 ms of delay and 1.5% loss in each direction. */
const impairment = { roundTripMs: 100, loss: 0.0075 };
const waitMs = 120_000;

type Entrance = "clusterIp" | "nodePort" | "balancer" | "ingress";
type Figures = Readonly<Record<string, number>>;

const rows = [];
for (const [build, program] of Object.entries(programs).filter(([name]) => name === flag("--only", name))) {
  await using cluster = new ThreeMachines(impairedMinutes > 0 ? ["--log-level", "info"] : [], program);
  await start(cluster);
  const runs: Figures[] = [];
  if (impairedMinutes > 0) runs.push(await measureImpaired(cluster));
  else {
    for (let round = 1; round <= rounds; round++) {
      for (const role of ["leader", "follower", "announcer"] as const) {
        console.error(`${build}, round ${round} of ${rounds}: the ${role}`);
        runs.push(await measureOutage(cluster, role));
      }
    }
  }
  for (const [figure, entries] of Map.groupBy(runs.flatMap(Object.entries<number>), ([name]) => name)) {
    const values = entries.map(([, value]) => Math.round(value));
    rows.push({ build, figure, median: quantile(values, 0.5), min: Math.min(...values), max: Math.max(...values) });
  }
}
const cells = rows.map((row) => Object.values(row).map(String));
console.log(isJson ? JSON.stringify(rows) : formatTable(["BUILD", "FIGURE", "MEDIAN", "MIN", "MAX"], cells));

async function start(cluster: ThreeMachines): Promise<void> {
  await cluster.start();
  const pool = { apiVersion: "kubun.dev/v1alpha1", kind: "AddressPool", metadata: { name: "lan" } };
  const stdin = JSON.stringify({ ...pool, spec: { addresses: [`${balancerAddress}/32`] } });
  await cluster.first.must(["apply", "-f", "-"], { stdin });
  await cluster.first.must(["expose", "deployment/web", "--name=balancer", "--type=LoadBalancer", "--port=8080"]);
  await cluster.first.must(["create", "ingress", "web", "--rule=/*=web:80"]);
  for (const host of [`${balancerAddress}:8080`, ...cluster.machines.map(({ address }) => address)])
    await eventually(host, async () => (await fetch(`http://${host}/`, { keepalive: false })).ok, waitMs);
}

async function measureOutage(cluster: ThreeMachines, role: "leader" | "follower" | "announcer"): Promise<Figures> {
  const { first, machines } = cluster;
  await cluster.spread();
  const members = JSON.parse((await first.cli(["member", "list", "-o", "json"])).stdout) as {
    name: string;
    role: string;
  }[];
  const leader = members.find((each) => each.role === "leader")!.name;
  const path = "jsonpath={.metadata.annotations.kubun\\.dev/announced-by}";
  const [announcer] = (await first.must(["get", "service/balancer", "-o", path])).split(",");
  const victim = machines.find(({ name }) =>
    role === "follower" ? name !== leader : name === { leader, announcer }[role],
  )!;

  const stop = await startClients(
    cluster,
    machines.find((each) => each !== victim)!,
  );
  await Bun.sleep(warmUpMs);
  victim.setConnected(false);
  const cutMs = nowMs();
  await Bun.sleep(outageMs);
  const outcomes = await stop();
  victim.setConnected(true);
  await eventually("the node is back", () => cluster.isReady(victim.name), waitMs, 500);
  await eventually("all pods run", () => first.must(["rollout", "status", "deployment/web"]), waitMs, 500);

  const affectedMs = (entrance: Entrance) =>
    Math.max(
      0,
      ...outcomes[entrance]
        .filter((each) => each.error || durationOf(each) > slowMs)
        .map(({ startMs }) => startMs - cutMs),
    );
  if (role === "announcer") {
    const answers = outcomes.balancer.filter(({ startMs, error }) => startMs > cutMs && !error);
    return { "load balancer address moves, ms": Math.min(...answers.map(({ endMs }) => endMs - cutMs)) };
  }
  return {
    [`${role}: ClusterIP uses the dead node, ms`]: affectedMs("clusterIp"),
    [`${role}: NodePort uses the dead node, ms`]: affectedMs("nodePort"),
    [`${role}: failed Ingress requests`]: failuresIn(outcomes.ingress),
    [`${role}: slowest Ingress request, ms`]: Math.max(...outcomes.ingress.map(durationOf)),
  };
}

async function measureImpaired(cluster: ThreeMachines): Promise<Figures> {
  await cluster.spread();
  using stack = new DisposableStack();
  for (const { number } of cluster.machines) stack.use(await impairPort(bridge, deviceOf(number), impairment));
  for (let core = 0; core < availableParallelism(); core++) {
    const burner = Bun.spawn(["timeout", `${impairedMinutes + 1}m`, "sh", "-c", "while :; do :; done"]);
    stack.defer(() => burner.kill());
  }
  const stop = await startClients(cluster, cluster.machines[0]!);
  const device = stack.adopt(openNeighborDevice(bridge, "IPv4"), (each) => each.close());
  let doubled = 0;
  // This process relays all packets, so the links are down while it stalls.
  const stalls = monitorEventLoopDelay();
  stalls.enable();
  for (const endMs = nowMs() + impairedMinutes * 60_000; nowMs() < endMs;) {
    device.send(probeFor(balancerAddress, device.hardwareAddress));
    await Bun.sleep(500);
    const claims = device.receive().filter(({ sender }) => sender.address === balancerAddress);
    if (new Set(claims.map(({ sender }) => sender.hardwareAddress.toHex())).size > 1) doubled++;
  }
  const outcomes = await stop();
  return {
    requests: Object.values(outcomes).flat().length,
    ...Object.fromEntries(
      Object.entries(outcomes).map(([entrance, all]) => [`${entrance}: failed requests`, failuresIn(all)]),
    ),
    timeouts: Object.values(outcomes)
      .flat()
      .filter(({ error }) => error === "timeout").length,
    ejections: cluster.nodes.flatMap(({ output }) => output.match(/no Service traffic.* nodes="?m/g) ?? []).length,
    "longest stall of the links, ms": stalls.max / 1e6,
    "ARP probes that two nodes answered": doubled,
  };
}

/** Starts a client for each entrance, through the node `via`. Returns a function that stops the clients. */
async function startClients({ first }: ThreeMachines, via: SegmentMachine) {
  const clusterIp = await first.must(["get", "service/web", "-o", "jsonpath={.spec.clusterIP}"]);
  const spawn = (address: string, port: number, wrap: SegmentMachine["inside"] = (command) => command) => {
    const options: TrafficOptions = { ...client, address, port };
    const command = [process.execPath, `${import.meta.dir}/support/traffic-client.ts`, JSON.stringify(options)];
    return Bun.spawn([...wrap(command)], { stdin: "pipe", stderr: "inherit" });
  };
  const children = {
    clusterIp: spawn(clusterIp, 80, via.inside),
    nodePort: spawn(via.address, 30080),
    balancer: spawn(balancerAddress, 8080),
    ingress: spawn(via.address, 80),
  };
  return async () => {
    const entries = Object.entries(children).map(async ([entrance, { stdin, stdout }]) => {
      await stdin.end();
      return [entrance, await stdout.json()] as const;
    });
    return Object.fromEntries(await Promise.all(entries)) as Record<Entrance, readonly Outcome[]>;
  };
}

function durationOf({ startMs, endMs }: Outcome): number {
  return endMs - startMs;
}

function failuresIn(outcomes: readonly Outcome[]): number {
  return outcomes.filter(({ error }) => error).length;
}
