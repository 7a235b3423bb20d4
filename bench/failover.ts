/**
 * Disconnects one of three nodes under steady requests, and measures what clients of a ClusterIP, a NodePort, a load
 * balancer address and an Ingress notice.
 *
 *     bun bench/failover.ts [--rounds 3] [-o json]
 *
 * Needs root. A round takes about two minutes.
 */
import { formatTable } from "#cli/output/table.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { ThreeMachines } from "#test/e2e/three-machines.ts";
import { nowMs, type TrafficResult } from "#test/e2e/traffic.ts";
import { eventually } from "#test/support/eventually.ts";
import {
  type TrafficPath,
  countFailedRequests,
  ensureFailoverTools,
  startApplication,
  startClients,
  failoverTimeoutMs,
  untilAllPodsAnswer,
} from "./failover/setup.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";

await ensureFailoverTools();
await reexecInNetworkNamespace();

const rounds = numberFlag("--rounds", 3);
const warmUpMs = 4_000;
const outageMs = 9_000;
/** A client retransmits an unanswered SYN after a second, so a slower request has met the dead node. */
const slowMs = 950;

type Results = Readonly<Record<string, number>>;

const rows = [];
await using cluster = new ThreeMachines();
await startApplication(cluster);
const runs: Results[] = [];
for (let round = 1; round <= rounds; round++) {
  for (const role of ["leader", "follower", "announcer"] as const) {
    console.error(`round ${round} of ${rounds}: the ${role}`);
    runs.push(await measureOutage(role));
  }
}
for (const [metric, entries] of Map.groupBy(runs.flatMap(Object.entries<number>), ([name]) => name)) {
  const values = entries.map(([, value]) => Math.round(value));
  rows.push({ metric, median: quantile(values, 0.5), min: Math.min(...values), max: Math.max(...values) });
}
const cells = rows.map((row) => Object.values(row).map(String));
console.log(isJsonOutput ? JSON.stringify(rows) : formatTable(["FIGURE", "MEDIAN", "MIN", "MAX"], cells));

async function measureOutage(role: "leader" | "follower" | "announcer"): Promise<Results> {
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

  const via = machines.find((each) => each !== victim)!;
  await untilAllPodsAnswer(cluster, via);
  const stop = await startClients(cluster, via);
  await Bun.sleep(warmUpMs);
  victim.setConnected(false);
  const cutMs = nowMs();
  await Bun.sleep(outageMs);
  const outcomes = await stop();
  victim.setConnected(true);
  await eventually("the node is back", () => cluster.isReady(victim.name), failoverTimeoutMs, 500);
  await eventually("all pods run", () => first.must(["rollout", "status", "deployment/web"]), failoverTimeoutMs, 500);

  const affectedMs = (entrance: TrafficPath) =>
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
    [`${role}: failed Ingress requests`]: countFailedRequests(outcomes.ingress),
    [`${role}: slowest Ingress request, ms`]: Math.max(...outcomes.ingress.map(durationOf)),
  };
}

function durationOf({ startMs, endMs }: TrafficResult): number {
  return endMs - startMs;
}
