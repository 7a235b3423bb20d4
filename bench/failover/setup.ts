/** The application and the clients of the failover benchmark and of scripts/stress/lossy-links.ts. */
import type { SegmentMachine } from "#lab/chaos/segment.ts";
import { ensureTool } from "#scripts/tools.ts";
import type { ThreeMachines } from "#test/e2e/three-machines.ts";
import { Traffic, type TrafficResult, type TrafficOptions } from "#test/e2e/traffic.ts";
import { eventually } from "#test/support/eventually.ts";

export type TrafficPath = "clusterIp" | "nodePort" | "balancer" | "ingress";

export const balancerAddress = "192.168.78.200";
export const failoverTimeoutMs = 120_000;

/** Together, the four clients send 200 requests a second. */
const client = { perSecond: 50, timeoutMs: 10_000 };

/** Downloads tools, so call it before `reexecInNetworkNamespace`. */
export async function ensureFailoverTools(): Promise<void> {
  await ensureTool("busybox");
  process.env.KUBUN_KUBECTL ??= await ensureTool("kubectl");
}

/** Starts the cluster, and exposes its web server through a load balancer address and an Ingress. */
export async function startApplication(cluster: ThreeMachines): Promise<void> {
  await cluster.start();
  const pool = { apiVersion: "kubun.dev/v1alpha1", kind: "AddressPool", metadata: { name: "lan" } };
  const stdin = JSON.stringify({ ...pool, spec: { addresses: [`${balancerAddress}/32`] } });
  await cluster.first.must(["apply", "-f", "-"], { stdin });
  await cluster.first.must(["expose", "deployment/web", "--name=balancer", "--type=LoadBalancer", "--port=8080"]);
  await cluster.first.must(["create", "ingress", "web", "--rule=/*=web:80"]);
  for (const host of [`${balancerAddress}:8080`, ...cluster.machines.map(({ address }) => address)])
    await eventually(host, async () => (await fetch(`http://${host}/`, { keepalive: false })).ok, failoverTimeoutMs);
}

/** After an outage, a node's endpoints return later than its pods. */
export async function untilAllPodsAnswer(cluster: ThreeMachines, { address }: SegmentMachine): Promise<void> {
  await using traffic = new Traffic({ ...client, address, port: 30080 });
  const haveAnswered = async () =>
    (await cluster.pods()).every(({ name }) => traffic.outcomes.some(({ pod }) => pod === name));
  await eventually("an answer from every pod", haveAnswered, failoverTimeoutMs);
}

/** Starts a client for each entrance, through the node `via`. Returns a function that stops the clients. */
export async function startClients({ first }: ThreeMachines, via: SegmentMachine) {
  const clusterIp = await first.must(["get", "service/web", "-o", "jsonpath={.spec.clusterIP}"]);
  const spawn = (address: string, port: number, wrap: SegmentMachine["inside"] = (command) => command) => {
    const options: TrafficOptions = { ...client, address, port };
    const command = [process.execPath, `${import.meta.dir}/traffic-client.ts`, JSON.stringify(options)];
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
    return Object.fromEntries(await Promise.all(entries)) as Record<TrafficPath, readonly TrafficResult[]>;
  };
}

export function countFailedRequests(outcomes: readonly TrafficResult[]): number {
  return outcomes.filter(({ error }) => error).length;
}
