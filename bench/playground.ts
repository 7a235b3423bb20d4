/**
 * Benchmarks the playground in Chromium without a GPU: bundle size, startup time, and frame rate during a rollout of
 * 200 pods. With `--minutes`, also tracks the memory of an active tab.
 *
 * ```
 * bun bench/playground.ts [--minutes 60] [--starts 7] [-o json]
 * ```
 */
import { readFileSync } from "node:fs";
import { quantile } from "#lab/bench/statistics.ts";
import { buildPlayground, compressedScriptBytes } from "#scripts/playground/site.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { serveStaticFiles, PlaygroundTab } from "#test/playground/tab.ts";
import { launchBrowser } from "#test/support/browser.ts";
import { printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";

const minutes = numberFlag("--minutes", 0);
const starts = numberFlag("--starts", 7);

await mustRun([process.execPath, "scripts/build-descriptions.ts"]);
const site = await buildPlayground();
await using server = serveStaticFiles(site);
await using browser = await launchBrowser(await ensureTool("chromium"), ["--js-flags=--expose-gc"]);

printResults({
  scriptKilobytes: compressedScriptBytes(site) / 1000,
  ...(starts > 0 && {
    startP50Ms: await measureStart("#why"),
    startWithThreeMastersP50Ms: await measureStart("#leader"),
    ...(await measureFrames()),
  }),
  ...(minutes > 0 && (await measureMemory())),
});

/** Measures the time from navigation until three nodes show as ready, in a tab with an empty cache. */
async function measureStart(fragment: string): Promise<number> {
  const times: number[] = [];
  while (times.length < starts) {
    await using page = await browser.newPage();
    await page.goto(server.url + fragment, { waitUntil: "commit" });
    const readyMs = await page.evaluate<number>(`(async () => {
      while (document.querySelectorAll('[data-state="ready"]').length < 3) await new Promise(requestAnimationFrame);
      return performance.now();
    })()`);
    times.push(readyMs);
  }
  return quantile(times, 0.5);
}

async function measureFrames() {
  await using tab = await PlaygroundTab.open(browser, `${server.url}#real-cluster`);
  await tab.type("kubectl scale deployment shop --replicas 200; kubectl rollout status deployment shop");
  const atRest = await frameGaps(tab);
  await tab.page
    .getByLabel(tab.t.command)
    .fill(
      "while true; do kubectl rollout restart deployment shop; kubectl rollout status deployment shop > /dev/null; done",
    );
  await tab.page.keyboard.press("Enter");
  const busy = await frameGaps(tab);
  return {
    framesPerSecond: rateOf(atRest),
    framesPerSecondInRollOut: rateOf(busy),
    longestFrameInRollOutMs: Math.max(...busy),
  };
}

/** Returns the intervals between frames over ten seconds. */
function frameGaps({ page }: PlaygroundTab): Promise<number[]> {
  return page.evaluate(`(async () => {
    const times = [await new Promise(requestAnimationFrame)];
    while (times.at(-1) - times[0] < 10_000) times.push(await new Promise(requestAnimationFrame));
    return times.slice(1).map((time, index) => time - times[index]);
  })()`);
}

/**
 * Tracks memory while a pod sends ten requests per second. Every minute, replaces all pods and toggles a node's power.
 */
async function measureMemory() {
  await using tab = await PlaygroundTab.open(browser, `${server.url}#autoscaling`);
  await tab.type("kubectl apply -f autoscaler.yaml; kubectl scale deployment load --replicas 1");
  const megabytes: number[] = [];
  const startMs = performance.now();
  for (let minute = 1; minute <= minutes; minute++) {
    await tab.type("kubectl rollout restart deployment web load; kubectl describe pods");
    await tab.pressPower("node-3");
    await Bun.sleep(startMs + minute * 60_000 - performance.now());
    megabytes.push(await megabytesOf(tab));
    console.error(`minute ${minute}: ${Math.round(megabytes.at(-1)!)} MB`);
  }
  const sixth = Math.ceil(minutes / 6);
  const early = quantile(megabytes.slice(sixth, 2 * sixth), 0.5);
  const late = quantile(megabytes.slice(-sixth), 0.5);
  return { minutes, earlyMegabytes: early, lateMegabytes: late, growthPercent: (100 * (late - early)) / early };
}

/** Returns the private memory of the process that runs the page and its worker, after a garbage collection. */
async function megabytesOf({ page }: PlaygroundTab): Promise<number> {
  const collect = "gc({ flavor: 'last-resort' })";
  await Promise.all([page.evaluate(collect), ...page.workers().map((worker) => worker.evaluate(collect))]);
  const session = await browser.newBrowserCDPSession();
  const { processInfo } = await session.send("SystemInfo.getProcessInfo");
  await session.detach();
  const statuses = processInfo
    .filter(({ type }) => type === "renderer")
    .map(({ id }) => readFileSync(`/proc/${id}/status`, "utf8"));
  return Math.max(...statuses.map((status) => Number(/^RssAnon:\s*(\d+)/m.exec(status)![1]))) / 1024;
}

function rateOf(gapsMs: readonly number[]): number {
  return (1000 * gapsMs.length) / gapsMs.reduce((sum, each) => sum + each);
}
