/**
 * Measures the CPU time of a day's scrubbing on a real node, beside `sha256sum` on the same files. The passes run
 * without their pauses, which is the worst case for the probe that is timed meanwhile. Needs root.
 *
 *     bun bench/scrub.ts [--image-megabytes N] [--store-megabytes N] [-o json]
 */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { resourceReferences } from "#api/client/index.ts";
import { dataPaths } from "#app/config/data-directory/paths.ts";
import { callAdminSocket } from "#app/index.ts";
import { smallFilePeriodMs } from "#app/scrub/scrub.host.ts";
import { mapValues } from "#lib/base/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { busyboxImage, importBusybox } from "#test/e2e/images.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { processTreeOf, reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, stringFlag } from "./support/flags.ts";

const imageMegabytes = Number(stringFlag("--image-megabytes", "1000"));
const storeMegabytes = Number(stringFlag("--store-megabytes", "50"));
const imageFileBytes = 100_000;
const snapshots = 5;
const daySeconds = 86_400;
const phaseMs = 20_000;

await ensureTool("busybox");
await reexecInNetworkNamespace();
await using cluster = new Cluster();
await cluster.start();
const { dataDirectory, client } = cluster;
const node = { dataDirectory };
const agent = (...words: string[]) => mustRun([agentPath, ...words, "--data-dir", dataDirectory]);

async function fillNode(): Promise<void> {
  using scratch = temporaryDirectory("kubun-bench-scrub-");
  const root = join(scratch.path, "root");
  for (let index = 0; index < (imageMegabytes * 1e6) / imageFileBytes; index++)
    await Bun.write(join(root, `${index % 100}`, `${index}`), randomBytes(imageFileBytes));
  await mustRun(["tar", "-C", root, "-cf", `${root}.tar`, "."]);
  await agent("image", "import", `${root}.tar`, "--name", "kubun.local/large:1");

  for (let index = 0; index < storeMegabytes * 10; index++) {
    const metadata = { namespace: "default", name: `data-${index}` };
    await client.create(resourceReferences.configMaps, { metadata, data: { text: randomBytes(50_000).toHex() } });
  }
  for (let index = 0; index < snapshots; index++) await agent("snapshot", "save");
  await mustRun(["sync", "-f", dataDirectory]);
}

/** Includes the node's idle work, and child processes that have exited: fields 14 to 17 in proc(5). */
async function cpuSecondsOf(work: () => Promise<unknown>): Promise<number> {
  const readTicks = () =>
    processTreeOf(cluster.agent!.pid)
      .flatMap((pid) => readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ").slice(11, 15))
      .reduce((sum, ticks) => sum + Number(ticks), 0);
  const before = readTicks();
  await work();
  return (readTicks() - before) / 100;
}

const scrubFiles = () => callAdminSocket(node, "scrubFiles", { timeMsMax: 600_000 });

async function scrubEverything(): Promise<void> {
  await scrubFiles();
  await callAdminSocket(node, "scrubStore");
  await callAdminSocket(node, "verifyImages", { timeMsMax: undefined });
}

let probesMs: number[] = [];
using server = Bun.serve({
  port: 0,
  fetch() {
    probesMs.push(performance.now());
    return new Response();
  },
});

async function longestProbeIntervalMs(work: () => Promise<unknown>): Promise<number> {
  probesMs = [];
  for (const endMs = performance.now() + phaseMs; performance.now() < endMs;) await work();
  return Math.max(...probesMs.slice(1).map((ms, index) => ms - probesMs[index]!));
}

await importBusybox(cluster);
const readinessProbe = { httpGet: { port: server.port! }, periodSeconds: 1 };
await client.create(resourceReferences.pods, {
  metadata: { namespace: "default", name: "probed" },
  spec: {
    hostNetwork: true,
    containers: [{ name: "app", image: busyboxImage, command: ["sleep", "3600"], readinessProbe }],
  },
});
await eventually("a probe", async () => probesMs.length > 0);

// There are no snapshots yet, so these passes read only the small files.
const smallFileCpuSeconds = await cpuSecondsOf(async () => {
  for (let pass = 0; pass < (daySeconds * 1000) / smallFilePeriodMs; pass++) await scrubFiles();
});
await fillNode();
const idleMs = await longestProbeIntervalMs(() => Bun.sleep(phaseMs));
const largeFileCpuSeconds = await cpuSecondsOf(scrubEverything);
const busyMs = await longestProbeIntervalMs(scrubEverything);

const { member, backups, runtime } = dataPaths(dataDirectory);
const peer = Bun.spawnSync([
  "find",
  member,
  backups,
  `${runtime}/images`,
  "-type",
  "f",
  "-exec",
  "sha256sum",
  "{}",
  "+",
]);
const sha256sumCpuSeconds = Number(peer.resourceUsage.cpuTime.total) / 1e6;

const results = {
  smallFileCpuSeconds,
  largeFileCpuSeconds,
  sha256sumCpuSeconds,
  sha256sumRatio: largeFileCpuSeconds / sha256sumCpuSeconds,
  corePercent: (100 * (smallFileCpuSeconds + largeFileCpuSeconds)) / daySeconds,
  probeDelayMs: busyMs - idleMs,
};
const rounded = mapValues(results, (value) => Number(value.toFixed(3)));
console.log(isJsonOutput ? JSON.stringify(rounded) : rounded);
