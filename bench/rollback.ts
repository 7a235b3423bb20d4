/**
 * Rolls a service with two replicas and a health check back and forth under load. Measures the whole command, counts
 * the failed requests, and checks that an unchanged `up` restarts nothing. The application starts and stops within
 * milliseconds, so all of the time counts as kubun's. Needs root.
 *
 *     bun bench/rollback.ts [--rounds N] [-o json]
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { quantile } from "#lab/bench/statistics.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { writeBusyboxImages } from "#test/compose/images.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, stringFlag } from "./support/flags.ts";

await ensureTool("busybox");
await reexecInNetworkNamespace();
using directory = temporaryDirectory("kubun-bench-rollback-");
await using cluster = new Cluster();
await cluster.start();
const agent = (...words: string[]) =>
  mustRun([agentPath, ...words], { cwd: directory.path, env: { KUBECONFIG: cluster.kubeconfig } });
await agent("image", "load", await writeBusyboxImages(directory.path));

async function deploy(image: string): Promise<void> {
  const web = {
    image,
    environment: { VERSION: image },
    tmpfs: "/data",
    ports: ["8080:80"],
    deploy: { replicas: 2 },
    healthcheck: { test: "wget -q -O /dev/null 127.0.0.1" },
  };
  writeFileSync(join(directory.path, "compose.yaml"), JSON.stringify({ name: "shop", services: { web } }));
  await agent("compose", "up", "--wait");
}

const images = ["server:1", "stateful:1"];
const get = () =>
  fetch("http://127.0.0.1:8080/", { keepalive: false, signal: AbortSignal.timeout(1000) })
    .then(async (response) => (await response.text()).trim())
    .catch(String);
for (const image of images) await deploy(image);
await eventually("the second release answers", async () => (await get()) === images[1]);

const durationsMs: number[] = [];
const responses: string[] = [];
const rounds = Number(stringFlag("--rounds", "10"));
for (let round = 0; round < rounds; round++) {
  const startMs = performance.now();
  const rollback = agent("compose", "rollback", String(round + 1), "--yes").then(() =>
    durationsMs.push(performance.now() - startMs),
  );
  // The load continues until the old pods are gone.
  const done = rollback.then(() => eventually("the old pods are gone", async () => (await podNames()).length === 2));
  for (; Bun.peek.status(done) === "pending"; await Bun.sleep(5)) responses.push(await get());
  await done;
  if ((await get()) !== images[round % 2]) throw new Error("the rollback did not restore the previous release");
}

async function podNames(): Promise<readonly string[]> {
  return (await agent("get", "pods", "-n", "shop", "-o", "name")).trim().split("\n");
}

const pods = await podNames();
await deploy(images[(rounds + 1) % 2]!);
const results = {
  rollbackP50Ms: Math.round(quantile(durationsMs, 0.5)),
  rollbackMaxMs: Math.round(Math.max(...durationsMs)),
  requests: responses.length,
  failedRequests: responses.filter((each) => !images.includes(each)).length,
  podsReplacedByUnchangedUp: (await podNames()).filter((name) => !pods.includes(name)).length,
};
console.log(isJsonOutput ? JSON.stringify(results) : results);
