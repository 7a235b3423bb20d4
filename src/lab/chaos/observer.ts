/** Continuously exercises the application, polls `agent status` on every node, and records the timeline. */
import { linesOf, repeat, sleep, type World } from "#lib/base/index.ts";
import type { Agent } from "./agent.ts";
import type { ChaosApplication, PodReadinessSummary, RequestKind, RequestOutcome } from "./application.ts";
import { outageGapMs } from "./status-accuracy.ts";
import {
  recordStatusSample,
  type FailedProbeRound,
  type FaultSpan,
  type StatusSpan,
  type ChaosTimeline,
} from "./timeline.ts";

/** The parts of an `agent status` result that a run needs. */
export interface StatusLine {
  /** Absent if the status is "No problems". */
  readonly problem?: string | undefined;
  readonly leader?: string | undefined;
  readonly voters: number;
  readonly readyNodes: number;
}

export interface ChaosMonitorOptions {
  readonly world: Pick<World, "clock">;
  readonly agents: readonly Agent[];
  readonly application: Pick<ChaosApplication, "tryRound" | "pods">;
  /** Returns a command that prints a StatusLine as a line of JSON every few seconds. */
  readonly statusCommand: (dataDirectory: string) => readonly string[];
}

interface Seen<T> {
  readonly atMs: number;
  readonly value: T;
}

const roundMs = 1_000;
const podsMs = 2_000;
const lineLengthMax = 10_000;

export class ChaosMonitor implements Disposable {
  readonly faults: FaultSpan[] = [];
  /** Covers the same rounds as the timeline. Requests that fail while the application starts do not count. */
  readonly requests: Partial<Record<RequestKind, { sent: number; failed: number }>> = {};
  leaderChanges = 0;
  /** The node under fault. Pods are listed through another agent. */
  victim: Agent | undefined;
  readonly #options: ChaosMonitorOptions;
  readonly #stack = new DisposableStack();
  readonly #failedRounds: FailedProbeRound[] = [];
  readonly #statuses: StatusSpan[] = [];
  readonly #podsMissingMs: number[] = [];
  readonly #lastStatuses = new Map<Agent, Seen<StatusLine>>();
  readonly #openRounds = new Set<{ readonly atMs: number }>();
  readonly #statusProcesses = new Map<Agent, Bun.Subprocess>();
  #lastFailure: Seen<string> = { atMs: -Infinity, value: "" };
  #lastPods: Seen<PodReadinessSummary> | undefined;
  #leader: string | undefined;
  /** Nothing is recorded before `begin`. */
  #originMs: number | undefined;

  constructor(options: ChaosMonitorOptions) {
    this.#options = options;
    const { clock } = options.world;
    this.#stack.defer(repeat(clock, roundMs, () => void this.#tryRound()));
    this.#stack.defer(repeat(clock, podsMs, () => this.#readPods()));
    for (const agent of options.agents) void this.#followStatus(agent);
  }

  [Symbol.dispose](): void {
    this.#stack.dispose();
    for (const child of this.#statusProcesses.values()) child.kill("SIGKILL");
  }

  begin(): void {
    this.#originMs = this.#clockMs();
  }

  /** Returns the time of the timeline. */
  nowMs(): number {
    return this.#timeOf(this.#clockMs())!;
  }

  get timeline(): ChaosTimeline {
    const seen = { failedRounds: this.#failedRounds, statuses: this.#statuses, podsMissingMs: this.#podsMissingMs };
    return { endMs: this.nowMs(), faults: this.faults, ...seen };
  }

  get leader(): Agent | undefined {
    return this.#options.agents.find(({ name }) => name === this.#leader);
  }

  get pods(): PodReadinessSummary["ready"] {
    return this.#lastPods?.value.ready ?? [];
  }

  /**
   * Returns why the cluster is not known to be healthy, or undefined if it is. Only observations after the monotonic
   * time `sinceMs` count.
   */
  defect(sinceMs: number): string | undefined {
    const { agents } = this.#options;
    const knownMs = Math.min(this.#clockMs(), ...Array.from(this.#openRounds, ({ atMs }) => atMs));
    if (knownMs - this.#lastFailure.atMs <= outageGapMs + roundMs) return this.#lastFailure.value;
    if (knownMs - sinceMs <= outageGapMs) return "requests are still in flight";
    if (!this.#lastPods?.value.isComplete || this.#lastPods.atMs < sinceMs) return "not all pods are ready";
    for (const agent of agents) {
      const last = this.#lastStatuses.get(agent);
      if (last === undefined || last.atMs < sinceMs) return `agent status on ${agent.name} does not respond`;
      const { voters, readyNodes, problem = "no problems" } = last.value;
      if (voters !== votersOf(agents.length) || readyNodes !== agents.length) {
        return `${agent.name} sees ${voters} voters and ${readyNodes} ready nodes, and says: ${problem}`;
      }
    }
    return undefined;
  }

  /** Returns a problem that a node has reported in its last answer. */
  alarm(): string | undefined {
    return Array.from(this.#lastStatuses.values(), ({ value }) => value.problem).find((each) => each !== undefined);
  }

  #clockMs(): number {
    return this.#options.world.clock.monotonicMs();
  }

  #timeOf(clockMs: number): number | undefined {
    return this.#originMs === undefined || clockMs < this.#originMs ? undefined : Math.round(clockMs - this.#originMs);
  }

  /**
   * Sends one round of test requests. Rounds overlap, so that a request that hangs until its timeout does not hide
   * other failures in the meantime.
   */
  async #tryRound(): Promise<void> {
    const round = { atMs: this.#clockMs() };
    this.#openRounds.add(round);
    const outcomes = await this.#options.application.tryRound();
    this.#openRounds.delete(round);

    const atMs = this.#timeOf(round.atMs);
    if (atMs !== undefined) this.#count(outcomes);

    const errors = outcomes.flatMap(({ error }) => error ?? []);
    const [error] = errors;
    if (error === undefined) return;
    if (round.atMs > this.#lastFailure.atMs) this.#lastFailure = { atMs: round.atMs, value: error };
    if (atMs !== undefined) this.#failedRounds.push({ atMs, failed: errors.length, error });
  }

  #count(outcomes: readonly RequestOutcome[]): void {
    for (const { kind, error } of outcomes) {
      const counts = (this.requests[kind] ??= { sent: 0, failed: 0 });
      counts.sent++;
      if (error !== undefined) counts.failed++;
    }
  }

  async #readPods(): Promise<void> {
    const { agents, application } = this.#options;
    const { machine } = agents.find((agent) => agent !== this.victim && agent.isUp) ?? agents[0]!;
    const askedMs = this.#clockMs();
    // Without an answer, the pods stay unknown, and `defect` says so.
    const pods = await application.pods(machine.address).catch(() => undefined);
    if (pods === undefined) return;
    this.#lastPods = { atMs: askedMs, value: pods };
    if (pods.lacksReplicas && this.#originMs !== undefined) this.#podsMissingMs.push(this.nowMs());
  }

  /**
   * Runs the status command on the node's machine, as an administrator would. It exits when that machine loses power.
   */
  async #followStatus(agent: Agent): Promise<void> {
    const { world, statusCommand } = this.#options;
    for (; !this.#stack.disposed; await sleep(world.clock, roundMs)) {
      if (!agent.hasPower) continue;
      const command = agent.machine.inside(statusCommand(agent.dataDirectory));
      const child = Bun.spawn([...command], { stdin: "ignore", stderr: "inherit", detached: true });
      this.#statusProcesses.set(agent, child);
      for await (const line of linesOf(child.stdout, lineLengthMax)) this.#note(agent, JSON.parse(line) as StatusLine);
    }
  }

  #note(agent: Agent, status: StatusLine): void {
    this.#lastStatuses.set(agent, { atMs: this.#clockMs(), value: status });
    if (this.#originMs !== undefined)
      recordStatusSample(this.#statuses, { node: agent.name, atMs: this.nowMs(), problem: status.problem });
    // A server that is cut off may still name the former leader.
    if (status.leader === undefined || status.leader === this.#leader || agent === this.victim) return;
    if (this.#leader !== undefined) this.leaderChanges++;
    this.#leader = status.leader;
  }
}

function votersOf(servers: number): number {
  const most = Math.min(servers, 5);
  return most % 2 === 0 ? most - 1 : most;
}
