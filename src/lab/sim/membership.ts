/**
 * Simulates an administrator who adds, promotes, demotes and removes servers, on the real store and the real membership
 * code. Commands also run while servers are down, concurrently, and interrupted by a crash. Each run ends with
 * damaged replicas, which their servers replace.
 */
import { equalJson, repeat } from "#lib/base/index.ts";
import {
  handleStoreFailure,
  LeaderTaskRunner,
  MembershipReconciler,
  type NodeRecord,
  putNodeRecord,
  readNodeRecords,
  registerServer,
  RoleChangeError,
  RoleChanger,
  RaftTermElection,
} from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import { assertInvariant, InvariantViolation } from "./checkers/violation.ts";
import { type CallOutcome, Cluster } from "./cluster.ts";
import type { Machine, MemberObserver } from "./machine.ts";
import { SimNetwork } from "./network.ts";
import { randomSimProfile } from "./profile.ts";
import { SeededRandom } from "./random.ts";
import type { SimulationReport, SimulationOptions } from "./simulation.ts";
import { Timeline } from "./timeline.ts";

interface Command {
  readonly verb: "promote" | "demote" | "remove";
  readonly target: Machine;
  /** The server that handles the request. For `agent leave`, this is the target. */
  readonly via: Machine;
}

type Outcome = "succeeded" | "refused" | "unfinished";

const stepsPerRun = 16;
const damagesPerRun = 3;
const serversMax = 6;
const maxVoters = 5;
/** Time allowed for an election, or for the leader to finish its changes. */
const settleMs = 15_000;
const commandMsMax = 90_000;
const pollMs = 100;

export class MembershipSimulation {
  readonly #seed: number;
  readonly #random: SeededRandom;
  readonly #timeline: Timeline;
  readonly #cluster: Cluster;
  readonly #trace: (text: string) => void;
  readonly #counts: Record<string, number> = {};
  /** The servers that have joined, and whose removal has not been confirmed. */
  readonly #servers = new Set<Machine>();
  #acknowledgedWrites = 0;

  constructor({ seed, settle, trace }: SimulationOptions) {
    this.#seed = seed;
    const random = (this.#random = new SeededRandom(seed));
    const timeline = (this.#timeline = new Timeline(settle));
    this.#trace = (text) => trace?.(timeline.nowMs, text);
    const drawn = randomSimProfile(random.fork("profile"));
    // Links and disks are slow but reliable, so that a command on a healthy cluster has no excuse to fail.
    const profile = {
      ...drawn,
      size: 1,
      network: { ...drawn.network, lossChance: 0, lateChance: 0, breakSnapshotChance: 0 },
      disk: { ...drawn.disk, failChance: 0, crashChance: 0 },
      clockDriftMax: 0.01,
      recoveryTicks: 30,
    };
    const network = new SimNetwork({
      timeline,
      random: random.fork("network"),
      profile: profile.network,
      onSend: ignore,
    });
    const observer = { ...indifferentObserver, trace: this.#trace, onStarted: runLeaderTasks };
    this.#cluster = new Cluster({ timeline, random, profile, network, observer });
  }

  /** Throws Violation, or the error that aborted the run. */
  run(): SimulationReport {
    const timeline = this.#timeline;
    this.#join(this.#cluster.add({ clusterInit: true }));
    for (let more = this.#random.integer(serversMax); more > 0; more--) this.#join(this.#cluster.add());
    for (let step = 0; step < stepsPerRun; step++) {
      if (this.#servers.size < serversMax && this.#random.chance(0.3)) this.#join(this.#cluster.add());
      else this.#administer();
      this.#checkHealed();
    }
    for (let step = 0; step < damagesPerRun; step++) this.#damage();
    return {
      seed: this.#seed,
      size: this.#servers.size,
      simulatedMs: timeline.nowMs,
      turns: timeline.turns,
      counts: this.#counts,
    };
  }

  #join(machine: Machine): void {
    this.#note("join", `m${machine.id}`);
    this.#askLeader(({ storage }) => putNodeRecord(storage, recordOf(machine)));
    this.#servers.add(machine);
    this.#checkHealed();
  }

  #administer(): void {
    const random = this.#random;
    const isDegraded = this.#servers.size > 1 && random.chance(0.4);
    const before = this.#records();
    const voters = this.#cluster.configuration!.voters[0]!;
    if (isDegraded) {
      do random.pick(this.#cluster.up).crash("power cut");
      while (this.#cluster.up.length > 2 && random.chance(0.3));
      // The leader may or may not have noticed.
      this.#pass(random.pick([0, 500, 6_000]));
    }
    const hasQuorum = this.#cluster.up.filter(({ id }) => voters.includes(id)).length > voters.length / 2;
    const commands = Array.from({ length: random.chance(0.2) ? 2 : 1 }, () => this.#drawCommand());
    const running = Promise.all(commands.map((command) => this.#execute(command)));
    const isInterrupted = random.chance(0.25);
    if (isInterrupted) this.#interrupt(commands[0]!);
    const outcomes = this.#wait(running);
    // The servers that are down stay down for this write, and the removed servers are gone for good.
    if (hasQuorum) this.#write();
    this.#checkHealed();
    if (outcomes.every((outcome) => outcome === "refused"))
      assertInvariant(equalJson(this.#records(), before), () => "a refused command changed the records");
    const isUndisturbed = !isDegraded && !isInterrupted && commands.length === 1;
    for (const [index, command] of commands.entries()) {
      const outcome = outcomes[index]!;
      if (isUndisturbed || (outcome === "succeeded" && commands.length === 1)) this.#checkResult(command, outcome);
      else if (outcome === "unfinished") this.#complete(command);
    }
  }

  /** Destroys replicas while a lagging server lacks the last writes, which may then survive on a single disk. */
  #damage(): void {
    const random = this.#random;
    const voters = this.#cluster.configuration?.voters.flat() ?? [];
    const toleratedCount = Math.floor(voters.length / 2);
    const candidates = this.#records().filter(
      ({ memberId, replacements = [] }) =>
        replacements.length < 2 && (toleratedCount > 0 || !voters.includes(memberId)),
    );
    if (candidates.length === 0) return;
    const victims = new Set(Array.from({ length: Math.max(1, toleratedCount) }, () => random.pick(candidates)));

    if (toleratedCount > 0 && random.chance(0.6)) random.pick(this.#cluster.up).crash("power cut");
    this.#write();
    for (const { memberId } of victims) {
      const machine = this.#cluster.machines.get(memberId);
      if (machine) this.#discard(machine);
      this.#note("damage", `m${memberId}`);
    }

    if (this.#cluster.up.filter(({ id }) => voters.includes(id)).length <= toleratedCount) {
      this.#note("damage without a quorum", `${victims.size} replicas`);
      assertInvariant(this.#requestReplacements(victims).length === 0, () => "a replica was replaced without a quorum");
    }
    for (const machine of this.#servers) machine.start();
    this.#replace(victims);
    this.#checkHealed();
  }

  #replace(victims: Set<NodeRecord>): void {
    for (const endMs = this.#timeline.nowMs + commandMsMax; victims.size > 0; this.#pass(1_000)) {
      assertInvariant(this.#timeline.nowMs < endMs, () => "a damaged replica was not replaced");
      const [granted, second] = this.#requestReplacements(victims);
      assertInvariant(second === undefined, () => "two replicas are replaced at the same time");
      // The server may crash before it has saved the answer.
      if (granted === undefined || this.#random.chance(0.2)) continue;

      const { victim, memberId } = granted;
      const isVoter = this.#cluster.up.some(({ member }) =>
        member?.status().configuration.voters.flat().includes(memberId),
      );
      assertInvariant(!isVoter, () => `m${memberId} is a voter that has forgotten its log`);
      const machine = this.#cluster.add({}, memberId);
      this.#servers.add(machine);
      this.#write();
      this.#waitUntil("a new replica does not catch up", () => (machine.member?.status().appliedIndex ?? 0) > 0);
      this.#askLeader(({ storage }) => registerServer(storage, { ...victim, memberId }));
      victims.delete(victim);
      this.#note("replacement", `m${victim.memberId} by m${memberId}`);
    }
  }

  /** Sends the requests concurrently, and returns those that were granted. */
  #requestReplacements(victims: ReadonlySet<NodeRecord>) {
    if (this.#cluster.up.length === 0) return [];
    const requests = Array.from(victims, async (victim) => {
      const via = this.#random.pick(this.#cluster.up);
      const world = via.process?.world;
      if (world === undefined) return [];
      const failed = { name: victim.name, memberId: victim.memberId, detail: "damaged", wantsReplacement: true };
      const outcome = await this.#cluster.call(via, commandMsMax, (member) =>
        handleStoreFailure({ world, storage: member.storage, member }, failed),
      );
      return outcome.type === "done" && outcome.value.type === "granted"
        ? [{ victim, memberId: outcome.value.memberId }]
        : [];
    });
    if (this.#random.chance(0.2)) this.#interrupt({ via: this.#random.pick(this.#cluster.up) });
    return this.#wait(Promise.all(requests)).flat();
  }

  #drawCommand(): Command {
    const random = this.#random;
    const target = (random.chance(0.3) && this.#cluster.leader) || random.pick([...this.#servers]);
    const via = target.isAlive && random.chance(0.6) ? target : random.pick(this.#cluster.up);
    return { verb: random.pick(["promote", "promote", "demote", "remove", "remove"]), target, via };
  }

  #interrupt({ via }: Pick<Command, "via">): void {
    this.#pass(this.#random.skewed(1, 3_000));
    const victim = (this.#random.chance(0.5) && this.#cluster.leader) || via;
    this.#note("interruption", `m${victim.id}`);
    victim.crash("interruption");
    this.#pass(this.#random.between(0, 2_000));
    victim.start();
  }

  async #execute({ verb, target, via }: Command): Promise<Outcome> {
    this.#trace(`${verb} m${target.id} via m${via.id}`);
    const called = await this.#cluster.call(via, commandMsMax, async (member): Promise<Outcome> => {
      const roles = new RoleChanger({ world: via.process!.world, storage: member.storage, member, maxVoters });
      try {
        if (verb === "remove") await roles.remove(recordOf(target));
        else await roles.assign(recordOf(target), verb === "promote" ? "voter" : "learner");
        return "succeeded";
      } catch (error) {
        if (!(error instanceof RoleChangeError)) throw error;
        this.#trace(error.message);
        return error.type === "Refused" ? "refused" : "unfinished";
      }
    });
    const outcome = called.type === "done" ? called.value : "unfinished";
    this.#note(`${verb} ${outcome}`, `m${target.id}`);
    if (verb === "remove" && outcome === "succeeded") this.#discard(target);
    return outcome;
  }

  /** Repeats an interrupted command on the healed cluster. */
  #complete(command: Command): void {
    if (!this.#servers.has(command.target)) return;
    const outcome = this.#wait(this.#execute({ ...command, via: this.#random.pick(this.#cluster.up) }));
    this.#checkHealed();
    this.#checkResult(command, outcome);
  }

  /** On a healthy cluster, a command may fail only if no other server is willing to vote. */
  #checkResult({ verb, target }: Command, outcome: Outcome): void {
    const records = this.#records();
    const isNeeded = records.every(
      ({ memberId, requestedRole }) => memberId === target.id || requestedRole === "learner",
    );
    if (outcome === "refused" && verb !== "promote" && isNeeded) return;
    assertInvariant(outcome === "succeeded", () => `${verb} m${target.id} was ${outcome} on a healthy cluster`);
    const { voters, learners } = this.#cluster.configuration!;
    const role = voters.flat().includes(target.id) ? "voter" : learners.includes(target.id) ? "learner" : "non-member";
    const promised = { promote: "voter", demote: "learner", remove: "non-member" }[verb];
    assertInvariant(role === promised, () => `${verb} m${target.id} succeeded, but it is a ${role}`);
  }

  /** Starts all servers, and checks that the members come to match the records and have all acknowledged writes. */
  #checkHealed(): void {
    for (const machine of this.#servers) machine.start();
    this.#write();
    const records = this.#records();
    // An interrupted removal may have taken effect.
    for (const machine of this.#servers)
      if (!records.some(({ memberId }) => memberId === machine.id)) this.#discard(machine);
    const willing = records.filter(({ requestedRole }) => requestedRole !== "learner").map(({ memberId }) => memberId);
    const voterCount = [5, 3, 1].find((count) => count <= willing.length);
    const volunteers = records
      .filter(({ requestedRole }) => requestedRole === "promoted")
      .map(({ memberId }) => memberId);
    this.#waitUntil("the members do not match the records", () => {
      const { voters: [voters = [], outgoing] = [], learners = [] } = this.#cluster.configuration ?? {};
      const statuses = Array.from(this.#servers, ({ member }) => member?.status());
      const leader = this.#cluster.leader?.member!.status();
      return (
        outgoing === undefined &&
        voters.length === voterCount &&
        voters.length + learners.length === records.length &&
        voters.every((id) => willing.includes(id)) &&
        voters.filter((id) => volunteers.includes(id)).length === Math.min(voterCount, volunteers.length) &&
        statuses.every(
          (each) =>
            each?.appliedIndex === leader!.committedIndex && equalJson(each.configuration, leader!.configuration),
        )
      );
    });
    this.#write();
    const { count } = this.#askLeader(({ storage }) =>
      storage.range({ key: "/rows/", rangeEnd: "/rows0", countOnly: true }),
    );
    assertInvariant(
      count === this.#acknowledgedWrites,
      () => `${count} of ${this.#acknowledgedWrites} acknowledged writes exist`,
    );
  }

  #discard(machine: Machine): void {
    machine.lose();
    this.#servers.delete(machine);
  }

  #write(): void {
    const put = { type: "put", key: `/rows/${this.#acknowledgedWrites}`, value: new Uint8Array(1) } as const;
    this.#askLeader(({ storage }) => storage.txn({ compare: [], success: [put], failure: [] }));
    this.#acknowledgedWrites++;
  }

  #records(): readonly NodeRecord[] {
    return this.#askLeader(({ storage }) => readNodeRecords(storage));
  }

  #askLeader<T>(request: (member: Member) => Promise<T>): T {
    for (const endMs = this.#timeline.nowMs + settleMs; this.#timeline.nowMs < endMs; this.#pass(pollMs)) {
      const { leader } = this.#cluster;
      const outcome: CallOutcome<T> | undefined = leader && this.#wait(this.#cluster.call(leader, settleMs, request));
      if (outcome?.type === "done") return outcome.value;
    }
    throw new InvariantViolation("the store has lost its quorum");
  }

  /** Advances the simulated time until `promise` resolves. */
  #wait<T>(promise: Promise<T>): T {
    const results: T[] = [];
    promise.then(
      (value) => results.push(value),
      (error: unknown) => this.#timeline.fail(error),
    );
    for (this.#pass(0); results.length === 0;) this.#pass(1);
    return results[0]!;
  }

  #waitUntil(failure: string, isDone: () => boolean): void {
    for (const endMs = this.#timeline.nowMs + settleMs; !isDone(); this.#pass(pollMs))
      assertInvariant(this.#timeline.nowMs < endMs, () => `${failure}: ${JSON.stringify(this.#cluster.configuration)}`);
  }

  #pass(ms: number): void {
    this.#timeline.run(this.#timeline.nowMs + ms);
  }

  #note(event: string, detail: string): void {
    this.#counts[event] = (this.#counts[event] ?? 0) + 1;
    this.#trace(`${event}: ${detail}`);
  }
}

/** Runs the membership reconciler whenever the machine's member is the leader. */
function runLeaderTasks(machine: Machine): void {
  const { world } = machine.process!;
  const member = machine.member!;
  const { storage } = member;
  const tasks = new LeaderTaskRunner({
    world,
    async start(leaderKey) {
      const reconciler = new MembershipReconciler({
        world,
        storage,
        leaderKey,
        member,
        maxVoters,
        replaceAfterMs: 60_000,
        stateOfWorker: async () => ({ isReady: false, peers: [] }),
        publish: async () => undefined,
      });
      await reconciler.start();
      return reconciler;
    },
  });
  const election = new RaftTermElection(world);
  election.start(storage, `m${machine.id}`, tasks);
  repeat(world.clock, pollMs, () => {
    const { role, term } = member.status();
    election.setTerm(role === "leader" ? term : undefined);
  });
}

const recordOf = ({ id }: Machine): NodeRecord => ({
  name: `m${id}`,
  role: "server",
  requestedRole: "auto",
  memberId: id,
  peerAddress: `m${id}:2380`,
  address: `m${id}`,
  endpoint: "",
  apiPort: 6443,
  etcdAddress: "",
  zone: "",
  isEligible: true,
});

const ignore = (): void => undefined;

/** The store's own simulation checks Raft's invariants. */
const indifferentObserver: Omit<MemberObserver, "onStarted" | "trace"> = {
  onFound: ignore,
  onCommitted: ignore,
  onInstalled: ignore,
  onLeader: ignore,
  onEvents: ignore,
  onRemoved: ignore,
  onEntriesLost: ignore,
  onForgotten: ignore,
  onEnded: ignore,
  onCrashPoint: ignore,
};
