/**
 * Pulls and unpacks an image of Debian's PostgreSQL, Redis, nginx and PHP from a local registry, alternately with a new
 * node and a new containerd. Needs root.
 *
 *     bun bench/pull.ts [--rounds 3] [-o json]
 */
import { join } from "node:path";
import { quantile } from "#lab/bench/statistics.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { busyboxImage, busyboxTar } from "#test/e2e/images.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { Containerd } from "#test/support/containerd.ts";
import { startRegistry } from "#test/support/docker-registry.ts";
import { removeTestDirectories } from "#test/support/test-directory.ts";
import { reexecInNetworkNamespace, printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";
import { timeMs } from "./support/timing.ts";

const tools = ["applications", "containerd", "registry", "busybox"] as const;
const [nginx = "", containerdBinary = ""] = await Promise.all(tools.map(ensureTool));
await reexecInNetworkNamespace();

const port = 5000;
const image = `127.0.0.1:${port}/applications:1`;
using directory = temporaryDirectory("kubun-bench-pull-");
await using registry = await startRegistry({ port, directory: join(directory.path, "registry") });
const layer = join(directory.path, "layer.tar");
await mustRun(["tar", "-C", join(nginx, "../../.."), "-cf", layer, "."]);
await registry.push("applications", "1", await Bun.file(layer).bytes());

const pulls = {
  async kubun() {
    await using cluster = new Cluster();
    await cluster.start();
    return await timePull(() => mustRun([agentPath, "image", "pull", image, "--data-dir", cluster.dataDirectory]));
  },
  async containerd() {
    await using containerd = await Containerd.start(containerdBinary, busyboxImage, await busyboxTar());
    return await timePull(() => containerd.ctr("images", "pull", "--plain-http", image));
  },
};
const timesMs = { kubun: [] as number[], containerd: [] as number[] };
for (let round = 1; round <= numberFlag("--rounds", 3); round++) {
  console.error(`round ${round}`);
  for (const name of ["kubun", "containerd"] as const) timesMs[name].push(await pulls[name]());
}
const results = Object.entries(timesMs).flatMap(([name, times]) => [
  [`${name}P50Ms`, quantile(times, 0.5)] as const,
  [`${name}MinMs`, Math.min(...times)] as const,
  [`${name}MaxMs`, Math.max(...times)] as const,
]);
removeTestDirectories();
printResults({ unpackedMegabytes: Bun.file(layer).size / 1e6, ...Object.fromEntries(results) });

/** Flushes earlier writes first, or the pull's own syncs would wait for them. */
async function timePull(pull: () => Promise<unknown>): Promise<number> {
  await mustRun(["sync"]);
  return timeMs(pull);
}
