/**
 * Searches archived logs with the whole command, beside `zstdcat | grep` on the same files. Then measures whether
 * searches delay probes and pod starts. Needs root and zstd.
 *
 *     bun bench/log-search.ts [--megabytes N] [--rounds N] [-o json]
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { dataPaths } from "#app/config/data-directory/paths.ts";
import { logTimeOf } from "#features/monitoring/api/index.ts";
import { LogArchive } from "#features/monitoring/node/logs/archive.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { createSystemWorld, temporaryDirectory } from "#lib/base/io.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { writeBusyboxImages } from "#test/compose/images.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, stringFlag } from "./support/flags.ts";

const runBytes = 10e6;
const runs = Math.ceil((Number(stringFlag("--megabytes", "1000")) * 1e6) / runBytes);
const rounds = Number(stringFlag("--rounds", "9"));

await ensureTool("busybox");
await reexecInNetworkNamespace();
using scratch = temporaryDirectory("kubun-bench-log-search-");
await using cluster = new Cluster();
await cluster.start();
const agent = (...words: string[]) => mustRun([agentPath, ...words], { env: { KUBECONFIG: cluster.kubeconfig } });
await agent("image", "load", await writeBusyboxImages(scratch.path));
const directory = dataPaths(cluster.dataDirectory).logArchive;

/** Each run has one matching line. The kubelet opens the archive only at the first search. */
async function fillArchive(): Promise<void> {
  const uid = (await agent("get", "namespace", "default", "-o", "jsonpath={.metadata.uid}")).trim();
  const archive = new LogArchive(createSystemWorld({ level: "warn" }), {
    directory,
    retentionMs: 86_400_000,
    bytesMax: 2 ** 30,
    hasSpaceFor: () => true,
  });
  const path = join(scratch.path, "0.log");
  const random = (max: number) => Math.floor(Math.random() * max);
  for (let index = 0, ms = Date.now() - 86_400_000; index < runs; index++) {
    const startTime = logTimeOf(ms);
    let text = `${startTime} stderr F panic: timeout after 30s\n`;
    while (text.length < runBytes)
      text += `${logTimeOf(++ms)} stdout F 10.42.0.${random(256)} "GET /api/orders/${random(1e6)} HTTP/1.1" 200 ${random(9000)} "Mozilla/5.0" ${random(90)}ms\n`;
    writeFileSync(path, text);
    const run = {
      id: `${index}`,
      object: "Deployment/web",
      pod: `web-${index}`,
      container: "web",
      restartCount: 0,
      startTime,
    };
    await archive.add(uid, { run, paths: [path] });
  }
}

const search = (pattern: string) => agent("logs", "deploy/web", "--history", "--grep", pattern);
const grep = (pattern: string) => mustRun(["sh", "-c", 'zstdcat "$0"/*/*.zst | grep -E "$1"', directory, pattern]);

async function medianMs(find: typeof search, pattern: string): Promise<number> {
  const durationsMs: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const startMs = performance.now();
    const found = (await find(pattern)).trim().split("\n").length;
    durationsMs.push(performance.now() - startMs);
    if (found !== runs) throw new Error(`found ${found} of ${runs} lines`);
  }
  return Math.round(quantile(durationsMs, 0.5));
}

/** When each path was requested, by a probe or by a container that has started. */
const requestsMs = new Map<string, number[]>();
using server = Bun.serve({
  port: 0,
  fetch({ url }) {
    requestsMs.getOrInsert(new URL(url).pathname, []).push(performance.now());
    return new Response();
  },
});

async function startPod(name: string, more: object = {}): Promise<number> {
  const command = ["sh", "-c", `wget -q -O /dev/null 127.0.0.1:${server.port}/${name}; exec sleep 3600`];
  const spec = { hostNetwork: true, containers: [{ name, image: "server:1", command, ...more }] };
  const file = join(scratch.path, "pod.json");
  writeFileSync(file, JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec }));
  const startMs = performance.now();
  await agent("apply", "-f", file);
  await eventually(`${name} runs`, async () => requestsMs.has(`/${name}`));
  return requestsMs.get(`/${name}`)![0]! - startMs;
}

async function measureKubelet(phase: string) {
  requestsMs.delete("/probe");
  const startsMs: number[] = [];
  for (let round = 0; round < rounds; round++) {
    startsMs.push(await startPod(`${phase}-${round}`));
    await Bun.sleep(1000);
  }
  const probesMs = requestsMs.get("/probe")!;
  const probeIntervalMs = Math.max(...probesMs.slice(1).map((ms, index) => ms - probesMs[index]!));
  return { podStartMs: Math.round(quantile(startsMs, 0.5)), probeIntervalMs };
}

await fillArchive();
const patterns = { word: "timeout", regex: "(panic|fatal): .* [0-9]+s" };
const wordMs = await medianMs(search, patterns.word);
const wordGrepMs = await medianMs(grep, patterns.word);
const regexMs = await medianMs(search, patterns.regex);
const regexGrepMs = await medianMs(grep, patterns.regex);

await startPod("probed", { readinessProbe: { httpGet: { path: "/probe", port: server.port }, periodSeconds: 1 } });
const idle = await measureKubelet("idle");
const measuring = measureKubelet("busy");
while (Bun.peek.status(measuring) === "pending") await search(patterns.regex);
const busy = await measuring;

const results = {
  megabytes: (runs * runBytes) / 1e6,
  wordMs,
  wordGrepMs,
  wordRatio: Number((wordMs / wordGrepMs).toFixed(2)),
  regexMs,
  regexGrepMs,
  regexRatio: Number((regexMs / regexGrepMs).toFixed(2)),
  idlePodStartMs: idle.podStartMs,
  busyPodStartMs: busy.podStartMs,
  podStartDelayMs: busy.podStartMs - idle.podStartMs,
  probeDelayMs: Math.round(busy.probeIntervalMs - idle.probeIntervalMs),
};
console.log(isJsonOutput ? JSON.stringify(results) : results);
