/** Injects faults and performs operator actions while clients send requests. */
import type { CrashPoint } from "#store/member/index.ts";
import type { MemberId, Membership } from "#store/raft/index.ts";
import type { Cluster } from "./cluster.ts";
import type { Machine } from "./machine.ts";
import type { SimNetwork } from "./network.ts";
import type { SimProfile } from "./profile.ts";
import type { SeededRandom } from "./random.ts";
import type { Timeline } from "./timeline.ts";

export interface NemesisOptions {
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly profile: SimProfile;
  readonly cluster: Cluster;
  readonly network: SimNetwork;
  readonly trace: (text: string) => void;
}

export const crashPoints: readonly CrashPoint[] = [
  "beforePersist",
  "afterPersist",
  "beforeSend",
  "afterSend",
  "beforeApply",
  "afterApply",
  "beforeSnapshot",
  "afterSnapshot",
  "snapshotReceived",
  "beforeInstall",
  "afterInstall",
  "compact",
  "leaseExpired",
  "configuration",
];

export class Nemesis {
  /** Number of times each fault was injected. */
  readonly counts = new Map<string, number>();
  readonly #options: NemesisOptions;
  #isOver = false;
  /** Whether a membership change is in progress. Like an operator, the nemesis makes one change at a time. */
  #isChanging = false;

  constructor(options: NemesisOptions) {
    this.#options = options;
  }

  start(): void {
    const { faults } = this.#options.profile;
    this.#often("crash", faults.crashEverySeconds, (random) => this.#crash(random));
    this.#often("arm a point", faults.crashAtPointEverySeconds, (random) => this.#armCrashPoint(random));
    this.#often("pause", faults.pauseEverySeconds, (random) => this.#pause(random));
    this.#often("partition", faults.partitionEverySeconds, (random) => this.#partition(random));
    this.#often("slow link", faults.slowLinkEverySeconds, (random) => this.#slowLink(random));
    this.#often("broken connection", faults.breakConnectionEverySeconds, (random) => this.#breakConnection(random));
    this.#often("clock jump", faults.clockJumpEverySeconds, (random) => this.#jump(random));
    this.#often("full disk", faults.fullDiskEverySeconds, (random) => this.#fill(random));
    this.#often("damage", faults.damageEverySeconds, (random) => this.#damage(random));
    this.#often("hanging disk", faults.hangingDiskEverySeconds, (random) => this.#hangDisk(random));
    this.#often("forgetful disk", faults.forgetEverySeconds, (random) => this.#forget(random));
    this.#often("membership", faults.membershipEverySeconds, (random) => this.#changeMembership(random));
    this.#often("disturbed election", faults.electionEverySeconds, (random) => this.#disturbElection(random));
    this.#often("transfer", faults.transferEverySeconds, (random) => this.#transfer(random));
  }

  stop(): void {
    this.#isOver = true;
  }

  elected(machine: Machine): void {
    const { random, profile, timeline } = this.#options;
    if (!random.chance(profile.faults.newLeaderCrashChance)) return;
    const { process } = machine;
    machine.restartDelayMs = random.skewed(50, 3_000);
    timeline.after(random.skewed(0, 300), () => {
      if (this.#isOver || machine.process !== process) return;
      this.count("end of a new leader");
      machine.crash("killed");
    });
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  #often(what: string, everySeconds: number, action: (random: SeededRandom) => boolean): void {
    if (everySeconds === 0) return;
    const { timeline } = this.#options;
    const random = this.#options.random.fork(what);
    const next = (): void => {
      timeline.after(random.between(0.2, 1.8) * everySeconds * 1000, () => {
        if (this.#isOver) return;
        if (action(random)) this.count(what);
        next();
      });
    };
    next();
  }

  // --- Processes

  #crash(random: SeededRandom): boolean {
    const { up } = this.#options.cluster;
    if (up.length === 0) return false;
    if (!random.chance(0.25)) {
      random.pick(up).crash("killed");
      return true;
    }
    // Simulate a power failure, with the leader restarting last. The followers must have every acknowledged write.
    const { leader } = this.#options.cluster;
    if (leader !== undefined) leader.restartDelayMs = random.between(3_000, 8_000);
    for (const victim of up) victim.crash("killed");
    this.count("power failure");
    return true;
  }

  #armCrashPoint(random: SeededRandom): boolean {
    const { up } = this.#options.cluster;
    if (up.length === 0) return false;
    random.pick(up).armCrashPoint(random.pick(crashPoints));
    return true;
  }

  /** Crashes the leader. Most members then crash right after voting, and restart quickly. */
  #disturbElection(random: SeededRandom): boolean {
    const { leader, up } = this.#options.cluster;
    if (leader === undefined) return false;
    for (const machine of up) machine.isEndedByVote = random.chance(0.8);
    leader.restartDelayMs = random.between(500, 4_000);
    leader.crash("killed");
    return true;
  }

  #pause(random: SeededRandom): boolean {
    const { cluster, timeline, trace } = this.#options;
    const machine = random.chance(0.5) ? cluster.leader : random.pick([...cluster.machines.values()]);
    const process = machine?.process;
    if (process === undefined || process.isDead || process.isPaused) return false;
    const forMs = random.skewed(50, 8_000);
    trace(`m${machine!.id} is stopped for ${forMs.toFixed(0)} ms`);
    process.pause();
    timeline.after(forMs, () => process.resume());
    return true;
  }

  #jump(random: SeededRandom): boolean {
    const running = [...this.#options.cluster.machines.values()].filter(({ isAlive }) => isAlive);
    if (running.length === 0) return false;
    random.pick(running).process!.setClockWrong(random.between(-60_000, 60_000));
    return true;
  }

  // --- Network

  #partition(random: SeededRandom): boolean {
    const { cluster, network, timeline, trace } = this.#options;
    const ids = cluster.usable.map(({ id }) => id);
    if (ids.length < 2) return false;
    const alone = random.chance(0.5) ? [cluster.leader?.id ?? random.pick(ids)] : ids.filter(() => random.chance(0.5));
    const others = ids.filter((id) => !alone.includes(id));
    const pairs = alone.flatMap((left) => others.map((right) => [left, right] as const));
    if (pairs.length === 0) return false;
    const kind = random.pick(["both", "both", "out", "in", "some"] as const);
    const cuts = pairs.flatMap(([left, right]) => cutsOf(kind, left, right, random));
    for (const [from, to] of cuts) network.cut(from, to);
    // Sometimes long enough for the other members to discard entries that the isolated member needs.
    const forMs = random.chance(0.2) ? random.between(5_000, 15_000) : random.skewed(100, 6_000);
    trace(`partition (${kind}): ${alone.join(",")} | ${others.join(",")} for ${forMs.toFixed(0)} ms`);
    timeline.after(forMs, () => {
      for (const [from, to] of cuts) network.heal(from, to);
      trace(`partition of ${alone.join(",")} is over`);
    });
    return true;
  }

  #slowLink(random: SeededRandom): boolean {
    const { cluster, network, timeline } = this.#options;
    const ids = cluster.usable.map(({ id }) => id);
    if (ids.length < 2) return false;
    const from = random.pick(ids);
    const to = random.pick(ids);
    network.slow(from, to, random.between(20, 800));
    timeline.after(random.between(500, 6_000), () => network.slow(from, to, 0));
    return true;
  }

  #breakConnection(random: SeededRandom): boolean {
    const { cluster, network } = this.#options;
    const ids = cluster.usable.map(({ id }) => id);
    if (ids.length < 2) return false;
    network.breakConnection(random.pick(ids), random.pick(ids));
    return true;
  }

  // --- Disks

  #fill(random: SeededRandom): boolean {
    const { cluster, timeline, trace } = this.#options;
    const machines = cluster.usable;
    if (machines.length === 0) return false;
    const machine = random.pick(machines);
    machine.limitFreeSpace(random.skewed(0, 400_000));
    const forMs = random.skewed(200, 8_000);
    trace(`the disk of m${machine.id} is nearly full for ${forMs.toFixed(0)} ms`);
    timeline.after(forMs, () => machine.limitFreeSpace(Number.POSITIVE_INFINITY));
    return true;
  }

  #hangDisk(random: SeededRandom): boolean {
    const { cluster, trace } = this.#options;
    if (cluster.up.length === 0) return false;
    const machine = random.pick(cluster.up);
    const forMs = random.skewed(100, 8_000);
    trace(`the disk of m${machine.id} hangs for ${forMs.toFixed(0)} ms`);
    machine.hangDisk(forMs);
    return true;
  }

  /** Destroys a member permanently and replaces it, provided the cluster can work without it. */
  #damage(random: SeededRandom): boolean {
    const { cluster, trace } = this.#options;
    if (this.#isChanging || random.chance(0.2)) return false;
    const voters = this.#settledVoters();
    if (voters === undefined || voters.length < 3) return false;
    const machines = voters.map((id) => cluster.machines.get(id)!);
    if (machines.some(({ state }) => state === "lost")) return false;
    const victim = random.pick(machines);
    if (random.chance(0.5)) {
      victim.lose();
    } else {
      victim.crash("it is taken down");
      if (!victim.flipBit(random)) victim.lose();
      else victim.start();
    }
    trace(`m${victim.id} is to be replaced`);
    void this.#replace(victim);
    return true;
  }

  /** Only one disk loses synced writes at a time, because a majority of the voters must retain them. */
  #forget(random: SeededRandom): boolean {
    const { cluster } = this.#options;
    const victims = cluster.up;
    if (victims.length === 0 || cluster.usable.some(({ isForgetful }) => isForgetful)) return false;
    const victim = random.chance(0.4) ? (cluster.leader ?? random.pick(victims)) : random.pick(victims);
    // Longer than an election, because a real machine does not reboot any faster.
    victim.restartDelayMs = random.between(3_000, 6_000);
    if (random.chance(0.3)) victim.damageLastRecord();
    else victim.forget(1 + random.integer(random.pick([2, 10, 60])));
    return true;
  }

  async #replace(victim: Machine): Promise<void> {
    const { timeline, cluster } = this.#options;
    this.#isChanging = true;
    let replacement: Machine | undefined;
    while (!this.#isOver && this.#isChanging) {
      await timeline.sleep(500);
      // The flipped bit was in data that is never read.
      if (victim.state === "up") break;
      if (victim.state !== "lost") continue;
      replacement ??= cluster.add();
      const isDone = await this.#swap(victim.id, replacement.id);
      if (isDone) break;
    }
    this.#isChanging = false;
  }

  async #swap(gone: MemberId, replacement: MemberId): Promise<boolean> {
    const { cluster } = this.#options;
    await cluster.change(({ voters, learners }) => {
      if (voters.includes(replacement) || learners.includes(replacement)) return undefined;
      return { voters, learners: [...learners, replacement] };
    });
    return cluster.change(({ voters, learners }) => {
      if (!learners.includes(replacement)) return undefined;
      return { voters: [...without(voters, gone), replacement], learners: without(learners, replacement) };
    });
  }

  /** Returns the voters, if all running members agree on them. */
  #settledVoters(): readonly MemberId[] | undefined {
    const seen = this.#options.cluster.up.map(({ member }) => JSON.stringify(member!.status().configuration.voters));
    if (new Set(seen).size !== 1) return undefined;
    const voters = JSON.parse(seen[0]!) as MemberId[][];
    const isEnough = voters.length === 1 && this.#options.cluster.up.length > voters[0]!.length / 2;
    return isEnough ? voters[0] : undefined;
  }

  // --- Operators

  #changeMembership(random: SeededRandom): boolean {
    if (this.#isChanging) return false;
    this.#isChanging = true;
    void this.#changeOnce(random).finally(() => (this.#isChanging = false));
    return true;
  }

  async #changeOnce(random: SeededRandom): Promise<void> {
    const { cluster } = this.#options;
    const { configuration } = cluster;
    if (configuration === undefined) return;
    const size = configuration.voters.flat().length + configuration.learners.length;
    const newcomer = size < 5 && random.chance(0.6) ? cluster.add() : undefined;
    const before = new Set([...configuration.voters.flat(), ...configuration.learners]);
    const isDone = await cluster.change((now) => this.#invent(now, newcomer, random));
    if (!isDone) {
      // The outcome is unknown, so no machine is retired.
      return;
    }
    const after = cluster.configuration;
    if (after === undefined) return;
    const members = new Set([...after.voters.flat(), ...after.learners]);
    for (const id of before) if (!members.has(id)) void this.#retireSoon(id, random);
  }

  #invent(
    { voters, learners }: Membership,
    newcomer: Machine | undefined,
    random: SeededRandom,
  ): Membership | undefined {
    if (newcomer !== undefined) return { voters, learners: [...learners, newcomer.id] };
    const promoted = learners.filter(() => random.chance(0.7));
    const demoted = voters.filter(() => random.chance(0.2));
    const removed = [...voters, ...learners].filter(() => random.chance(0.15));
    const next = {
      voters: [...voters, ...promoted].filter((id) => !demoted.includes(id) && !removed.includes(id)),
      learners: [...learners, ...demoted].filter((id) => !promoted.includes(id) && !removed.includes(id)),
    };
    return next.voters.length === 0 ? undefined : next;
  }

  /** Sometimes shuts a removed member down after a delay. While it runs, it must not disrupt the cluster. */
  async #retireSoon(id: MemberId, random: SeededRandom): Promise<void> {
    const { cluster, timeline } = this.#options;
    if (random.chance(0.5)) return;
    await timeline.sleep(random.between(0, 5_000));
    cluster.machines.get(id)?.retire();
  }

  #transfer(random: SeededRandom): boolean {
    const { leader, configuration } = this.#options.cluster;
    const others = configuration?.voters.flat().filter((id) => id !== leader?.id) ?? [];
    if (leader === undefined || others.length === 0) return false;
    const to = random.pick(others);
    this.#options.trace(`m${leader.id} transfers leadership to m${to}`);
    leader.process!.enter(() => void leader.member?.transferLeadership(to));
    return true;
  }
}

function cutsOf(
  kind: "both" | "out" | "in" | "some",
  left: MemberId,
  right: MemberId,
  random: SeededRandom,
): (readonly [MemberId, MemberId])[] {
  const out = [left, right] as const;
  const back = [right, left] as const;
  if (kind === "both") return [out, back];
  if (kind === "some") return [out, back].filter(() => random.chance(0.5));
  return kind === "out" ? [out] : [back];
}

function without(ids: readonly MemberId[], gone: MemberId): readonly MemberId[] {
  return ids.filter((id) => id !== gone);
}
