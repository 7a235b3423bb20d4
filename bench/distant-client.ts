/**
 * Times `compose up -d` with a round trip of 100 ms between the client and the server, for dist/agent and for 6773f193d,
 * whose client carries out the deployment itself. Each binary is the client and the server of its own cluster. Needs root.
 *
 *     bun bench/distant-client.ts [--services N] [-o json]
 */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { resourceReferences } from "#api/client/index.ts";
import { round } from "#lab/bench/statistics.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { ensureOldBinaries, oldBinaryPath, releasedCommits } from "#scripts/released-commits.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { writeBusyboxImages } from "#test/compose/images.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";

const oneWayMs = 50;
const apiPort = 6443;
const namespace = "shop";
const serviceCount = numberFlag("--services", 20);
const baseline = releasedCommits.find(({ commit }) => commit.startsWith("6773f193d"))!;

await Promise.all([ensureTool("busybox"), ensureOldBinaries([baseline])]);
await reexecInNetworkNamespace();
using directory = temporaryDirectory("kubun-bench-distant-client-");
const archive = await writeBusyboxImages(directory.path);

/** Timers of equal length fire in order. */
function forward(from: Socket, to: Socket): void {
  from.on("data", (chunk) => setTimeout(() => to.write(chunk), oneWayMs));
  from.on("close", () => setTimeout(() => to.end(), oneWayMs));
  from.on("error", () => from.destroy());
}

const relay = createServer({ noDelay: true }, (client) => {
  const server = connect({ host: "127.0.0.1", port: apiPort, noDelay: true });
  forward(client, server);
  forward(server, client);
});
await once(relay.listen(0, "127.0.0.1"), "listening");

async function measure(binary: string) {
  await using cluster = new Cluster([], { binary, cliBinary: binary });
  await cluster.start();
  await mustRun([binary, "image", "load", archive], { env: { KUBECONFIG: cluster.kubeconfig } });
  const direct = readFileSync(cluster.kubeconfig, "utf8");
  const distant = direct.replace(`127.0.0.1:${apiPort}`, `127.0.0.1:${(relay.address() as AddressInfo).port}`);
  if (distant === direct) throw new Error(`the kubeconfig does not name 127.0.0.1:${apiPort}`);
  const env = { KUBECONFIG: join(directory.path, "kubeconfig") };
  writeFileSync(env.KUBECONFIG, distant, { mode: 0o600 });

  /** Returns the UIDs of the pods, once neither an old pod nor a running release can slow down the next command. */
  const settle = () =>
    eventually("the deployment has ended", async () => {
      const { stdout } = await cluster.cli(["compose", "-p", namespace, "history", "-o", "json"]);
      const { status } = (JSON.parse(stdout) as readonly { readonly status: string }[]).at(-1)!;
      const { items } = await cluster.client.list(resourceReferences.pods, { namespace });
      const isRunning = items.length === serviceCount && items.every((pod) => pod.status?.phase === "Running");
      return isRunning && ["Succeeded", "Applied"].includes(status) && items.map(({ metadata }) => metadata.uid);
    });

  let pods: readonly string[] = [];
  async function up(version: string, newPodCount: number): Promise<number> {
    const service = { image: "server:1", restart: "always", environment: { VERSION: version } };
    const services = Object.fromEntries(Array.from({ length: serviceCount }, (_, index) => [`web${index}`, service]));
    writeFileSync(join(directory.path, "compose.yaml"), JSON.stringify({ name: namespace, services }));
    const startMs = performance.now();
    await mustRun([binary, "compose", "up", "-d"], { cwd: directory.path, env });
    const durationMs = Math.round(performance.now() - startMs);
    const before = pods;
    pods = await settle();
    const { length } = pods.filter((uid) => !before.includes(uid));
    if (length !== newPodCount) throw new Error(`${binary} has started ${length} pods, not ${newPodCount}`);
    return durationMs;
  }

  return { first: await up("1", serviceCount), changed: await up("2", serviceCount), unchanged: await up("2", 0) };
}

const old = await measure(oldBinaryPath(baseline));
const current = await measure(agentPath);
relay.close();
const rows = (["first", "changed", "unchanged"] as const).map((up) => ({
  up,
  baselineMs: old[up],
  kubunMs: current[up],
  lead: round(old[up] / current[up], 2),
}));
if (isJsonOutput) console.log(JSON.stringify({ rows }));
else console.table(rows);
