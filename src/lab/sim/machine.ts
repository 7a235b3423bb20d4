/**
 * A simulated machine: a persistent disk, and the successive processes of one member. Its identity never changes. If
 * its disk is lost or damaged, it stays down and a new machine replaces it.
 */
import { AssertionError } from "#lib/base/index.ts";
import { CorruptionError, DiskError, FaultyDisk, LocalConsensus, openMember } from "#store/member/index.ts";
import type {
  CommittedEntry,
  ConsensusInitialState,
  DiskOperation,
  DiskFault,
  RecoveredLog,
  ConsensusHostEvents,
  Member,
  MemberOrigin,
  CrashPoint,
} from "#store/member/index.ts";
import type { MemberId } from "#store/raft/index.ts";
import type { StorageError, StorageEvent } from "#store/mvcc/index.ts";
import type { SimNetwork } from "./network.ts";
import { SimProcess } from "./process.ts";
import type { SimProfile } from "./profile.ts";
import type { SeededRandom } from "./random.ts";
import type { Timeline } from "./timeline.ts";

/** Receives everything the simulation observes about members, other than client responses. */
export interface MemberObserver {
  onStarted(machine: Machine): void;
  /** Reports the state that a process recovered from its disk. */
  onFound(machine: Machine, found: RecoveredRaftState): void;
  onCommitted(machine: Machine, entries: readonly CommittedEntry[]): void;
  /** A snapshot replaced the state. */
  onInstalled(machine: Machine, index: number): void;
  onLeader(machine: Machine, term: number): void;
  /** Reports complete revisions, as a watch on all keys delivers them. */
  onEvents(machine: Machine, events: readonly StorageEvent[], revision: number): void;
  /** The cluster told the member that it was removed. */
  onRemoved(machine: Machine): void;
  /** Some member reported that the disk of member `of` has lost entries. */
  onEntriesLost(of: MemberId): void;
  /** The disk is about to roll back to an earlier state. */
  onForgotten(machine: Machine): void;
  onEnded(machine: Machine, why: string): void;
  onCrashPoint(point: CrashPoint): void;
  trace(text: string): void;
}

export interface RecoveredRaftState {
  readonly term: number;
  /** Index of the last log entry, or the snapshot's index if there is no log. */
  readonly lastIndex: number;
}

export interface MachineOptions {
  readonly id: MemberId;
  readonly origin: MemberOrigin;
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly profile: SimProfile;
  readonly network: SimNetwork;
  readonly observer: MemberObserver;
}

export type MachineState = "down" | "opening" | "up" | "lost" | "removed";

const directory = "/data";
const restartMs = 300;
const stateCheckEntries = 16;

export class Machine {
  readonly id: MemberId;
  readonly #options: MachineOptions;
  #disk: FaultyDisk;
  #state: MachineState = "down";
  #process: SimProcess | undefined;
  #member: Member | undefined;
  #starts = 0;
  /** The process crashes when it reaches this point. */
  #armedCrashPoint: CrashPoint | undefined;
  /** A disk operation failed, so the process is allowed to exit. */
  #hasDiskFailed = false;
  #hasFlippedBit = false;
  #hasForgotten = false;
  #hasServed = false;
  #hangsUntilMs = 0;
  #isCalm = false;
  /** Whether the process crashes right after voting for another member. */
  isEndedByVote = false;
  /** Delay before the next restart. Random if undefined. */
  restartDelayMs: number | undefined;

  constructor(options: MachineOptions) {
    this.id = options.id;
    this.#options = options;
    const random = options.random.fork("disk");
    this.#disk = new FaultyDisk({
      random: () => random.float(),
      delay: (operation) => this.#diskDelay(operation, random),
      fault: () => this.#diskFault(random),
    });
  }

  get state(): MachineState {
    return this.#state;
  }

  get process(): SimProcess | undefined {
    return this.#process;
  }

  /** Undefined while the member is not serving requests. */
  get member(): Member | undefined {
    return this.#state === "up" ? this.#member : undefined;
  }

  get isAlive(): boolean {
    return this.#state === "up" || this.#state === "opening";
  }

  get disk(): FaultyDisk {
    return this.#disk;
  }

  start(): void {
    if (this.#state !== "down") return;
    const { timeline, random, profile, network, observer, id } = this.#options;
    const run = random.fork(`run ${++this.#starts}`);
    const drift = profile.clockDriftMax;
    const process = new SimProcess({
      timeline,
      random: run,
      clockRate: 1 + run.between(-drift, drift),
      onLog: (level, message, fields) => {
        if (level !== "debug") observer.trace(`m${id} ${level}: ${message} ${describe(fields)}`);
      },
    });
    this.#process = process;
    this.#state = "opening";
    this.#hasDiskFailed = false;
    observer.trace(`m${id} starts`);
    const world = process.world;
    const onCrashPoint = (point: CrashPoint): void => this.#reached(point, process);
    const { segmentSizeBytes, snapshotLogBytes, keepRevisions, recoveryTicks } = profile;
    const disk = this.#disk;
    const peers = network.transport(id, process);
    const consensus = new WatchedConsensus(
      { world, disk, directory, segmentSizeBytes, peers, onCrashPoint, recoveryTicks },
      {
        onFound: (found) => process.isDead || observer.onFound(this, found),
        onCommitted: (entries) => process.isDead || observer.onCommitted(this, entries),
        onInstalled: (index) => process.isDead || observer.onInstalled(this, index),
        onLeader: (isLeader, term) => !isLeader || process.isDead || observer.onLeader(this, term),
        onEntriesLost: (member) => process.isDead || observer.onEntriesLost(member),
      },
    );
    openMember({
      world,
      disk,
      directory,
      consensus,
      origin: this.#options.origin,
      snapshotLogBytes,
      onCrashPoint,
      stateCheckEntries,
      compaction: keepRevisions > 0 ? { type: "revisions", keep: keepRevisions } : { type: "never" },
      onFatal: (error) => process.enter(() => this.#fatal(error)),
      onRemoved: () => process.enter(() => this.#removed()),
    }).then(
      (member) => process.enter(() => this.#opened(member)),
      (error: unknown) => process.enter(() => this.#failedToOpen(error)),
    );
  }

  /** Whether the disk lost synced writes and the member has not finished recovering. */
  get isForgetful(): boolean {
    if (this.member !== undefined && !this.member.status().isRecovering) this.#hasForgotten = false;
    return this.#hasForgotten;
  }

  /** Reboots the machine and discards the writes of its last `syncs` syncs. */
  forget(syncs: number): void {
    this.#forget((disk) => disk.forget(syncs));
  }

  /** Crashes the process and corrupts the last record of its log. */
  damageLastRecord(): void {
    this.#forget((disk) => {
      const next = disk.crash();
      const newest = next.files.filter(isSegment).sort().at(-1);
      // The header of a segment is in its first sector.
      if (newest !== undefined) next.flipLastBit(newest);
      return next;
    });
  }

  #forget(end: (disk: FaultyDisk) => FaultyDisk): void {
    if (!this.isAlive) return;
    this.#options.observer.onForgotten(this);
    this.#hasForgotten = true;
    this.crash("its disk forgets", end);
  }

  /** Blocks all disk operations for `forMs`. */
  hangDisk(forMs: number): void {
    this.#hangsUntilMs = this.#options.timeline.nowMs + forMs;
  }

  /** Kills the process immediately. The disk may lose unsynced writes. */
  crash(why: string, end = (disk: FaultyDisk): FaultyDisk => this.#endHonestly(disk)): void {
    const process = this.#process;
    if (process === undefined || process.isDead || !this.isAlive) return;
    this.#state = "down";
    this.#member = undefined;
    this.#armedCrashPoint = undefined;
    this.#disk = end(this.#disk);
    process.kill();
    const { network, observer, id } = this.#options;
    network.died(id, process);
    observer.trace(`m${id} ends: ${why}`);
    observer.onEnded(this, why);
  }

  #endHonestly(disk: FaultyDisk): FaultyDisk {
    const next = disk.crash();
    if (this.#options.random.chance(this.#options.profile.faults.rebootChance)) next.restartMachine();
    return next;
  }

  /** Called after the member has sent a vote for another member. */
  voteSent(): void {
    if (!this.isEndedByVote) return;
    this.isEndedByVote = false;
    this.restartDelayMs = 10;
    this.crash("after a vote");
  }

  armCrashPoint(point: CrashPoint): void {
    this.#armedCrashPoint = point;
  }

  /** Loses the disk with all its contents. */
  lose(): void {
    this.crash("its disk is lost");
    this.#state = "lost";
  }

  /** Flips a bit where it cannot be mistaken for a torn write. Returns false if there is no suitable file. */
  flipBit(random: SeededRandom): boolean {
    const files = this.#disk.files.filter((path) => /\.(log|snapshot)$/.test(path)).sort();
    // The newest segment may end in a torn write.
    const candidates = files.filter((path) => path.endsWith(".snapshot") || path !== files.findLast(isSegment));
    if (candidates.length === 0) return false;
    const path = random.pick(candidates);
    const size = this.#disk.fileSize(path);
    if (size === 0) return false;
    this.#disk.flipBit(path, random.integer(size));
    this.#hasFlippedBit = true;
    this.#options.observer.trace(`m${this.id} a bit of ${path} flips`);
    return true;
  }

  /** Limits the bytes that can still be written. */
  limitFreeSpace(bytes: number): void {
    this.#disk.capacityBytes = this.#disk.usedBytes + bytes;
  }

  retire(): void {
    this.crash("it was removed");
    if (this.#state !== "lost") this.#state = "removed";
  }

  /** Clears all faults on this machine. */
  calm(): void {
    this.#isCalm = true;
    this.isEndedByVote = false;
    this.#armedCrashPoint = undefined;
    this.#disk.capacityBytes = Number.POSITIVE_INFINITY;
    this.#process?.resume();
  }

  #opened(member: Member): void {
    const { observer, id } = this.#options;
    this.#state = "up";
    // Until the member has served once, keep its synced data. Otherwise it could lose its entire log, which would make
    // it a new member that reuses a voter's ID.
    if (!this.#hasServed) this.#disk.keepSynced();
    this.#hasServed = true;
    this.#member = member;
    observer.trace(`m${id} serves, revision ${member.storage.revision}`);
    observer.onStarted(this);
    this.#watch(member, this.#process!);
  }

  /** Watches all of the member's events, starting at its oldest retained revision. */
  #watch(member: Member, process: SimProcess): void {
    const { observer } = this.#options;
    if (process.isDead) return;
    const startRevision = Math.max(2, member.status().compactRevision);
    member.storage.watch(
      { key: "\0", rangeEnd: "\0", startRevision, prevKv: true },
      {
        onEvents: (events, revision) => {
          if (!process.isDead) observer.onEvents(this, events, revision);
        },
        onClosed: (reason: StorageError | undefined) => {
          // History was compacted before the watch had read it.
          if (reason?.type === "Compacted") process.after(1, () => this.#watch(member, process));
        },
      },
    );
  }

  #failedToOpen(error: unknown): void {
    const { timeline, observer, id } = this.#options;
    const isExcused =
      (error instanceof CorruptionError && this.#hasFlippedBit) ||
      (error instanceof DiskError && (error.type === "NoSpace" || this.#hasDiskFailed));
    if (!isExcused) {
      timeline.fail(new Error(`m${id} does not start`, { cause: error }));
      return;
    }
    this.crash(`it does not start: ${String(error)}`);
    if (error instanceof CorruptionError) {
      this.#state = "lost";
      observer.trace(`m${id} is damaged: ${error.message}`);
    } else {
      timeline.after(restartMs, () => this.start());
    }
  }

  #fatal(error: unknown): void {
    const { timeline, id } = this.#options;
    const isExcused = error instanceof DiskError && this.#hasDiskFailed && !(error instanceof AssertionError);
    if (isExcused) this.crash(`fatal: ${String(error)}`);
    else timeline.fail(new Error(`m${id} has failed`, { cause: error }));
  }

  #removed(): void {
    const { observer, id } = this.#options;
    observer.trace(`m${id} is told that it was removed`);
    observer.onRemoved(this);
    this.retire();
  }

  #reached(point: CrashPoint, process: SimProcess): void {
    if (process.isDead) return;
    this.#options.observer.onCrashPoint(point);
    if (this.#armedCrashPoint === point) this.crash(`at ${point}`);
  }

  #diskDelay(operation: DiskOperation, random: SeededRandom): Promise<void> {
    const { profile, timeline } = this.#options;
    const { syncMs } = profile.disk;
    const hangsForMs = this.#isCalm ? 0 : Math.max(0, this.#hangsUntilMs - timeline.nowMs);
    const isSlow = operation === "sync" || operation === "syncDirectory";
    if (!isSlow && hangsForMs === 0) return Promise.resolve();
    const delay = hangsForMs + (isSlow ? random.skewed(syncMs / 2, syncMs * 4) : 0);
    return this.#process?.sleep(delay) ?? Promise.resolve();
  }

  #diskFault(random: SeededRandom): DiskFault | undefined {
    if (this.#isCalm) return undefined;
    const { failChance, crashChance } = this.#options.profile.disk;
    if (random.chance(failChance)) {
      this.#hasDiskFailed = true;
      return "fail";
    }
    if (!random.chance(crashChance)) return undefined;
    const isAfter = random.chance(0.5);
    const process = this.#process;
    if (isAfter) {
      this.#options.timeline.after(0, () => process === this.#process && this.crash("after an operation of the disk"));
      return undefined;
    }
    this.crash("before an operation of the disk");
    return "dieBefore";
  }
}

interface ConsensusObserver {
  readonly onFound: (found: RecoveredRaftState) => void;
  readonly onCommitted: (entries: readonly CommittedEntry[]) => void;
  readonly onInstalled: (index: number) => void;
  readonly onLeader: (isLeader: boolean, term: number) => void;
  readonly onEntriesLost: (member: MemberId) => void;
}

/** The production consensus implementation, extended to report to an observer. */
class WatchedConsensus extends LocalConsensus {
  readonly #observer: ConsensusObserver;
  #lastIndex = 0;

  constructor(options: ConstructorParameters<typeof LocalConsensus>[0], observer: ConsensusObserver) {
    super(options);
    this.#observer = observer;
  }

  override async open(): Promise<RecoveredLog | undefined> {
    const found = await super.open();
    this.#lastIndex = found?.lastIndex ?? 0;
    return found;
  }

  override async start(start: ConsensusInitialState, events: ConsensusHostEvents): Promise<void> {
    const { onFound, onCommitted, onInstalled, onLeader, onEntriesLost } = this.#observer;
    const snapshotIndex = start.snapshot?.index ?? 0;
    onInstalled(snapshotIndex);
    await super.start(start, {
      ...events,
      onCommitted: (entries) => {
        onCommitted(entries);
        events.onCommitted(entries);
      },
      onLeader: (isLeader, term) => {
        onLeader(isLeader, term);
        events.onLeader(isLeader, term);
      },
      onEntriesLost: (loss) => {
        onEntriesLost(loss.member);
        events.onEntriesLost(loss);
      },
      install: async (snapshot) => {
        const session = await events.install(snapshot);
        onInstalled(snapshot.index);
        return session;
      },
    });
    onFound({ term: this.status().term, lastIndex: Math.max(this.#lastIndex, snapshotIndex) });
  }
}

function isSegment(path: string): boolean {
  return path.endsWith(".log");
}

function describe(fields: Readonly<Record<string, unknown>>): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${String(value)}`)
    .join(" ");
}
