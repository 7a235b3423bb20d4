/**
 * Rolls a service with two replicas and a health check back and forth under load. Measures the whole command, counts
 * the failed requests, and checks that an unchanged `up` restarts nothing. The application starts and stops within
 * milliseconds, so all of the time counts as kubun's. 6773f193d, whose client carries out the rollback itself, is the
 * baseline. Needs root.
 *
 *     bun bench/rollback.ts [--rounds N] [-o json]
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { quantile, round } from "#lab/bench/statistics.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { ensureOldBinaries, oldBinaryPath, releasedCommits } from "#scripts/released-commits.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { writeBusyboxImages } from "#test/compose/images.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";

const baseline = releasedCommits.find(({ commit }) => commit.startsWith("6773f193d"))!;
const rounds = numberFlag("--rounds", 10);
const images = ["server:1", "stateful:1"];

await Promise.all([ensureTool("busybox"), ensureOldBinaries([baseline])]);
await reexecInNetworkNamespace();
using directory = temporaryDirectory("kubun-bench-rollback-");
const archive = await writeBusyboxImages(directory.path);

const get = () =>
  fetch("http://127.0.0.1:8080/", { keepalive: false, signal: AbortSignal.timeout(1000) })
    .then(async (response) => (await response.text()).trim())
    .catch(String);

async function measure(binary: string) {
  await using cluster = new Cluster([], { binary, cliBinary: binary });
  await cluster.start();
  const agent = (...words: string[]) =>
    mustRun([binary, ...words], { cwd: directory.path, env: { KUBECONFIG: cluster.kubeconfig } });
  const podNames = async () => (await agent("get", "pods", "-n", "shop", "-o", "name")).trim().split("\n");
  await agent("image", "load", archive);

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

  for (const image of images) await deploy(image);
  await eventually("the second release answers", async () => (await get()) === images[1]);

  const durationsMs: number[] = [];
  const responses: string[] = [];
  for (let turn = 0; turn < rounds; turn++) {
    const startMs = performance.now();
    const rollback = agent("compose", "rollback", String(turn + 1), "--yes").then(() =>
      durationsMs.push(performance.now() - startMs),
    );
    // The load continues until the old pods are gone.
    const done = rollback.then(() => eventually("the old pods are gone", async () => (await podNames()).length === 2));
    for (; Bun.peek.status(done) === "pending"; await Bun.sleep(5)) responses.push(await get());
    await done;
    if ((await get()) !== images[turn % 2]) throw new Error("the rollback did not restore the previous release");
  }

  const pods = await podNames();
  await deploy(images[(rounds + 1) % 2]!);
  return {
    rollbackP50Ms: Math.round(quantile(durationsMs, 0.5)),
    rollbackMaxMs: Math.round(Math.max(...durationsMs)),
    requests: responses.length,
    failedRequests: responses.filter((each) => !images.includes(each)).length,
    podsReplacedByUnchangedUp: (await podNames()).filter((name) => !pods.includes(name)).length,
  };
}

const { rollbackP50Ms: baselineP50Ms } = await measure(oldBinaryPath(baseline));
const current = await measure(agentPath);
const results = { ...current, baselineP50Ms, lead: round(baselineP50Ms / current.rollbackP50Ms, 2) };
console.log(isJsonOutput ? JSON.stringify(results) : results);
