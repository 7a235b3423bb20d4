/**
 * Raft plus its durable log: proposals go in as bytes, and committed entries come out in ordered batches. It knows
 * nothing about keys or commands, and its caller knows nothing about terms or files, so it can run on a dedicated
 * thread.
 *
 * Proposal lifecycle:
 *
 * ```
 * queued ─┬─ single member ───► appended locally ───┬─► committed ────────────► onCommitted, with its ID
 *   │     │                                         └─► overwritten, timeout ─► onLost: outcome unknown
 *   │     └─ has peers ───────► sent to the leader ─┬─► first copy committed ─► onCommitted, with its ID
 *   │                              ▲            │   └─► timeout ──────────────► onLost
 *   │                              └────────────┘
 *   │                                resent on a leader change or after one second
 *   └─ disk full, or no leader in time ───────────────────────────────────────► onRefused: not applied
 * ```
 *
 * Proposals queue up while a log frame is written and synced, and the next frame takes them all (group commit). Time is
 * counted in ticks. A single member does not tick, because it never waits for a peer.
 */
import type { Cancel, World } from "#lib/base/index.ts";
import { Raft } from "#store/raft/index.ts";
import type {
  ConfChangeRejection,
  Configuration,
  DurableState,
  FollowerStatus,
  MemberId,
  Membership,
  Message,
  PersistBatch,
  RaftStatus,
  Ready,
  SnapshotMeta,
} from "#store/raft/index.ts";
import type { CrashPoint } from "../crash-points.ts";
import { isDiskFullError } from "../log/disk.ts";
import type { SpaceReserve } from "../log/space-reserve.ts";
import type { Wal } from "../log/wal.ts";
import type { ConsensusEvents } from "./events.ts";
import { LinearizableReads } from "./linearizable-reads.ts";
import { type AcceptedWrites, LogWriter } from "./log-writer.ts";
import { Proposals } from "./proposals.ts";
import type { SavedSession } from "./sessions.ts";
import {
  electionTicks,
  heartbeatTicks,
  messageSizeMaxBytes,
  entryRetentionTicks,
  recoveryTicks,
  tickMs,
  transferTimeoutMs,
} from "./timing.ts";

export interface ConsensusOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly memberId: MemberId;
  readonly wal: Wal;
  /** Preallocated space that the log uses when the disk is full. */
  readonly reserve?: SpaceReserve | undefined;
  readonly durable: DurableState;
  readonly events: ConsensusEvents;
  /** Messages may be lost. */
  readonly send: (message: Message) => void;
  /**
   * Replaces the state with a received snapshot, which the log already records as its starting point. Returns this
   * member's session from the snapshot.
   */
  readonly install: (snapshot: SnapshotMeta) => Promise<SavedSession | undefined>;
  readonly onCrashPoint: (point: CrashPoint) => void;
  /**
   * Called once the log contains everything that this member ever acknowledged, as far as its peers know. See
   * BootRecord.
   */
  readonly noteComplete: () => Promise<void>;
  readonly recoveryTicks?: number;
}

export class Consensus {
  readonly #options: ConsensusOptions;
  readonly #raft: Raft;
  readonly #log: LogWriter;
  readonly #proposals: Proposals;
  readonly #reads: LinearizableReads;
  /** The last reported leadership. */
  #leadership: { readonly term: number; readonly leader: MemberId; readonly isLeader: boolean };
  /** The last reported configuration. */
  #configuration: Configuration;
  #newestSnapshot: number;
  /** Index of the second-newest snapshot. Raft keeps the entries after it for slightly lagging members. */
  #previousSnapshot: number;
  /** Index up to which the log can be dropped once no write is in progress. */
  #dropUpTo: number | undefined;
  /** A rotation of the log that is requested or in progress. */
  #rotation: PromiseWithResolvers<void> | undefined;
  #ticksSinceSnapshot = 0;
  #isNotedComplete = false;
  #isScheduled = false;
  #state: "running" | "closing" | "closed" = "running";
  /** Called with true when all work is finished, or false if the member was abandoned. */
  #onIdle: ((isIdle: boolean) => void) | undefined;
  #onDeposed: (() => void) | undefined;
  #ticker: Cancel | undefined;

  constructor(options: ConsensusOptions) {
    const { world, memberId, wal, durable, events } = options;
    const { random } = world;
    this.#options = options;
    this.#raft = new Raft(
      {
        id: memberId,
        electionTicks,
        heartbeatTicks,
        recoveryTicks: options.recoveryTicks ?? recoveryTicks,
        random: () => random.float(),
        firstReadContext: Math.floor(random.float() * 2 ** 20) * 2 ** 32,
        appendSizeMaxBytes: messageSizeMaxBytes,
        uncommittedSizeMaxBytes: 256 * 1024 * 1024,
      },
      durable,
    );
    this.#log = new LogWriter({
      world,
      wal,
      reserve: options.reserve,
      isClosed: () => this.#isClosed(),
      onDone: () => this.#attempt(() => this.#run()),
      onFailed: (error) => this.#fail(error),
    });
    this.#proposals = new Proposals({ raft: this.#raft, memberId, wal, events });
    this.#reads = new LinearizableReads(this.#raft, events.onRead);
    const { term, leader, isLeader } = this.#raft;
    this.#leadership = { term, leader, isLeader };
    this.#configuration = this.#raft.configuration;
    this.#newestSnapshot = this.#previousSnapshot = durable.snapshot?.index ?? 0;
  }

  /** A single member becomes leader after one write. Other members wait for an election. */
  start(): void {
    this.#options.events.onConfiguration(this.#configuration);
    if (this.#raft.isSoleVoter) this.#raft.campaign();
    else this.#log.run(() => this.#options.wal.noteRun());
    this.#schedule();
  }

  /** With `isBound`, the proposal is valid only while this member leads. */
  propose(proposal: number, data: Uint8Array, isBound = false): void {
    this.#proposals.add(proposal, data, isBound);
    this.#schedule();
  }

  /** Starts a ReadIndex request. `onRead` is called with the returned ID, which several reads may share. */
  readIndex(): number {
    this.#schedule();
    return this.#reads.begin();
  }

  receive(message: Message): void {
    if (this.#state !== "running") return;
    this.#attempt(() => this.#raft.step(message));
    this.#schedule();
  }

  changeMembership(target: Membership): ConfChangeRejection | undefined {
    this.#schedule();
    return this.#raft.changeMembership(target);
  }

  transferLeadership(to: MemberId): boolean {
    this.#schedule();
    return this.#raft.transferLeadership(to);
  }

  /** Records a durable snapshot at `meta`, so that the log before it can be dropped. */
  snapshotTaken(meta: SnapshotMeta): void {
    this.#raft.snapshotTaken(meta);
    this.#noteSnapshot(meta.index);
    this.#schedule();
  }

  /**
   * Starts a new log segment, and deletes the segments that the newest snapshot covers. Also resolves if the disk is
   * full or the member has stopped, so the caller must look at the result.
   */
  async rotateLog(): Promise<void> {
    if (this.#state !== "running") return;
    this.#rotation ??= Promise.withResolvers();
    this.#schedule();
    await this.#rotation.promise;
  }

  snapshotSent(to: MemberId, isReceived: boolean): void {
    if (this.#isClosed()) return;
    this.#raft.reportSnapshot(to, isReceived);
    this.#schedule();
  }

  unreachable(member: MemberId): void {
    if (this.#isClosed()) return;
    this.#raft.reportUnreachable(member);
    this.#schedule();
  }

  /** Returns a received snapshot that is not installed yet. */
  get incomingSnapshot(): SnapshotMeta | undefined {
    return this.#raft.incomingSnapshot;
  }

  get isLeader(): boolean {
    return this.#raft.isLeader;
  }

  get isSoleVoter(): boolean {
    return this.#raft.isSoleVoter;
  }

  get logBytes(): number {
    return this.#options.wal.bytesAppended;
  }

  get isOutOfSpace(): boolean {
    return this.#log.isOutOfSpace;
  }

  get acceptedWrites(): AcceptedWrites {
    return this.#log.acceptedWrites;
  }

  status(): RaftStatus {
    return this.#raft.status();
  }

  /** Stops immediately, without closing the log cleanly. */
  abandon(): void {
    this.#state = "closed";
    this.#ticker?.();
    this.#log.stop();
    this.#rotation?.resolve();
    this.#onIdle?.(false);
  }

  /** Transfers leadership, or finishes all proposals if this member is alone. Then closes the log. */
  async close(): Promise<void> {
    if (this.#state !== "running") return;
    if (!this.#raft.isSoleVoter) await this.#transferBeforeClose();
    if (this.#isClosed()) return;
    this.#state = "closing";
    this.#ticker?.();
    this.#log.stop();
    if (!this.#raft.isSoleVoter) this.#proposals.giveUpAll();
    const isIdle = await new Promise<boolean>((resolve) => {
      this.#onIdle = resolve;
      this.#schedule();
    });
    if (isIdle) await this.#options.wal.close();
  }

  // --- The loop

  #schedule(): void {
    if (this.#isScheduled || this.#state === "closed") return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.#attempt(() => this.#run());
    });
  }

  #run(): void {
    if (this.#isClosed()) return;
    this.#passOnProposals();
    this.#reads.ask();
    while (!this.#isClosed() && this.#raft.hasReady()) this.#handle(this.#raft.ready());
    if (this.#isClosed()) return;
    this.#reportChanges();
    this.#keepTicking();
    if (this.#log.isBusy || (this.#proposals.hasQueued && this.#raft.isSoleVoter)) return;
    const index = this.#dropUpTo;
    if (index !== undefined) {
      this.#dropUpTo = undefined;
      this.#log.run(() => this.#log.dropUpTo(index));
    } else if (!this.#options.wal.isRunDurable) {
      this.#log.run(() => this.#options.wal.noteRun());
    } else if (!this.#isNotedComplete && !this.#raft.isRecovering) {
      // The log is idle, so the outcome of recovery is durable.
      this.#isNotedComplete = true;
      this.#log.run(this.#options.noteComplete);
    } else if (this.#rotation !== undefined) {
      this.#log.run(() => this.#rotate());
    } else if (this.#state === "closing") {
      this.#state = "closed";
      this.#onIdle?.(true);
    }
  }

  async #rotate(): Promise<void> {
    await this.#log.rotate();
    await this.#log.dropUpTo(this.#newestSnapshot);
    this.#rotation?.resolve();
    this.#rotation = undefined;
  }

  #passOnProposals(): void {
    if (!this.#raft.isSoleVoter) {
      if (this.#options.wal.isRunDurable) this.#proposals.send();
    } else if (this.#raft.isLeader) {
      // Some proposals may have been sent to members that have since been removed.
      this.#proposals.resend();
      if (this.#proposals.hasQueued && !this.#log.isBusy) this.#appendQueued();
    }
  }

  /** Appends queued proposals if the log has space for them. Otherwise reserves space first. */
  #appendQueued(): void {
    const { count, bytes } = this.#proposals.nextFrame();
    if (this.#options.wal.hasSpaceFor(bytes)) this.#proposals.append(count);
    else this.#log.run(() => this.#reserveLogSpace(bytes));
  }

  async #reserveLogSpace(bytes: number): Promise<void> {
    try {
      await this.#log.reserve(bytes);
    } catch (error) {
      if (!isDiskFullError(error)) throw error;
      this.#proposals.refuseQueued("NoSpace");
    }
  }

  #handle(ready: Ready): void {
    const { persist, committed } = ready;
    this.#send(ready.messages);
    for (const loss of ready.losses) this.#options.events.onEntriesLost(loss);
    if (committed.length > 0) {
      const entries = this.#proposals.takeCommitted(committed);
      this.#options.onCrashPoint("beforeApply");
      this.#options.events.onCommitted(entries);
      this.#options.onCrashPoint("afterApply");
      if (!this.#isClosed()) this.#dropFromMemory(committed.at(-1)!.index);
    }
    for (const state of ready.readStates) this.#reads.answered(state);
    if (persist !== undefined && !this.#isClosed()) this.#log.run(() => this.#persist(persist));
  }

  async #persist(persist: PersistBatch): Promise<void> {
    const { snapshot, entries, hardState, messages } = persist;
    await this.#log.waitForSpace(entries);
    if (this.#isClosed()) return;
    this.#options.onCrashPoint("beforePersist");
    await this.#options.wal.append(hardState, entries, snapshot?.index);
    this.#options.onCrashPoint("afterPersist");
    if (snapshot !== undefined) {
      this.#options.onCrashPoint("beforeInstall");
      this.#proposals.stateReplaced(await this.#options.install(snapshot));
      this.#options.onCrashPoint("afterInstall");
      this.#noteSnapshot(snapshot.index);
    }
    if (this.#isClosed()) return;
    this.#send(messages);
    this.#raft.advance(persist);
  }

  #send(messages: readonly Message[]): void {
    if (messages.length === 0) return;
    this.#options.onCrashPoint("beforeSend");
    for (const message of messages) {
      if (message.type === "snapshot") this.#options.events.onSendSnapshot(message);
      else this.#options.send(message);
    }
    this.#options.onCrashPoint("afterSend");
  }

  /** Reports a new leader or configuration. */
  #reportChanges(): void {
    const { events } = this.#options;
    const { term, leader, isLeader, configuration } = this.#raft;
    if (configuration !== this.#configuration) {
      this.#configuration = configuration;
      events.onConfiguration(configuration);
    }
    const previous = this.#leadership;
    if (term !== previous.term || leader !== previous.leader || isLeader !== previous.isLeader) {
      this.#leadership = { term, leader, isLeader };
      this.#proposals.leaderChanged();
      if (isLeader) this.#reads.becameLeader();
      if (isLeader !== previous.isLeader || leader !== previous.leader) events.onLeader(isLeader, term);
      if (!isLeader) this.#onDeposed?.();
      this.#schedule();
    }
    if (this.#raft.isSnapshotWanted) events.onSnapshotWanted();
  }

  // --- Snapshots

  #noteSnapshot(index: number): void {
    if (index <= this.#newestSnapshot) return;
    this.#previousSnapshot = this.#newestSnapshot;
    this.#newestSnapshot = index;
    this.#dropUpTo = index;
    this.#ticksSinceSnapshot = 0;
  }

  /**
   * A single member keeps no applied entries in memory. With peers, entries after the second-newest snapshot are kept
   * until `#releaseOldEntries`, so that a slightly lagging member needs no snapshot.
   */
  #dropFromMemory(applied: number): void {
    this.#raft.dropLog(this.#raft.isSoleVoter ? applied : Math.min(applied, this.#previousSnapshot));
  }

  /** Releases the entries before a snapshot a minute after it was taken, unless an active follower still needs them. */
  #releaseOldEntries(): void {
    if (this.#previousSnapshot === this.#newestSnapshot || ++this.#ticksSinceSnapshot < entryRetentionTicks) return;
    const isBehind = ({ isActive, match }: FollowerStatus) => isActive && match < this.#newestSnapshot;
    if (!this.#raft.status().followers.some(isBehind)) this.#previousSnapshot = this.#newestSnapshot;
  }

  // --- Time

  #keepTicking(): void {
    if (this.#state !== "running" || !this.#raft.needsTicks) {
      this.#ticker?.();
      this.#ticker = undefined;
      return;
    }
    this.#ticker ??= this.#options.world.clock.after(tickMs, () => {
      this.#ticker = undefined;
      this.#attempt(() => this.#tick());
    });
  }

  #tick(): void {
    this.#raft.tick();
    this.#proposals.tick();
    this.#reads.tick();
    this.#releaseOldEntries();
    this.#run();
  }

  async #transferBeforeClose(): Promise<void> {
    if (!this.#raft.isLeader || !this.#raft.transferLeadership(this.#raft.transferTarget)) return;
    this.#schedule();
    await new Promise<void>((resolve) => {
      const cancel = this.#options.world.clock.after(transferTimeoutMs, resolve);
      this.#onDeposed = () => {
        cancel();
        resolve();
      };
    });
  }

  // --- Failure

  #attempt(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#isClosed()) return;
    this.abandon();
    this.#options.events.onFatal(error);
  }

  #isClosed(): boolean {
    return this.#state === "closed";
  }
}
