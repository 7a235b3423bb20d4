/**
 * Benchmarks the dashboard under heavy pod churn: time to the first rows, frame times while scrolling, and page memory.
 * The server, the simulated nodes, `agent dashboard` and Chromium (without a GPU) all run on this machine. Needs root.
 *
 * ```
 * bun bench/dashboard.ts [--pods 10000] [--replacements 10] [--minutes 1] [-o json]
 * ```
 *
 * `--replacements` is the number of pods deleted and recreated per second. Each replacement causes four changes.
 */
import { loadavg } from "node:os";
import { ensureTool } from "#scripts/tools.ts";
import { resourceReferences } from "#api/client/index.ts";
import { startHollowNodes } from "#lab/hollow/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { startDashboardCommand, openBrowserPage } from "#test/e2e/dashboard/sample.ts";
import { launchBrowser, type Page } from "#test/support/browser.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { adminClientOf, reexecInNetworkNamespace, printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";
import { timeConcurrently } from "./support/timing.ts";

const chromium = await ensureTool("chromium");
await reexecInNetworkNamespace();

const podCount = numberFlag("--pods", 10_000);
const replacements = numberFlag("--replacements", 10);
const minutes = numberFlag("--minutes", 1);
const nodeCount = Math.ceil(podCount / 100);
const { pods, serviceAccounts } = resourceReferences;

await using cluster = new Cluster([
  "--runtime",
  "simulated",
  "--disable",
  "kubelet,proxy,dns,scheduler,controllers,ingress",
]);
await cluster.start();
const client = await adminClientOf(cluster);
await client.create(serviceAccounts, { metadata: { name: "bench", namespace: "default" } });
const hollow = await startHollowNodes({
  world: createSystemWorld({ level: "error" }),
  client,
  heartbeats: client,
  heartbeatMs: 30_000,
  nodes: Array.from({ length: nodeCount }, (_, at) => ({
    name: `node-${at}`,
    resources: { cpu: "64", memory: "256Gi", pods: "200" },
  })),
});
const nameOf = (number: number) => `app-${number % 500}-${number.toString(36)}`;
const createPod = (number: number) =>
  client.create(pods, {
    metadata: { name: nameOf(number), namespace: "default", labels: { app: `app-${number % 500}` } },
    spec: {
      nodeName: `node-${number % nodeCount}`,
      serviceAccountName: "bench",
      containers: [
        { name: "main", image: "example.com/app:1", resources: { requests: { cpu: "100m", memory: "64Mi" } } },
      ],
    },
  });
await timeConcurrently(podCount, 32, createPod);
await eventually("all pods run", async () => hollow.stats.started >= podCount, 600_000, 500);

let oldest = 0;
const replace = (number: number) =>
  Promise.all([client.delete(pods, { name: nameOf(number), namespace: "default" }), createPod(number + podCount)]);
const churn = setInterval(() => void replace(oldest++).catch(console.error), 1000 / replacements);

await using browser = await launchBrowser(chromium);
await using command = await startDashboardCommand(cluster.kubeconfig);
const { page } = await openBrowserPage(browser, command.link.replace("/ui/", "/ui/members"));
await page.getByRole("heading", { name: "Raft members" }).waitFor();
const devTools = await page.context().newCDPSession(page);
await devTools.send("Network.enable");
await devTools.send("Network.setCacheDisabled", { cacheDisabled: true });

const overviewMs = await timeUntil(page, "", "h1", ".notice.good, .problems");
const listMs = await timeUntil(page, "objects/pods", ".row-link", "[role=table][aria-busy=false]");
const frames = await scroll(page);
console.error({ overviewMs, listMs, frames });
const heapMegabytes = [await heap()];
for (let minute = 0; minute < minutes; minute++) {
  await Bun.sleep(60_000);
  heapMegabytes.push(await heap());
  console.error(`minute ${minute + 1}: heap ${heapMegabytes.at(-1)!.toFixed(1)} MB`);
}
clearInterval(churn);
await hollow.stop();

printResults({
  overviewFirstPaintMs: overviewMs[0],
  overviewCompleteMs: overviewMs[1],
  firstRowsMs: listMs[0],
  allRowsMs: listMs[1],
  ...frames,
  heapFirstMegabytes: heapMegabytes[0]!,
  heapLastMegabytes: heapMegabytes.at(-1)!,
  heapMaxMegabytes: Math.max(...heapMegabytes),
  replacedPods: oldest,
  loadAverage: loadavg()[1]!,
});

/** Loads a page without a cache. Returns the milliseconds from the start of the navigation until each selector matches. */
async function timeUntil(tab: Page, path: string, first: string, last: string): Promise<readonly [number, number]> {
  await tab.goto(`${command.origin}/ui/${path}`, { waitUntil: "commit" });
  const until = (selector: string) => `new Promise((resolve) => {
    const look = () => (document.querySelector(${JSON.stringify(selector)}) ? resolve(performance.now()) : requestAnimationFrame(look));
    look();
  })`;
  return tab.evaluate(`Promise.all([${until(first)}, ${until(last)}])`);
}

/** Scrolls one row per frame for 600 frames. Work per frame is CPU time, which other load affects less. */
async function scroll(tab: Page): Promise<Record<string, number>> {
  await devTools.send("Performance.enable", { timeDomain: "threadTicks" });
  const workMs = async () =>
    (await devTools.send("Performance.getMetrics")).metrics.find(({ name }) => name === "TaskDuration")!.value * 1000;
  const beforeMs = await workMs();
  const eachMs = await tab.evaluate<number[]>(`(async () => {
    const table = document.querySelector(".table");
    const times = [];
    for (let frame = 0; frame <= 600; frame++) {
      times.push(await new Promise(requestAnimationFrame));
      table.scrollTop += 40;
    }
    return times.slice(1).map((time, at) => time - times[at]).sort((a, b) => a - b);
  })()`);
  return {
    frameMedianMs: eachMs[300]!,
    frameP95Ms: eachMs[570]!,
    frameMaxMs: eachMs[599]!,
    frameWorkMs: ((await workMs()) - beforeMs) / 600,
  };
}

async function heap(): Promise<number> {
  await devTools.send("HeapProfiler.collectGarbage");
  return (await devTools.send("Runtime.getHeapUsage")).usedSize / 2 ** 20;
}
