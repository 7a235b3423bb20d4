/**
 * Counts the false positives of fast failover. No node dies, but the links between three nodes lose and delay packets
 * while all CPUs are busy. Compares dist/agent with a build without outlier detection. Needs root.
 *
 *     bun scripts/stress/lossy-links.ts [--minutes 15] [--only now|earlier] [-o json]
 */
import { availableParallelism } from "node:os";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { bridge, bridgeVethName } from "#lab/chaos/segment.ts";
import { openNeighborDevice } from "#node/announcer/io.ts";
import { neighborProbeFor } from "#node/announcer/packets.ts";
import { ThreeMachines } from "#test/e2e/three-machines.ts";
import { nowMs } from "#test/e2e/traffic.ts";
import { impairPort } from "#test/hosts/impaired-link.ts";
import { ensureBinaryOfCommit } from "#scripts/other-versions.ts";
import { agentPath } from "#test/support/cluster.ts";
import {
  balancerAddress,
  countFailedRequests,
  ensureFailoverTools,
  startApplication,
  startClients,
} from "../../bench/failover/setup.ts";
import { reexecInNetworkNamespace } from "../../bench/support/agent.ts";
import { isJsonOutput, numberFlag, selectedNames } from "../../bench/support/flags.ts";

const commitWithoutOutlierDetection = "3dbbe6f3dd2145c9b7ad430011221e053aee417d";
const binaries = { now: agentPath, earlier: await ensureBinaryOfCommit(commitWithoutOutlierDetection) };
const builds = selectedNames(["now", "earlier"]).map((name) => [name, binaries[name]] as const);
await ensureFailoverTools();
await reexecInNetworkNamespace();

const minutes = numberFlag("--minutes", 15);
/** Each packet between two nodes passes two impaired ports: 100 ms of delay and 1.5% loss in each direction. */
const impairment = { roundTripMs: 100, loss: 0.0075 };
const probeIntervalMs = 500;

const rows = [];
for (const [build, binary] of builds) {
  console.error(`${build}: ${minutes} minutes`);
  await using cluster = new ThreeMachines(["--log-level", "info"], binary);
  await startApplication(cluster);
  await cluster.spread();
  rows.push({ build, ...(await measure(cluster)) });
}
const [now, earlier] = rows;
const additionalFailures = now && earlier && now.failedRequests - earlier.failedRequests;
if (isJsonOutput) console.log(JSON.stringify({ rows, additionalFailures }));
else console.table(rows);

async function measure(cluster: ThreeMachines) {
  using stack = new DisposableStack();
  for (const { number } of cluster.machines) stack.use(await impairPort(bridge, bridgeVethName(number), impairment));
  for (let core = 0; core < availableParallelism(); core++) {
    const burner = Bun.spawn(["timeout", `${minutes + 1}m`, "sh", "-c", "while :; do :; done"]);
    stack.defer(() => burner.kill());
  }
  const stop = await startClients(cluster, cluster.machines[0]!);
  // This process relays all packets, so the links are down while it stalls.
  const stalls = monitorEventLoopDelay();
  stalls.enable();
  stack.defer(() => stalls.disable());
  const holderCounts = await probeBalancerAddress();
  const longestStallMs = Math.round(stalls.max / 1e6);
  const outcomes = await stop();
  for (const [entrance, own] of Object.entries(outcomes))
    console.error(`  ${entrance}: ${countFailedRequests(own)} of ${own.length} requests failed`);
  const requests = Object.values(outcomes).flat();
  return {
    requests: requests.length,
    failedRequests: countFailedRequests(requests),
    timeouts: requests.filter(({ error }) => error === "timeout").length,
    ejections: cluster.nodes.flatMap(({ output }) => output.match(/no Service traffic.* nodes="?m/g) ?? []).length,
    answeredProbes: holderCounts.filter((count) => count > 0).length,
    addressConflicts: holderCounts.filter((count) => count > 1).length,
    longestStallMs,
  };
}

/** Sends ARP probes for the length of the run, and returns how many nodes answered each probe. */
async function probeBalancerAddress(): Promise<readonly number[]> {
  using stack = new DisposableStack();
  const device = stack.adopt(openNeighborDevice(bridge, "IPv4"), (each) => each.close());
  const counts = [];
  for (const endMs = nowMs() + minutes * 60_000; nowMs() < endMs;) {
    device.send(neighborProbeFor(balancerAddress, device.hardwareAddress));
    await Bun.sleep(probeIntervalMs);
    const claims = device.receive().filter(({ sender }) => sender.address === balancerAddress);
    counts.push(new Set(claims.map(({ sender }) => sender.hardwareAddress.toHex())).size);
  }
  return counts;
}
