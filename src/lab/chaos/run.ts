/**
 * One chaos run: a real cluster, clients that write all the time, and one fault after another. When the cluster has
 * recovered, everything is checked. A run with too few operations fails, because it proves nothing.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { sleep } from "#lib/base/index.ts";
import { StoreModel, SeededRandom } from "#lab/sim/index.ts";
import { Agent, startAll } from "./agent.ts";
import { ApiClients } from "./api-clients.ts";
import { type FaultContext, faults } from "./faults.ts";
import { packHistory, violationsOf } from "./history-file.ts";
import { Segment } from "./segment.ts";
import { StoreClients } from "./store-clients.ts";

export interface ChaosOptions {
  readonly nodes: number;
  /** `forMs` says how long faults are inflicted. The run goes on until two kinds of them have happened. */
  readonly forMs: number;
  readonly seed: number;
  /** `only` names the faults to inject. An empty list stands for all. */
  readonly only: readonly string[];
  /** `command` says how to start this program. */
  readonly command: readonly string[];
  /** If `historyFile` is absent, the history is not kept. */
  readonly historyFile?: string;
  readonly onProgress: (words: string) => void;
}

export interface ChaosReport {
  readonly seed: number;
  readonly nodes: number;
  readonly seconds: number;
  /** `faults` says how often each fault was inflicted. */
  readonly faults: Readonly<Record<string, number>>;
  readonly leaderChanges: number;
  readonly store: {
    readonly operations: number;
    readonly acknowledgedWrites: number;
    readonly refused: number;
    readonly unknown: number;
    readonly longestGapMs: number;
    readonly revisions: number;
    readonly watches: number;
  };
  readonly api: { readonly acknowledged: number; readonly errors: number; readonly longestGapMs: number };
  /** The time runs from the last fault until the cluster was healthy again. */
  readonly healedMs: number;
  /** `violations` is empty after a successful run. */
  readonly violations: readonly string[];
}

const storeClients = 6;
const watchers = 2;
const apiClients = 3;
/** A run with fewer acknowledged writes fails. */
const operationsMin = 100;
const healWithinMs = 120_000;
const smallDiskMegabytes = 192;
const replicas = 4;

export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  const { nodes, seed, command, only, onProgress } = options;
  const chosen = faults.filter(({ name }) => only.length === 0 || only.includes(name));
  const world = createSystemWorld({ level: "error" });
  const directory = mkdtempSync(join(tmpdir(), "kubun-chaos-"));
  const random = new SeededRandom(seed);
  using segment = new Segment(nodes);
  const agents = segment.machines.map((machine) => new Agent({ world, machine, command, directory }));
  const small = agents.at(-1)!.limitDisk(smallDiskMegabytes) ? agents.at(-1) : undefined;
  try {
    onProgress(`starting ${nodes} agents`);
    await startAll(agents);
    const cluster = new ObservedCluster(agents);
    await cluster.untilHealthy(healWithinMs);
    await agents[0]!.run(["apply", "-f", writeManifest(directory)]);

    const model = new StoreModel();
    const store = new StoreClients(world, agents);
    const api = new ApiClients(world, agents);
    for (let i = 0; i < watchers; i++) store.follow(`watcher ${i}`, model, random.fork(`watcher ${i}`));
    store.start(storeClients, random.fork("store"));
    api.start(apiClients, random.fork("api"));

    const startedMs = world.clock.monotonicMs();
    const hits: Record<string, number> = {};
    const context: FaultContext = {
      world,
      random: random.fork("faults"),
      agents,
      small,
      leader: () => cluster.leader(),
      token: async () => (await cluster.anyAgent().run(["token", "create", "--uses", "0"])).trim(),
    };
    const leftMs = () => Math.max(0, options.forMs - (world.clock.monotonicMs() - startedMs));
    // One slow fault can fill a short run, which would then prove little.
    while (leftMs() > 0 || Object.keys(hits).length < Math.min(2, chosen.length)) {
      const fault = random.pick(chosen);
      const leftSeconds = Math.ceil(leftMs() / 1000);
      onProgress(`${fault.name}; ${store.acknowledgedWrites} writes acknowledged; ${leftSeconds} s to go`);
      await fault.inflict(context);
      hits[fault.name] = (hits[fault.name] ?? 0) + 1;
      await sleep(world.clock, random.between(500, 3_000));
    }
    const seconds = Math.round((world.clock.monotonicMs() - startedMs) / 1000);

    onProgress("waiting until the cluster has recovered");
    const healingMs = world.clock.monotonicMs();
    const violations: string[] = [];
    await cluster
      .untilHealthy(healWithinMs)
      .catch((error: Error) => violations.push(`it does not heal: ${error.message}`));
    const healedMs = Math.round(world.clock.monotonicMs() - healingMs);
    await Promise.all([store.stop(), api.stop()]);

    onProgress("checking");
    violations.push(...violationsOf(store.operations, store.watches, model));
    for (const agent of agents) {
      const missing = await api.missing(agent).catch((error: Error) => [`everything: ${error.message}`]);
      if (missing.length > 0)
        violations.push(`${agent.name} lacks acknowledged objects: ${missing.slice(0, 5).join(", ")}`);
    }
    violations.push(...(await podViolations(agents[0]!)));
    const { operations } = store;
    if (store.acknowledgedWrites < operationsMin)
      violations.push(`only ${store.acknowledgedWrites} writes: it proves nothing`);
    if (options.historyFile) writeFileSync(options.historyFile, packHistory(operations, store.watches, model));
    return {
      seed,
      nodes,
      seconds,
      faults: hits,
      leaderChanges: cluster.leaderChanges,
      healedMs,
      violations,
      store: {
        operations: operations.length,
        acknowledgedWrites: store.acknowledgedWrites,
        refused: operations.filter(({ answer }) => answer.type === "refused").length,
        unknown: operations.filter(({ answer }) => answer.type === "unknown").length,
        longestGapMs: Math.round(store.longestGapMs),
        revisions: model.last,
        watches: store.watches.length,
      },
      api: { acknowledged: api.acknowledged.length, errors: api.errors, longestGapMs: Math.round(api.longestGapMs) },
    };
  } finally {
    for (const agent of agents) await agent.signal("SIGKILL");
    small?.unlimitDisk();
    rmSync(directory, { recursive: true, force: true });
  }
}

interface MemberLine {
  readonly name: string;
  readonly role: string;
}

/** Shows the cluster as its agents report it. */
class ObservedCluster {
  readonly #agents: readonly Agent[];
  #leader: string | undefined;
  leaderChanges = 0;

  constructor(agents: readonly Agent[]) {
    this.#agents = agents;
  }

  anyAgent(): Agent {
    return this.#agents.find((agent) => agent.isUp && !agent.isStopped) ?? this.#agents[0]!;
  }

  async leader(): Promise<Agent | undefined> {
    try {
      const members = JSON.parse(await this.anyAgent().run(["member", "list", "-o", "json"])) as readonly MemberLine[];
      const name = members.find(({ role }) => role === "leader")?.name;
      if (name !== undefined && name !== this.#leader) {
        if (this.#leader !== undefined) this.leaderChanges++;
        this.#leader = name;
      }
      return this.#agents.find((agent) => agent.name === name);
    } catch {
      return undefined;
    }
  }

  /** Resolves when every agent answers, all nodes are ready, and the number of voters is right. */
  async untilHealthy(withinMs: number): Promise<void> {
    const untilMs = performance.now() + withinMs;
    for (let last = "no agent was asked"; ;) {
      try {
        await this.leader();
        for (const agent of this.#agents) {
          const members = JSON.parse(await agent.run(["member", "list", "-o", "json"])) as readonly MemberLine[];
          const voters = members.filter(({ role }) => role === "leader" || role === "voter").length;
          if (voters !== wanted(this.#agents.length)) throw new Error(`${agent.name} sees ${voters} voters`);
          const nodes = await agent.run(["get", "nodes"]);
          if (nodes.includes("NotReady") || nodes.split(" Ready").length - 1 !== this.#agents.length) {
            throw new Error(`not all nodes are ready:\n${nodes}`);
          }
        }
        return;
      } catch (error) {
        last = (error as Error).message;
      }
      if (performance.now() > untilMs) throw new Error(last);
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }
}

function wanted(servers: number): number {
  const most = Math.min(servers, 5);
  return most % 2 === 0 ? most - 1 : most;
}

interface PodLine {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly nodeName?: string };
  readonly status: { readonly phase: string };
}

/** Waits until the Deployment has exactly its replicas, all of them running. */
async function podViolations(agent: Agent): Promise<readonly string[]> {
  const untilMs = performance.now() + healWithinMs;
  for (;;) {
    const { items } = JSON.parse(await agent.run(["get", "pods", "-l", "app=chaos", "-o", "json"])) as {
      readonly items: readonly PodLine[];
    };
    const living = items.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    const running = living.filter(({ status, spec }) => status.phase === "Running" && spec.nodeName);
    if (living.length === replicas && running.length === replicas) return [];
    if (performance.now() > untilMs) return [`${running.length} of ${living.length} pods run, not ${replicas}`];
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

function writeManifest(directory: string): string {
  const path = join(directory, "workload.json");
  const labels = { app: "chaos" };
  const spec = {
    replicas,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ name: "main", image: "example.com/chaos" }] } },
  };
  writeFileSync(path, JSON.stringify({ apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "chaos" }, spec }));
  return path;
}
