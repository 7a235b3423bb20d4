/**
 * One simulation run: deploys the workloads, injects faults while an administrator makes changes, heals the cluster,
 * and checks that it converges.
 */
import {
  type Cluster,
  type Platform,
  resources,
  type SimulationComposition,
  startClusterOnPlatform,
} from "#lab/library/index.ts";
import { type NetworkProfile, SeededRandom, type Simulator, InvariantViolation } from "#lab/sim/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { checkQuiescent, checkConverged } from "./convergence.ts";
import { chooseFault, type Fault } from "./faults.ts";
import { WatchChecker } from "./watcher.ts";
import { ContainerChecker } from "./container-checker.ts";
import { fixturesOf, manifestOf, type DesiredState, type Workload, workloads } from "./workloads.ts";

const startTime = new Date(Date.UTC(2026, 0, 1));
/** An exited container often backs off for five minutes, and a StatefulSet starts its pods one at a time. */
const convergence = { timeout: "20m" };
const rest = { timeout: "1m" };

/** Runs one seed. Rejects with a Violation, or with a component's error. */
export async function simulateCluster(
  platform: Platform,
  composition: SimulationComposition,
  { seed, seconds, trace }: Parameters<Simulator>[0],
) {
  const random = new SeededRandom(seed).fork("faults");
  const counts: Record<string, number> = {};
  let nowMs = () => 0;
  const note = (what: string, detail: string): void => {
    counts[what] = (counts[what] ?? 0) + 1;
    trace?.(nowMs(), `${what}: ${detail}`);
  };
  const witness = new ContainerChecker(random.fork("containers"), note);
  const servers = random.pick([1, 3, 3, 3]);
  await using cluster = await startClusterOnPlatform(
    platform,
    composition,
    {
      seed,
      startTime,
      servers,
      nodes: 3 + random.integer(3),
      paused: true,
      images: Object.fromEntries(workloads.map((each) => [each.name, witness.imageOf(each)])),
      onLog({ level, node, message, fields: { error } }) {
        if (level !== "debug") trace?.(nowMs(), `${node} ${level}: ${message} ${error ? errorMessage(error) : ""}`);
      },
    },
    raftProfileOf(random),
  );
  nowMs = () => cluster.clock.now().getTime() - startTime.getTime();
  const run = new Run({ cluster, random, witness, note });
  await run.begin();
  const endMs = nowMs() + (seconds ?? random.between(30, 120)) * 1000;
  while (nowMs() < endMs) await run.disturb();
  await run.converge();
  return { simulatedMs: nowMs(), counts };
}

const raftProfileOf = (random: SeededRandom): NetworkProfile => ({
  delayMs: random.skewed(0.1, 10),
  lossChance: random.pick([0, 0, 0.005]),
  doubleChance: random.pick([0, 0.01]),
  lateChance: random.pick([0, 0.01]),
  lateMs: 300,
  resetChance: 0.5,
  breakSnapshotChance: 0.01,
});

/** Converts a `waitFor` timeout, whose cause is the check's last error, to a Violation. Rethrows component errors. */
const asViolation = (rule: string) => (error: Error) => {
  throw error.cause ? new InvariantViolation(`${rule}: ${errorMessage(error.cause)}`) : error;
};

interface RunOptions {
  readonly cluster: Cluster;
  readonly random: SeededRandom;
  readonly witness: ContainerChecker;
  readonly note: (what: string, detail: string) => void;
}

class Run {
  readonly #options: RunOptions;
  readonly #desiredStates = new Map<Workload, DesiredState>(
    workloads.map((each) => [each, { replicas: each.replicasMax, version: 1 }]),
  );
  /** ConfigMaps whose creation the API server acknowledged. */
  readonly #acknowledged: string[] = [];
  readonly #faults = new Set<Fault>();
  readonly #watcher: WatchChecker;
  #openRequests = 0;

  constructor(options: RunOptions) {
    this.#options = options;
    this.#watcher = new WatchChecker(options.cluster);
  }

  /** Creates the workloads. In some runs, their first pods and volumes are still being created at the first fault. */
  async begin(): Promise<void> {
    const { cluster, random } = this.#options;
    await cluster.waitFor(() => cluster.apply(workloads.flatMap(fixturesOf)));
    await this.#applyDesiredStates();
    await cluster.clock.advance(random.skewed(0, 5_000));
  }

  /**
   * Performs one random action and advances the clock. The pause is often short, so that the next fault interrupts work
   * in progress.
   */
  async disturb(): Promise<void> {
    const { cluster, random } = this.#options;
    random.pick([
      this.#changeNodes,
      this.#changeNodes,
      this.#changeWorkload,
      this.#deletePod,
      this.#crashContainer,
      this.#write,
    ])();
    // The watcher notices a broken connection only in the next turn.
    await cluster.clock.advance(0);
    this.#watcher.resume();
    await cluster.clock.advance(random.skewed(1, 15_000));
    this.#checkSafety();
  }

  async converge(): Promise<void> {
    const { cluster, witness } = this.#options;
    for (const fault of this.#faults) this.#heal(fault);
    await cluster.waitFor(() => this.#openRequests === 0);
    // A failed request can still take effect until the store abandons it.
    await cluster.clock.advance("10s");
    await this.#applyDesiredStates();
    const isOver = () => witness.violation ?? checkConverged(cluster, this.#desiredStates, witness.running);
    await cluster.waitFor<unknown>(isOver, convergence).catch(asViolation("the cluster does not converge"));
    this.#checkSafety();
    await cluster.waitFor(() => checkQuiescent(cluster), rest).catch(asViolation("the cluster does not come to rest"));
    this.#checkSafety();
    const { items } = await cluster.waitFor(() => cluster.client.list(resources.configMaps, { namespace: "default" }));
    const lost = this.#acknowledged.find((name) => !items.some(({ metadata }) => metadata.name === name));
    if (lost !== undefined) throw new InvariantViolation(`the acknowledged ConfigMap ${lost} is lost`);
  }

  async #applyDesiredStates(): Promise<void> {
    const { cluster } = this.#options;
    await cluster.waitFor(() => cluster.apply(Array.from(this.#desiredStates, (each) => manifestOf(...each))));
  }

  #checkSafety(): void {
    const violation = this.#options.witness.violation ?? this.#watcher.violation;
    if (violation !== undefined) throw new InvariantViolation(violation);
  }

  /**
   * Injects or heals a fault. Healing is more likely the more faults are active, so quorum is lost sometimes but not
   * for most of the run.
   */
  readonly #changeNodes = (): void => {
    const { cluster, random, note } = this.#options;
    const areAllDown = !cluster.nodes.some(({ isUp }) => isUp);
    if (areAllDown || random.chance(this.#faults.size * 0.4)) return this.#heal(random.pick([...this.#faults]));
    const fault = chooseFault(cluster, random);
    note(fault.name, fault.detail);
    this.#faults.add(fault);
    fault.begin();
  };

  #heal(fault: Fault): void {
    this.#options.note("fault ends", `${fault.name}: ${fault.detail}`);
    this.#faults.delete(fault);
    fault.end();
    // Reapply the remaining faults, because several can affect the same node or link.
    for (const other of this.#faults) other.begin();
  }

  readonly #changeWorkload = (): void => {
    const { cluster, random, note } = this.#options;
    const [workload, before] = random.pick([...this.#desiredStates]);
    const desired = { replicas: 1 + random.integer(workload.replicasMax), version: before.version + random.integer(2) };
    note("workload changes", `${desired.replicas} × ${workload.name}:${desired.version}`);
    this.#desiredStates.set(workload, desired);
    this.#send(cluster.apply(manifestOf(workload, desired)));
  };

  readonly #deletePod = (): void => {
    const { cluster, random, witness, note } = this.#options;
    if (witness.running.size === 0) return;
    const { pod } = random.pick([...witness.running]);
    note("pod is deleted", pod.name);
    this.#send(cluster.client.delete(resources.pods, pod));
  };

  readonly #crashContainer = (): void => {
    const { random, witness, note } = this.#options;
    if (witness.running.size === 0) return;
    const container = random.pick([...witness.running]);
    note("container crashes", container.pod.name);
    container.exit(1);
  };

  readonly #write = (): void => {
    const { cluster, random } = this.#options;
    const metadata = { namespace: "default", name: random.uuid() };
    this.#send(
      cluster.client.create(resources.configMaps, { metadata }).then(() => this.#acknowledged.push(metadata.name)),
    );
  };

  #send(request: Promise<unknown>): void {
    this.#openRequests++;
    void request
      .catch((error: unknown) => this.#options.note("request fails", errorMessage(error)))
      .finally(() => this.#openRequests--);
  }
}
