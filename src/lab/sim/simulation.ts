/**
 * One run: a cluster of production members in a simulated world, with clients and faults, all derived from one seed. In
 * the first phase faults are injected, and every invariant must hold. Then the faults stop, and the core (the members
 * that are not lost, removed or kept down) must converge and serve requests. Finally, all responses are checked.
 */
import type { PeerMessage } from "#store/member/index.ts";
import type { MemberId } from "#store/raft/index.ts";
import type { StorageEvent } from "#store/mvcc/index.ts";
import { checkLeases } from "./checkers/leases.ts";
import { StoreModel } from "./checkers/store-model.ts";
import { checkOperations } from "./checkers/operations.ts";
import { RaftChecker } from "./checkers/raft.ts";
import { isSameKeyValue, isSameList, formatForDebug } from "./checkers/equality.ts";
import { assertInvariant } from "./checkers/violation.ts";
import { checkWatch } from "./checkers/watches.ts";
import { SimClients } from "./clients.ts";
import { Cluster } from "./cluster.ts";
import type { Machine, MemberObserver } from "./machine.ts";
import { Nemesis } from "./nemesis.ts";
import { SimNetwork } from "./network.ts";
import { randomSimProfile } from "./profile.ts";
import type { SimProfile } from "./profile.ts";
import { SeededRandom } from "./random.ts";
import { Timeline } from "./timeline.ts";

export interface SimulationOptions {
  readonly seed: number;
  /** Runs promise callbacks until none is left. */
  readonly settle: () => void;
  /** How long faults are injected. Derived from the seed if absent. */
  readonly seconds?: number;
  /** Changes the profile that the seed chose. */
  readonly adjust?: (profile: SimProfile) => SimProfile;
  readonly trace?: (atMs: number, text: string) => void;
  readonly traceMessages?: boolean;
}

/** Event counts. They show that a run was not vacuous, and whether two runs were identical. */
export interface SimulationReport {
  readonly seed: number;
  readonly size: number;
  readonly simulatedMs: number;
  readonly turns: number;
  readonly counts: Readonly<Record<string, number>>;
}

/** Maximum time for the cluster to converge after all faults are healed. */
const convergenceMs = 60_000;
/** Long enough for the longest lease to expire on the slowest clock after the last leader change. */
const lapseMs = 60_000;
/** Polling interval when waiting for a condition. */
const pollIntervalMs = 20;
/** A run with fewer responses proves nothing. */
const writesMin = 3;
const answersMin = 5;
const restartMs = { from: 50, to: 4_000 };

export class Simulation {
  readonly #options: SimulationOptions;
  readonly #timeline: Timeline;
  readonly #profile: SimProfile;
  readonly #random: SeededRandom;
  readonly #network: SimNetwork;
  readonly #cluster: Cluster;
  readonly #clients: SimClients;
  readonly #nemesis: Nemesis;
  readonly #raft = new RaftChecker();
  readonly #model = new StoreModel();
  readonly #counts = new Map<string, number>();
  #isHealed = false;
  /** Machines that are not restarted. */
  readonly #away = new Set<Machine>();

  constructor(options: SimulationOptions) {
    this.#options = options;
    const random = (this.#random = new SeededRandom(options.seed));
    const timeline = (this.#timeline = new Timeline(options.settle));
    const drawn = randomSimProfile(random.fork("profile"), options.seconds);
    const profile = (this.#profile = options.adjust?.(drawn) ?? drawn);
    const trace = (text: string): void => options.trace?.(timeline.nowMs, text);
    const network = (this.#network = new SimNetwork({
      timeline,
      random: random.fork("network"),
      profile: profile.network,
      onSend: (from, to, message) => {
        this.#raft.says(from, to, message);
        if (isVote(message)) timeline.after(0, () => this.#cluster.machines.get(from)!.voteSent());
        if (options.traceMessages && message?.type === "raft")
          trace(`m${from} → m${to} ${formatForDebug(message.message)}`);
      },
    }));
    const observer = this.#observer(trace);
    const cluster = (this.#cluster = new Cluster({ timeline, random, profile, network, observer }));
    this.#clients = new SimClients({ timeline, random: random.fork("clients"), profile, cluster });
    this.#nemesis = new Nemesis({ timeline, random: random.fork("nemesis"), profile, cluster, network, trace });
  }

  /** Throws Violation, or the error that aborted the run. */
  run(): SimulationReport {
    this.#options.trace?.(0, formatForDebug(this.#profile));
    this.#cluster.start();
    this.#clients.start();
    this.#nemesis.start();
    this.#timeline.run(this.#profile.seconds * 1000);
    this.#heal();
    this.#await("there is no leader", convergenceMs, () => this.#cluster.leader !== undefined);
    this.#timeline.run(this.#timeline.nowMs + 3_000);
    // All clients may still be waiting for a member whose disk hangs.
    this.#await("vacuous: too few requests are answered", convergenceMs, () => this.#hasEnoughAnswers());
    this.#clients.stop();
    this.#converge();
    this.#checkStates();
    this.#clients.noteCurrent((machine) => this.#core().includes(machine));
    this.#check();
    return this.#report();
  }

  #observer(trace: (text: string) => void): MemberObserver {
    return {
      onStarted: () => this.#count("starts"),
      onFound: (machine, found) => this.#guard(() => this.#raft.finds(machine.id, found)),
      onCommitted: (machine, entries) => this.#guard(() => this.#raft.applies(machine.id, entries)),
      onInstalled: (machine, index) => {
        if (index > 0) this.#count("states from snapshots");
        this.#raft.beginsAt(machine.id, index);
      },
      onLeader: (machine, term) => {
        trace(`m${machine.id} leads in term ${term}`);
        if (!this.#isHealed) this.#nemesis.elected(machine);
        this.#guard(() => this.#raft.leads(machine.id, term));
      },
      onEvents: (machine, events, revision) => this.#guard(() => this.#noteEvents(machine, events, revision)),
      onRemoved: (machine) => {
        this.#count("told that it was removed");
        this.#guard(() => this.#raft.isToldRemoved(machine.id));
      },
      onEntriesLost: (member) => {
        this.#count("reported losses");
        this.#guard(() => this.#raft.hasLost(member));
      },
      onForgotten: (machine) => this.#raft.forgets(machine.id),
      onEnded: (machine, why) => this.#ended(machine, why),
      onCrashPoint: (point) => this.#count(`at ${point}`),
      trace,
    };
  }

  /** Fails the run directly, because a check that threw inside a member would look like a failure of that member. */
  #guard(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#timeline.fail(error);
    }
  }

  #noteEvents(machine: Machine, events: readonly StorageEvent[], upTo: number): void {
    const byRevision = Map.groupBy(events, ({ kv }) => kv.modRevision);
    let next = byRevision.keys().next().value ?? upTo + 1;
    for (const [revision, of] of byRevision) {
      assertInvariant(revision === next++, () => `m${machine.id}: revision ${revision} is not delivered in order`);
      this.#model.applied(`m${machine.id}`, revision, of, this.#timeline.nowMs);
    }
    assertInvariant(
      next === upTo + 1,
      () => `m${machine.id}: revisions up to ${upTo} were announced, but not delivered`,
    );
  }

  #ended(machine: Machine, why: string): void {
    this.#count(`ends: ${why.replace(/:.*/s, "")}`);
    if (this.#isHealed && this.#away.has(machine)) return;
    const { from, to } = restartMs;
    const delayMs = machine.restartDelayMs ?? this.#random.skewed(from, to);
    machine.restartDelayMs = undefined;
    this.#timeline.after(this.#isHealed ? from : delayMs, () => {
      if (!this.#away.has(machine)) machine.start();
    });
  }

  // --- Recovery

  #heal(): void {
    this.#options.trace?.(this.#timeline.nowMs, "healed");
    this.#isHealed = true;
    this.#nemesis.stop();
    this.#network.calm();
    this.#leaveSomeAway();
    for (const machine of this.#cluster.usable) {
      machine.calm();
      if (!this.#away.has(machine)) machine.start();
    }
  }

  /** Keeps a minority of the voters down; the rest must work without them. */
  #leaveSomeAway(): void {
    const voters = this.#raft.configuration?.voters ?? [];
    if (!this.#profile.isCoreHealedOnly || voters.length !== 1 || this.#cluster.up.length === 0) return;
    const isSettled = this.#cluster.usable.every(
      ({ member }) => member === undefined || isSameVoters(member.status().configuration.voters, voters),
    );
    const machines = voters[0]!.map((id) => this.#cluster.machines.get(id)!);
    if (!isSettled || machines.some(({ state }) => state === "lost" || state === "removed")) return;
    for (const machine of machines.slice(0, Math.floor((machines.length - 1) / 2))) {
      machine.crash("it stays away");
      this.#away.add(machine);
    }
  }

  /** Returns the machines whose members must agree. */
  #core(): readonly Machine[] {
    const configuration = this.#cluster.configuration ?? this.#raft.configuration;
    const ids = [...(configuration?.voters.flat() ?? []), ...(configuration?.learners ?? [])];
    const machines = [...new Set(ids)].map((id) => this.#cluster.machines.get(id)!);
    return machines.filter((machine) => !this.#away.has(machine) && !["lost", "removed"].includes(machine.state));
  }

  #converge(): void {
    const clients = this.#clients;
    this.#await("the core does not come to rest", convergenceMs, () => this.#isAtRest());
    for (const machine of this.#core()) {
      let isServed: boolean | undefined;
      const serve = async (): Promise<void> => {
        isServed = (await clients.write(machine)) && (await clients.read(machine));
      };
      void serve();
      this.#await(`m${machine.id} answers nothing`, convergenceMs, () => isServed !== undefined);
      assertInvariant(
        isServed === true,
        () => `m${machine.id} serves nothing, although it is healed: ${this.#describe()}`,
      );
    }
    const hasLease = ({ member }: Machine): boolean => [...leaseKeys(this.#model)].length > 0 && member !== undefined;
    this.#await("leases do not run out", lapseMs, () => !this.#core().some(hasLease) && this.#isAtRest());
  }

  #isAtRest(): boolean {
    const { leader } = this.#cluster;
    const core = this.#core();
    if (leader?.member === undefined || core.length === 0) return false;
    const { committedIndex, configuration } = leader.member.status();
    if (configuration.voters.length > 1) return false;
    return core.every(({ state, member }) => {
      if (state !== "up") return false;
      const status = member!.status();
      return status.appliedIndex === committedIndex && status.pendingProposals === 0 && status.leader === leader.id;
    });
  }

  #await(what: string, forMs: number, isSo: () => boolean): void {
    const untilMs = this.#timeline.nowMs + forMs;
    while (!isSo() && this.#timeline.nowMs < untilMs) this.#timeline.run(this.#timeline.nowMs + pollIntervalMs);
    assertInvariant(isSo(), () => `${what}: ${this.#describe()}`);
  }

  #describe(): string {
    return [...this.#cluster.machines.values()]
      .map(({ id, state, member }) => {
        const status = member?.status();
        if (status === undefined) return `m${id} ${state}`;
        const { role, term, leader, committedIndex, appliedIndex, revision, pendingProposals } = status;
        const { voters, learners } = status.configuration;
        const location = `voters ${voters.map((list) => list.join(",")).join(" & ")} learners ${learners.join(",")}`;
        const log = `committed ${committedIndex} applied ${appliedIndex} revision ${revision} pending ${pendingProposals}`;
        return `m${id} ${role} of m${leader} in term ${term}, ${log}, ${location}`;
      })
      .join("; ");
  }

  // --- Checks

  /** Compares all members at the same instant, because a member outside the core may still cause a write. */
  #checkStates(): void {
    const everything = { key: "\0", rangeEnd: "\0", serializable: true };
    const { last } = this.#model;
    const expected = this.#model.range(everything, last);
    const said: string[] = [];
    const core = this.#core();
    for (const { id, member } of core) {
      void member!.storage.range(everything).then(({ kvs, revision }) => {
        const isSame = revision === last && isSameList(kvs, expected.kvs, isSameKeyValue);
        said.push(isSame ? "" : `m${id} has ${formatForDebug(kvs)} at ${revision}, not ${formatForDebug(expected)}`);
      });
    }
    this.#options.settle();
    assertInvariant(said.length === core.length, () => "a member does not answer a serializable read at once");
    for (const text of said) assertInvariant(text === "", () => text);
    const digests = new Set(core.map(({ member }) => member!.status().stateDigest));
    assertInvariant(digests.size === 1, () => `the states of members add up to ${[...digests].join(" and ")}`);
    const compacted = new Set(core.map(({ member }) => member!.status().compactRevision));
    assertInvariant(compacted.size === 1, () => `members are compacted differently: ${[...compacted].join(", ")}`);
  }

  #check(): void {
    const { operations, watches, leases } = this.#clients;
    checkOperations(operations, this.#model);
    for (const watch of watches) checkWatch(watch, this.#model);
    checkLeases(leases, this.#model, this.#profile.clockDriftMax);
  }

  #hasEnoughAnswers(): boolean {
    const count = (type: "txn" | "range"): number =>
      this.#clients.operations.filter(({ answer }) => answer.type === type).length;
    return count("txn") >= writesMin && count("txn") + count("range") >= answersMin;
  }

  #count(what: string, by = 1): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + by);
  }

  #report(): SimulationReport {
    const { operations, watches, leases } = this.#clients;
    const { sent, lost, doubled, blocked, streams, brokenStreams } = this.#network.counts;
    const told = watches.reduce((sum, watch) => sum + watch.told.length, 0);
    return {
      seed: this.#options.seed,
      size: this.#profile.size,
      simulatedMs: this.#timeline.nowMs,
      turns: this.#timeline.turns,
      counts: {
        operations: operations.length,
        writes: this.#clients.acknowledged,
        reads: operations.filter(({ answer }) => answer.type === "range").length,
        unknown: operations.filter(({ answer }) => answer.type === "unknown").length,
        revisions: this.#model.last,
        terms: this.#raft.terms,
        committed: this.#raft.committed,
        watches: watches.length,
        told,
        leases: leases.length,
        sent,
        lost,
        doubled,
        blocked,
        streams,
        brokenStreams,
        ...Object.fromEntries(this.#nemesis.counts),
        ...Object.fromEntries(this.#counts),
      },
    };
  }
}

function isVote(said: PeerMessage | undefined): boolean {
  if (said?.type !== "raft" || said.message.type !== "voteResponse") return false;
  return said.message.granted && !said.message.isPreVote;
}

function isSameVoters(left: readonly (readonly MemberId[])[], right: readonly (readonly MemberId[])[]): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}

function* leaseKeys(model: StoreModel): Generator<string> {
  for (const { key } of model.range({ key: "lease/", rangeEnd: "lease0" }, model.last).kvs) yield key;
}
