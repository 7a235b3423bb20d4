/**
 * Runs examples/autoscaled.yaml on the compiled binary. An application that is scaled to zero pods and nodes receives
 * 1,000 requests per second, and then goes idle again. Plots requests, pods and nodes over time, and counts failed
 * requests. Needs root and iproute2.
 *
 * ```
 * bun bench/autoscaling.ts [-o json] [--rate 1000] [--seconds 30]
 * ```
 */
import { createInformerSet, resourceReferences } from "#api/client/index.ts";
import { isConditionTrue } from "#api/index.ts";
import { sparkline } from "#features/monitoring/cli/top.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { buildAgentImage } from "#test/e2e/images.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { adminClientOf, reexecInNetworkNamespace, printResults } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";

await reexecInNetworkNamespace();
const rate = numberFlag("--rate", 1000);
const seconds = numberFlag("--seconds", 30);
const tickMs = 20;
/** Like browsers, clients wait for a response before sending the next request. */
const clientsMax = 200;

await using cluster = new Cluster([], { bind: "0.0.0.0" });
await cluster.start();
await buildAgentImage(cluster);
await eventually("NodePools are served", () => cluster.must(["apply", "-f", "examples/autoscaled.yaml"]));
const informers = createInformerSet({
  client: await adminClientOf(cluster),
  world: createSystemWorld({ level: "error" }),
});
const pods = informers.informer(resourceReferences.pods);
const nodes = informers.informer(resourceReferences.nodes);
const pools = () => cluster.must(["get", "nodepool/local", "-o", "jsonpath={.status.machines[*].name}"]);
const readyPods = (): number =>
  [...pods.list()].filter(({ status }) => isConditionTrue(status?.conditions, "Ready")).length;
const isIdle = () =>
  eventually("no pods and no nodes", async () => [...pods.list()].length === 0 && (await pools()) === "", 300_000, 500);
await informers.synced();
await eventually("the proxy listens", () => fetch("http://127.0.0.1/"));
await isIdle();

const counts = { answered: 0, failed: 0, running: 0 };
const timeline: { readonly answered: number; readonly pods: number; readonly nodes: number }[] = [];
const startMs = performance.now();
/** Seconds elapsed, by number of ready pods. */
const readyAfter = new Map<number, number>();
pods.subscribe(() => readyAfter.has(readyPods()) || readyAfter.set(readyPods(), (performance.now() - startMs) / 1000));
const sampling = setInterval(() => {
  timeline.push({ answered: counts.answered, pods: readyPods(), nodes: [...nodes.list()].length - 1 });
}, 1000);

for (let tick = 1; tick * tickMs <= seconds * 1000; tick++) {
  for (let count = 0; count < (rate * tickMs) / 1000 && counts.running < clientsMax; count++) void request();
  await Bun.sleep(startMs + tick * tickMs - performance.now());
}
await eventually("all answers", async () => counts.running === 0, 180_000);
const quietMs = performance.now();
await isIdle();
clearInterval(sampling);
informers.stop();

const rows = {
  "requests/s": timeline.map(({ answered }, at) => answered - (timeline[at - 1]?.answered ?? 0)),
  pods: timeline.map((each) => each.pods),
  nodes: timeline.map((each) => each.nodes),
};
for (const [name, values] of isJsonOutput ? [] : Object.entries(rows)) {
  console.log(`${name.padEnd(11)}${sparkline(values)}  up to ${Math.max(...values)}`);
}
printResults({
  requestsAnswered: counts.answered,
  requestsFailed: counts.failed,
  firstPodOnNewNodeSeconds: readyAfter.get(1) ?? Number.NaN,
  secondPodAfterFirstSeconds: (readyAfter.get(2) ?? Number.NaN) - (readyAfter.get(1) ?? 0),
  podsMax: Math.max(...rows.pods),
  nodesMax: Math.max(...rows.nodes),
  idleAgainAfterSeconds: (performance.now() - quietMs) / 1000,
});
process.exitCode = counts.failed === 0 ? 0 : 1;

async function request(): Promise<void> {
  counts.running++;
  const isAnswered = await fetch("http://127.0.0.1/", { headers: { host: "busy.example.com" } }).then(
    async (response) => (await response.text()) !== "" && response.ok,
    () => false,
  );
  counts[isAnswered ? "answered" : "failed"]++;
  counts.running--;
}
