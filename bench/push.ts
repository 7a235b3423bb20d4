/**
 * Uploads a large image whose small top layer changes each round. Compares `docker push` to kubun, `docker push` to
 * docker-registry, and a remote `agent image load`. Times exclude `docker build` and `docker save`. Needs root.
 *
 * ```
 * bun bench/push.ts [--megabytes 1000] [--rounds 5] [-o json]
 * ```
 */
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { quantile } from "#lab/bench/statistics.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureInstalled, ensureTool } from "#scripts/tools.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { startRegistry } from "#test/support/docker-registry.ts";
import { startDocker } from "#test/support/docker.ts";
import { reexecInNetworkNamespace, printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";

const megabytes = numberFlag("--megabytes", 1_000);
const rounds = numberFlag("--rounds", 5);
const baseLayers = 5;
const hosts = { kubun: "127.0.0.1:6443", registry: "127.0.0.1:5000" };

await Promise.all([ensureTool("registry"), ensureInstalled("dockerd", "docker.io")]);
await reexecInNetworkNamespace();
using directory = temporaryDirectory("kubun-bench-push-");
await using daemon = await startDocker();
await using _registry = await startRegistry({ port: 5000, directory: join(directory.path, "registry") });
await using cluster = new Cluster();
await cluster.start();

const laptop = join(directory.path, "laptop.yaml");
// An identical kubeconfig would make the CLI use the local node directly.
writeFileSync(laptop, `${readFileSync(cluster.kubeconfig, "utf8")}\n# of a laptop\n`);
const env = { DOCKER_HOST: daemon.host, DOCKER_CONFIG: join(directory.path, "docker"), KUBECONFIG: laptop };
await mustRun([agentPath, "image", "login", "--certs-dir", join(directory.path, "certs")], { env });
await build(
  "base",
  "scratch",
  Array.from({ length: baseLayers }, () => megabytes / baseLayers),
);

// Round 0 sends all layers.
const times = { kubun: [] as number[], registry: [] as number[], load: [] as number[] };
for (let round = 0; round <= rounds; round++) {
  console.error(`round ${round}`);
  await build("shop", "base", [1]);
  for (const name of round % 2 === 0 ? (["kubun", "registry"] as const) : (["registry", "kubun"] as const)) {
    await mustRun(["docker", "tag", "shop", `${hosts[name]}/shop`], { env });
    times[name].push(await msOf(["docker", "push", `${hosts[name]}/shop`]));
  }
  // The cluster has already unpacked the pushed layer, so build a new one for the load.
  await build("shop", "base", [1]);
  const archive = join(directory.path, "shop.tar");
  await mustRun(["docker", "save", "--output", archive, "shop:latest"], { env });
  times.load.push(await msOf([agentPath, "image", "load", archive]));
}

const resultsOf = (name: string, [first, ...later]: readonly number[]) => ({
  [`${name}FirstMs`]: first!,
  [`${name}P50Ms`]: quantile(later, 0.5),
  [`${name}MaxMs`]: Math.max(...later),
});
printResults({
  ...resultsOf("kubunPush", times.kubun),
  ...resultsOf("registryPush", times.registry),
  ...resultsOf("load", times.load),
});

/** Adds one layer of random bytes for each size. */
async function build(name: string, base: string, layersMegabytes: readonly number[]): Promise<void> {
  const context = join(directory.path, "context");
  mkdirSync(context);
  const lines = layersMegabytes.map((size, index) => {
    writeFileSync(join(context, `${name}-${index}`), randomBytes(Math.round(size * 1e6)));
    return `COPY ${name}-${index} /`;
  });
  writeFileSync(join(context, "Dockerfile"), [`FROM ${base}`, ...lines].join("\n"));
  await mustRun(["docker", "build", "--tag", name, context], { env });
  rmSync(context, { recursive: true });
}

async function msOf(command: readonly string[]): Promise<number> {
  // Flush the build's writes first, or the command's fsync calls would wait for them.
  await mustRun(["sync", "--file-system", directory.path]);
  const started = performance.now();
  await mustRun(command, { env });
  return performance.now() - started;
}
