/**
 * One maintenance run: a generated sequence of an administrator's commands on a real cluster of one to five nodes. The
 * cluster is checked after every step, and the first violation ends the run.
 */
import { mkdirSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assertInvariant, SeededRandom } from "#lab/sim/index.ts";
import { equalJson, errorMessage, raceTimeout, type World } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import { hasExecutable } from "../programs.ts";
import { NetworkSegment } from "../segment.ts";
import { type ClusterState, type CommandResult, MaintenanceCluster, type ReportedProblem } from "./fleet.ts";
import { LedgerWorkload, podCount, type RowRange } from "./ledger.ts";
import { type MaintenanceOperation, maintenanceOperations, type MaintenanceStep } from "./operations.ts";
import { remedyCommandsOf } from "./remedies.ts";
import { Users } from "./users.ts";

export interface MaintenanceOptions {
  readonly seed: number;
  readonly steps: number;
  /** Maximum size of the cluster. */
  readonly nodes: number;
  /** Names of the operations to use, or empty for all. */
  readonly only: readonly string[];
  /** Path of the binary under test. */
  readonly binary: string;
  /** Directory in which to keep the agents' logs. */
  readonly logDirectory?: string | undefined;
  /** Ends the run after the current step. */
  readonly signal: AbortSignal;
  readonly onProgress: (words: string) => void;
}

export interface MaintenanceReport {
  readonly seed: number;
  readonly seconds: number;
  readonly steps: readonly StepReport[];
  readonly acknowledgedWrites: number;
  /** The codes of the problems that were resolved by the command in their remedy. */
  readonly remedies: readonly string[];
  readonly violations: readonly string[];
}

export interface StepReport {
  readonly operation: string;
  /** Size of the cluster before the step. */
  readonly nodes: number;
  readonly condition: Condition;
  /** `repeated` means that the command stopped halfway, and that running it again completed it. */
  readonly outcome: "succeeded" | "refused" | "repeated";
}

type Condition = "healthy" | "node down" | "command killed" | "agent killed";

const commandMsMax = 300_000;
const electionMsMax = 20_000;
const settleMsMax = 180_000;
/** A problem that lasts longer in a healthy cluster must have a remedy that works. */
const alarmMsMax = 20_000;
const backupOperations = ["backup", "restore"];

/** Rejects if the first node or the application does not start. */
export async function runMaintenance(options: MaintenanceOptions): Promise<MaintenanceReport> {
  const { nodes, binary, only, onProgress } = options;
  const unavailable = hasExecutable("restic") ? [] : backupOperations;
  for (const name of unavailable) onProgress(`skipping "${name}" because restic is not installed on this machine`);
  const chosen = maintenanceOperations.filter(
    ({ name }) => (only.length === 0 || only.includes(name)) && !unavailable.includes(name),
  );
  const world = createSystemWorld({ level: "error" });
  const directory = mkdtempSync(join(tmpdir(), "kubun-chaos-"));
  const logDirectory = options.logDirectory ?? directory;
  mkdirSync(logDirectory, { recursive: true });
  using segment = new NetworkSegment(nodes);
  const fleet = new MaintenanceCluster({ world, segment, directory, logDirectory, binary });
  const ledger = new LedgerWorkload(world, fleet);
  try {
    onProgress("starting the first node and the application");
    const first = fleet.machines[0]!;
    await first.start();
    fleet.members.add(first);
    await fleet.must(first, ["image", "build-self"]);
    await ledger.deploy(directory);
    return await new Run({ ...options, world, directory, fleet, ledger, chosen }).carryOut();
  } finally {
    onProgress("cleaning up");
    await ledger.pause();
    for (const agent of fleet.machines) await agent.destroy();
    removeTreeSync(directory);
  }
}

interface RunOptions extends MaintenanceOptions {
  readonly world: World;
  readonly directory: string;
  readonly fleet: MaintenanceCluster;
  readonly ledger: LedgerWorkload;
  readonly chosen: readonly MaintenanceOperation[];
}

class Run {
  readonly #options: RunOptions;
  readonly #backups = new Map<string, RowRange>();
  readonly #users = new Users();
  readonly #remedies: string[] = [];

  constructor(options: RunOptions) {
    this.#options = options;
  }

  async carryOut(): Promise<MaintenanceReport> {
    const { world, ledger, seed, signal, onProgress, steps: stepsMax } = this.#options;
    await this.#settle();
    const startedMs = world.clock.monotonicMs();
    const steps: StepReport[] = [];
    const violations: string[] = [];
    try {
      while (steps.length < stepsMax && !signal.aborted) steps.push(await this.#takeStep(steps.length + 1));
    } catch (error) {
      violations.push(`step ${steps.length + 1}: ${errorMessage(error)}`);
      onProgress(`   FAILED: ${errorMessage(error)}`);
    }
    const seconds = Math.round((world.clock.monotonicMs() - startedMs) / 1000);
    return {
      seed,
      seconds,
      steps,
      acknowledgedWrites: ledger.acknowledgedWrites,
      remedies: this.#remedies,
      violations,
    };
  }

  async #takeStep(number: number): Promise<StepReport> {
    const { world, fleet, ledger, seed, onProgress } = this.#options;
    const startedMs = world.clock.monotonicMs();
    const random = new SeededRandom(seed).fork(`step ${number}`);
    const before = await this.#observe();
    ledger.resume();
    const { operation, step } = await this.#draw(random, before);
    const canLoseNode = fleet.members.size > 1 && !step.isOutage;
    const disturbances: readonly Condition[] = [
      "command killed",
      "agent killed",
      ...(canLoseNode ? (["node down", "node down"] as const) : []),
    ];
    const condition = random.chance(0.4) ? random.pick(disturbances) : "healthy";
    const nodes = before.members.length;
    onProgress(
      `${number}. ${step.on.name}$ ${step.title} (${nodes} nodes, voters ${before.voters.join(" ")}, ${condition})`,
    );

    const outcome = await (condition === "healthy"
      ? this.#runHealthy(step, before)
      : condition === "node down"
        ? this.#runDegraded(step, before, random)
        : this.#runInterrupted(step, before, { condition, afterMs: random.skewed(100, 4_000) }));
    await step.followUp?.();
    await this.#settle();
    await this.#users.verify(fleet.running);
    await this.#checkStatus(random);
    for (const agent of fleet.members) agent.trimLog();
    onProgress(`   ${outcome} (${Math.round((world.clock.monotonicMs() - startedMs) / 1000)} s)`);
    return { operation, nodes, condition, outcome };
  }

  async #draw(random: SeededRandom, state: ClusterState): Promise<{ operation: string; step: MaintenanceStep }> {
    const { fleet, chosen } = this.#options;
    // Small clusters grow faster, so that a run visits all sizes.
    const spareMachines = fleet.machines.length - fleet.members.size;
    const weightOf = ({ name, weight }: MaintenanceOperation) => (name === "join" ? weight * spareMachines : weight);
    const weighted = chosen.flatMap((operation) => Array<MaintenanceOperation>(weightOf(operation)).fill(operation));
    const pickMember = () => random.pick([...fleet.members]);
    for (let draws = 0; draws < 1_000 && weighted.length > 0; draws++) {
      const { name, draw } = random.pick(weighted);
      const step = await draw({
        ...this.#options,
        random,
        state,
        here: pickMember(),
        target: pickMember(),
        backups: this.#backups,
        users: this.#users,
      });
      if (step !== undefined) return { operation: name, step };
    }
    throw new Error("none of the chosen operations is possible; add join and leave to --only");
  }

  async #runHealthy(step: MaintenanceStep, before: ClusterState): Promise<StepReport["outcome"]> {
    const { isSuccess, output } = await this.#execute(step);
    assertInvariant(
      isSuccess === !step.isImpossible,
      () => `the command ${isSuccess ? "must not succeed" : "failed"}: ${output}`,
    );
    const after = await this.#observe();
    if (isSuccess) await step.verify(after);
    else
      assertInvariant(!hasChanged(before, after), () => `the command was refused, but changed the cluster: ${output}`);
    return isSuccess ? "succeeded" : "refused";
  }

  /** The command may fail, but it must not cost the quorum, and a failure must either change nothing or say so. */
  async #runDegraded(
    step: MaintenanceStep,
    before: ClusterState,
    random: SeededRandom,
  ): Promise<StepReport["outcome"]> {
    const { fleet, onProgress } = this.#options;
    const victim = random.pick([...fleet.members].filter((agent) => agent !== step.on));
    const hasQuorum = !before.voters.includes(victim.name) || before.voters.length > 1;
    onProgress(`   ${victim.name} loses power`);
    await victim.powerOff();
    // Otherwise the command runs before the cluster has noticed.
    if (random.chance(0.7)) {
      await fleet.eventually(`the status does not report that ${victim.name} is down`, 60_000, async () => {
        const problems = await fleet.problems(step.on);
        assertInvariant(
          problems.some(({ what }) => what.includes(victim.name)),
          () => JSON.stringify(problems),
        );
      });
    }
    // A command may also wait for the node, as long as it completes when the node returns.
    const running = this.#execute(step);
    const early = await raceTimeout(this.#options.world.clock, electionMsMax, { result: running, late: undefined });
    const degraded = early && hasQuorum ? await this.#observe() : undefined;
    await fleet.startMembers();
    const { isSuccess, output } = await running;
    if (isSuccess) {
      await step.verify(degraded ?? (await this.#observe()));
      return "succeeded";
    }
    const after = await this.#awaitNodes();
    const claimsNoChange = /nothing was changed|\(Conflict\)/i.test(output);
    assertInvariant(
      !(claimsNoChange && hasChanged(before, after)),
      () => `the command changed the cluster, but said: ${output}`,
    );
    return claimsNoChange ? "refused" : this.#repeat(step, before);
  }

  async #runInterrupted(
    step: MaintenanceStep,
    before: ClusterState,
    { condition, afterMs }: { readonly condition: Condition; readonly afterMs: number },
  ): Promise<StepReport["outcome"]> {
    const { world, fleet } = this.#options;
    const interruption = new AbortController();
    const running = this.#execute(step, interruption.signal);
    const hasEnded = (await raceTimeout(world.clock, afterMs, { result: running, late: undefined })) !== undefined;
    if (!hasEnded && condition === "agent killed") await step.on.signal("SIGKILL");
    interruption.abort();
    const { isSuccess } = await running;
    // A node that has already left refuses to start.
    await fleet.startMembers().catch(() => undefined);
    if (!isSuccess) return this.#repeat(step, before);
    await step.verify(await this.#observe());
    return "succeeded";
  }

  async #repeat(step: MaintenanceStep, before: ClusterState): Promise<StepReport["outcome"]> {
    return (await this.#runHealthy(step, before)) === "succeeded" ? "repeated" : "refused";
  }

  async #execute(step: MaintenanceStep, signal = new AbortController().signal): Promise<CommandResult> {
    const timeout = AbortSignal.timeout(commandMsMax);
    const result = await step.run(AbortSignal.any([signal, timeout])).catch((error: unknown) => {
      if (!signal.aborted) throw timeout.aborted ? new Error("the command hangs") : error;
      return { isSuccess: false, output: "interrupted" };
    });
    if (!result.isSuccess) this.#options.onProgress(result.output.replaceAll(/^/gm, "   | "));
    return result;
  }

  #observe(): Promise<ClusterState> {
    const { fleet } = this.#options;
    return fleet.eventually("the cluster has lost its quorum", electionMsMax, () => fleet.state());
  }

  #awaitNodes(): Promise<ClusterState> {
    const { fleet } = this.#options;
    return fleet.eventually("the nodes are not ready", settleMsMax, async () => {
      const state = await fleet.state();
      const ready = state.nodes.filter(({ isReady }) => isReady).map(({ name }) => name);
      assertInvariant(
        [...fleet.members].every(({ name }) => ready.includes(name)),
        () => JSON.stringify(state.nodes),
      );
      return state;
    });
  }

  /** Waits until the cluster has exactly the expected members, voters and pods, and accepts a row through every node. */
  async #settle(): Promise<void> {
    const { fleet, ledger } = this.#options;
    await fleet.eventually("the cluster does not settle", settleMsMax, async () => {
      const state = await fleet.state();
      const { members, voters, nodes, pods, activities } = state;
      const expected = Array.from(fleet.members, ({ name }) => name).sort();
      const willing = members.filter(({ requestedRole }) => requestedRole !== "learner").length;
      const isSettled =
        [members, nodes].every((all) =>
          equalJson(
            all.map(({ name }) => name),
            expected,
          ),
        ) &&
        voters.length === [5, 3, 1].find((count) => count <= willing) &&
        nodes.every(({ isReady, isCordoned }) => isReady && !isCordoned) &&
        pods.length === podCount &&
        pods.every(({ isReady }) => isReady) &&
        activities.length === 0;
      assertInvariant(isSettled, () => JSON.stringify(state));
      for (const { machine } of fleet.members) await ledger.write(machine.address);
    });
    assertInvariant(ledger.loss === undefined, () => ledger.loss!);
  }

  /** The cluster is healthy, so each problem must go away, either by itself or through the commands in its remedy. */
  async #checkStatus(random: SeededRandom): Promise<void> {
    const { fleet, onProgress } = this.#options;
    const agent = random.pick(fleet.running);
    // This alarm is right for as long as one node is left. A later join carries out its remedy.
    const isExpected = ({ code }: ReportedProblem) => code === "BackupPeerMissing" && fleet.members.size === 1;
    const unexpectedProblems = async () => (await fleet.problems(agent)).filter((each) => !isExpected(each));
    const awaitAbsence = (failure: string, withinMs: number, isMeant: (problem: ReportedProblem) => boolean) =>
      fleet.eventually(failure, withinMs, async () => {
        const problems = (await unexpectedProblems()).filter(isMeant);
        assertInvariant(problems.length === 0, () => JSON.stringify(problems));
      });
    if (
      await awaitAbsence("", alarmMsMax, () => true).then(
        () => true,
        () => false,
      )
    )
      return;
    for (const problem of await unexpectedProblems()) {
      const isSame = ({ id }: ReportedProblem) => id === problem.id;
      for (const words of remedyCommandsOf(problem)) {
        if (!(await fleet.problems(agent)).some(isSame)) break;
        onProgress(`   ${problem.code}: agent ${words.join(" ")}`);
        const { output } = await fleet.command(agent, words);
        if (output.includes("--yes")) await fleet.command(agent, [...words, "--yes"]);
      }
      if (problem.code === "KubeconfigWithoutFailover") await this.#users.replaceWithoutFailover(fleet, agent, problem);
      await awaitAbsence("a false alarm, or a remedy that does not help", 3 * alarmMsMax, isSame);
      this.#remedies.push(problem.code);
    }
    await this.#settle();
  }
}

/** Compares what only commands change. The leader, the voters and the pods also change by themselves. */
function hasChanged(before: ClusterState, after: ClusterState): boolean {
  const intentOf = ({ members, nodes, volumeNode }: ClusterState) => ({
    members: members.map(({ name, requestedRole }) => [name, requestedRole]),
    nodes: nodes.map(({ name, isCordoned }) => [name, isCordoned]),
    volumeNode,
  });
  return !equalJson(intentOf(before), intentOf(after));
}
