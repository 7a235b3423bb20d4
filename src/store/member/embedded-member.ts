/**
 * The `Member` implementation: serves requests, applies committed entries, and takes and installs snapshots. Any fatal
 * error stops the whole member.
 */
import { AssertionError, unreachable } from "#lib/base/index.ts";
import type { HistogramData } from "#lib/metrics/index.ts";
import { isMembershipOf } from "#store/raft/index.ts";
import type { Configuration, LostEntryRange, MemberId, Membership, SnapshotMeta } from "#store/raft/index.ts";
import { overwriteOf, Replica, StorageError, Store } from "#store/mvcc/index.ts";
import type { ApplyResult, StoreCommand, LeaseReader, Storage } from "#store/mvcc/index.ts";
import { isWriteAccepted } from "./accepted-writes.ts";
import { decodeCommand, encodeCommand } from "./command-codec.ts";
import { Compactor, compactionPolicyDefault } from "./compactor.ts";
import type { CommittedEntry, ProposalErrorReason } from "./consensus/events.ts";
import type { ConsensusHost, ConsensusHostEvents, MemberMessage, SnapshotMessage } from "./consensus/consensus-host.ts";
import { DiskError } from "./log/disk.ts";
import type { DiskLock } from "./log/disk.ts";
import { initialConfiguration, randomSeedFrom } from "./log/identity.ts";
import type { MemberIdentity } from "./log/identity.ts";
import { ForwardedRequests } from "./forwarded-requests.ts";
import { PendingProposals, PendingReads } from "./pending-requests.ts";
import type { PendingProposal } from "./pending-requests.ts";
import { ProposalBatcher } from "./proposal-batcher.ts";
import type { ReplicationStatus, Member, MemberOptions, MemberStatus } from "./member.ts";
import { MemberFailedError } from "./member-failed-error.ts";
import { MembershipError } from "./membership-error.ts";
import { receiveSnapshotStream, sendSnapshotStream } from "./snapshot/snapshot-stream.ts";
import { ProposalSessions } from "./consensus/sessions.ts";
import type { SavedSession } from "./consensus/sessions.ts";
import { CorruptionChecker } from "./corruption-checker.ts";
import { adoptSnapshot, discardSnapshot, saveSnapshot, snapshotPath } from "./snapshot/snapshot.ts";
import type { LoadedSnapshot } from "./snapshot/snapshot.ts";
import type { ReceivedSnapshot } from "./snapshot/snapshot-stream.ts";
import type { LiveFile } from "./log/frame-reader.ts";
import { Scrubber, type ScrubResult } from "./scrubber.ts";

export interface OpenedMemberState {
  readonly lock: DiskLock;
  readonly consensus: ConsensusHost;
  readonly identity: MemberIdentity;
  readonly snapshot: LoadedSnapshot | undefined;
}

type LeaseRequestType = "keepAlive" | "timeToLive";

interface PendingChange {
  readonly target: Membership;
  readonly resolve: () => void;
  readonly reject: (error: StorageError) => void;
}

const snapshotLogBytesDefault = 16 * 1024 * 1024;
/**
 * How much a single member's log may exceed the size of its last snapshot. Replaying that much adds a second or two to
 * startup.
 */
const logSurplusBytesMax = 128 * 1024 * 1024;
/** An entry needs about this much memory, and as long to replay, however few bytes it has in the log. */
const entryWeightBytes = 256;
const oldLog = { bytesMin: 4 * 1024 * 1024, ageMs: 2 * 60_000 };

export class EmbeddedMember implements Member {
  readonly #options: MemberOptions;
  readonly #opened: OpenedMemberState;
  #store: Store;
  #sessions: ProposalSessions;
  readonly #replica: Replica;
  readonly #consensus: ConsensusHost;
  readonly #compactor: Compactor;
  readonly #leaseRequests: ForwardedRequests<{ readonly ttlSeconds: number }>;
  readonly #followerRequests: ForwardedRequests<ReplicationStatus>;
  readonly #stateCheck: CorruptionChecker;
  readonly #scrubber: Scrubber;
  readonly #proposals = new PendingProposals();
  readonly #batcher: ProposalBatcher;
  readonly #reads = new PendingReads();
  #changes: PendingChange[] = [];
  /** Incremented on every membership or leader change. */
  #epoch = 0;
  #leaderChanges = 0;
  #confirmedAsSoleVoterIn: number | undefined;
  #applied: { readonly index: number; readonly term: number };
  /** The configuration as of the last applied entry. */
  #configuration: Configuration;
  #snapshotIndex: number;
  #snapshotBytes: number;
  #snapshotRunning: Promise<void> | undefined;
  #isSnapshotWanted = false;
  #snapshotBeganMs = Number.NEGATIVE_INFINITY;
  /** See MemberStatus. */
  readonly #lostEntries = new Map<MemberId, number>();
  /** Received snapshots that are not installed yet, by index. */
  readonly #received = new Map<number, ReceivedSnapshot>();
  /** Number of snapshot transfers started. A newer transfer cancels an older one. */
  #receptions = 0;
  #failure: StorageError | undefined;
  #closing: Promise<void> | undefined;

  constructor(options: MemberOptions, opened: OpenedMemberState) {
    const { world } = options;
    const { identity, consensus, snapshot } = opened;
    this.#options = options;
    this.#opened = opened;
    this.#store = snapshot?.store ?? new Store();
    this.#sessions = ProposalSessions.restore(snapshot?.sessions ?? []);
    this.#consensus = consensus;
    this.#applied = snapshot?.meta ?? { index: 0, term: 0 };
    this.#configuration = snapshot?.meta.configuration ?? initialConfiguration(identity);
    this.#snapshotIndex = this.#applied.index;
    this.#snapshotBytes = snapshot?.sizeBytes ?? 0;
    this.#batcher = new ProposalBatcher(world.clock);
    this.#leaseRequests = new ForwardedRequests(world.clock);
    this.#followerRequests = new ForwardedRequests(world.clock);
    this.#stateCheck = new CorruptionChecker({
      memberId: identity.memberId,
      ...(options.stateCheckEntries === undefined ? {} : { everyEntries: options.stateCheckEntries }),
      voters: () => this.#configuration.voters[0] ?? [],
      leader: () => this.#consensus.status().leader || undefined,
      send: (to, said) => this.#consensus.send(to, said),
      onDivergence: (index) =>
        this.#fail(new AssertionError(`member: after entry ${index}, its state differs from the other members' state`)),
    });
    this.#replica = new Replica(world, this.#store, {
      propose: (command) => this.#propose(command),
      proposeExpiry: (command) => {
        this.#crashPoint("leaseExpired");
        return this.#propose(command, true);
      },
      forwardKeepAlive: (lease) => this.#askLease("keepAlive", lease),
      forwardTimeToLive: (lease) => this.#askLease("timeToLive", lease),
      confirmRead: () => this.#confirmRead(),
    });
    this.#scrubber = new Scrubber({
      clock: world.clock,
      disk: options.disk,
      repairs: options.repairs,
      listFiles: () => this.listFiles(),
      rewrite: () => this.#rewriteFiles(),
    });
    this.#replica.setPrimary(false);
    const policy = options.compaction ?? compactionPolicyDefault;
    this.#compactor = new Compactor(world.clock, policy, (revision) => void this.#compact(revision));
  }

  get storage(): Storage & LeaseReader {
    return this.#replica;
  }

  async start(initialMembers: Configuration | undefined): Promise<void> {
    const { identity, snapshot } = this.#opened;
    const snapshotRun = this.#sessions.get(identity.memberId)?.run ?? 0;
    await this.#consensus.start({ identity, initialMembers, snapshot: snapshot?.meta, snapshotRun }, this.#events());
    // This read is confirmed once the term's first entry, and therefore every earlier entry, is applied.
    if (this.#consensus.isSoleVoter) await this.#confirmFirstRead();
  }

  /** Retries on timeout, because a stalled disk can outlast the read timeout. */
  async #confirmFirstRead(): Promise<void> {
    for (;;) {
      try {
        return await this.#confirmRead();
      } catch (error) {
        if (!(error instanceof StorageError && error.type === "NotLeader")) throw error;
      }
    }
  }

  #events(): ConsensusHostEvents {
    return {
      onCommitted: (entries) => this.#guard(() => this.#apply(entries)),
      onRead: (read, index) =>
        this.#guard(() => {
          this.#reads.confirmed(read, index);
          this.#reads.resolveUpTo(this.#applied.index);
        }),
      onRefused: (proposals, reason) => this.#proposals.reject(proposals, refusal(reason)),
      onLost: (proposals, why) => this.#proposals.reject(proposals, outcomeUnknown(why)),
      onLeader: (isLeader, term) => this.#follow(isLeader, term),
      onConfiguration: () => this.#crashPoint("configuration"),
      onEntriesLost: (loss) => this.#noteLoss(loss),
      onSnapshotWanted: () => this.#wantSnapshot(),
      onFatal: (error) => this.#fail(error),
      onMessage: (from, message) => this.#receive(from, message),
      onSnapshot: (from, chunks) => this.#receiveSnapshot(from, chunks),
      openSnapshot: (message) => this.#readSnapshot(message),
      install: (meta) => this.#install(meta),
    };
  }

  status(): MemberStatus {
    const { role, term, leader, isRecovering, committed, configuration, followers, isOutOfSpace } =
      this.#consensus.status();
    return {
      ...this.#opened.identity,
      role,
      term,
      leader: this.#failure === undefined ? leader : 0,
      leaderChanges: this.#leaderChanges,
      isRecovering,
      lostEntries: this.#lostEntries,
      configuration,
      followers,
      committedIndex: committed,
      appliedIndex: this.#applied.index,
      snapshotIndex: this.#snapshotIndex,
      revision: this.#store.revision,
      compactRevision: this.#store.compactRevision,
      keyCount: this.#store.keyCount,
      valueBytes: this.#store.valueBytes,
      historyBytes: this.#store.historyBytes,
      stateDigest: this.#store.digest,
      logBytes: this.#consensus.logBytes,
      snapshotBytes: this.#snapshotBytes,
      isOutOfSpace,
      pendingProposals: this.#proposals.size,
    };
  }

  changeMembership(target: Membership): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      const change = { target, resolve, reject };
      this.#epoch++;
      // Register the change first, because it may complete before the call returns.
      this.#changes.push(change);
      void this.#consensus.changeMembership(target).then((refusal) => {
        if (refusal === undefined) return this.#settleChanges();
        this.#changes = this.#changes.filter((other) => other !== change);
        reject(new MembershipError(refusal));
      });
    });
  }

  transferLeadership(to: MemberId): boolean {
    return this.#consensus.transferLeadership(to);
  }

  consensusLag(): Promise<HistogramData | undefined> {
    return this.#consensus.loopLag();
  }

  followers(): Promise<ReplicationStatus> {
    if (this.#consensus.isLeader) return Promise.resolve(this.#ownFollowers());
    return this.#followerRequests.ask((request) => this.#tellLeader({ type: "askFollowers", request }));
  }

  scrub(rest?: () => Promise<void>): Promise<ScrubResult> {
    return this.#scrubber.scrub(rest);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#batcher.flush();
    this.#compactor.close();
    this.#leaseRequests.close();
    this.#followerRequests.close();
    this.#replica.close();
    await this.#consensus.close();
    this.#rejectChanges(outcomeUnknown("the member was closed"));
    await this.#snapshotRunning;
    await this.#opened.lock.release();
  }

  // --- Writing

  #propose(command: StoreCommand, isBound = false): Promise<ApplyResult> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#proposals.isFull) {
      return Promise.reject(new StorageError("ProposalDropped", "too many writes are waiting for the log; try again"));
    }
    // With peers, a full local disk does not block writes, because the other members may have space.
    const { isSoleVoter, acceptedWrites } = this.#consensus;
    if (isSoleVoter && !isWriteAccepted(command, acceptedWrites)) return Promise.reject(refusal("NoSpace"));
    // This member applies its own command as it is, because the caller needs the response.
    const overwrite = command.type === "txn" ? overwriteOf(command.request, (key) => this.#store.get(key)) : undefined;
    const data = encodeCommand(overwrite ?? command);
    return new Promise((resolve, reject) => {
      const id = this.#proposals.add({ command, bytes: data.length, resolve, reject });
      if (command.type === "txn" && command.request.isDeferrable) {
        // The next command overwrites `data`.
        const copy = data.slice();
        return this.#batcher.defer(() => this.#consensus.propose(id, copy, isBound));
      }
      this.#batcher.flush();
      this.#consensus.propose(id, data, isBound);
    });
  }

  /**
   * Applies entries in batches, split at state-check indexes, so that members compare digests at the same entry however
   * their batches differ.
   */
  #apply(entries: readonly CommittedEntry[]): void {
    let start = 0;
    for (const [i, { index }] of entries.entries()) {
      const isDue = this.#stateCheck.isDue(index);
      if (!isDue && i + 1 < entries.length) continue;
      this.#applyTogether(entries.slice(start, i + 1));
      start = i + 1;
      if (isDue) this.#stateCheck.applied(index, this.#store.digest);
      if (this.#failure !== undefined) return;
    }
  }

  #applyTogether(entries: readonly CommittedEntry[]): void {
    const own: (PendingProposal | undefined)[] = [];
    const commands: StoreCommand[] = [];
    for (const { data, proposal, origin, configuration } of entries) {
      if (configuration !== undefined) this.#configuration = configuration;
      const isEmpty = proposal === 0 && data.length === 0;
      if (isEmpty || (origin !== undefined && !this.#sessions.admit(origin))) continue;
      const pending = this.#proposals.take(proposal);
      own.push(pending);
      commands.push(pending?.command ?? decodeCommand(data));
    }
    const results = this.#replica.apply(commands);
    for (const [i, pending] of own.entries()) pending?.resolve(results[i]!);
    const { index, term } = entries.at(-1)!;
    this.#applied = { index, term };
    this.#compactor.applied(this.#store.revision, this.#store.compactRevision, this.#store.historyBytes);
    this.#reads.resolveUpTo(this.#applied.index);
    this.#settleChanges();
    this.#considerSnapshot();
  }

  /** Only the leader compacts. */
  async #compact(revision: number): Promise<void> {
    if (!this.#consensus.isLeader) return;
    this.#crashPoint("compact");
    try {
      await this.#replica.compact(revision);
    } catch (error) {
      // Another compaction won the race, the disk is full, or the member is closing. The next one will catch up.
      this.#options.world.log.debug("automatic compaction failed", { revision, error });
    }
  }

  // --- Reading

  /**
   * A single member has applied every acknowledged write, because it acknowledges all writes itself. After one
   * confirmed read, it can therefore skip ReadIndex. It cannot gain peers without noticing, because peers can only join
   * through its own `changeMembership`.
   */
  #confirmRead(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#confirmedAsSoleVoterIn === this.#epoch) return Promise.resolve();
    const reading = this.#reads.wait(this.#consensus.readIndex());
    if (!this.#consensus.isSoleVoter) return reading;
    const epoch = this.#epoch;
    return reading.then(() => {
      if (this.#consensus.isSoleVoter && this.#consensus.isLeader) this.#confirmedAsSoleVoterIn = epoch;
    });
  }

  // --- Membership

  #follow(isLeader: boolean, term: number): void {
    this.#epoch++;
    if (this.#consensus.status().leader !== 0) this.#leaderChanges++;
    this.#replica.setPrimary(isLeader);
    this.#options.onLeadership?.(isLeader ? term : undefined);
    if (!isLeader) this.#rejectChanges(outcomeUnknown("leadership was lost"));
    this.#settleChanges();
  }

  #settleChanges(): void {
    if (this.#changes.length === 0) return;
    const { configuration, configurationIndex } = this.#consensus.status();
    if (configurationIndex > this.#applied.index) return;
    const isDone = ({ target }: PendingChange): boolean => isMembershipOf(configuration, target);
    const done = this.#changes.filter(isDone);
    this.#changes = this.#changes.filter((change) => !isDone(change));
    for (const { resolve } of done) resolve();
  }

  #rejectChanges(error: StorageError): void {
    for (const { reject } of this.#changes.splice(0)) reject(error);
  }

  // --- Peers

  #noteLoss({ member, first, last }: LostEntryRange): void {
    const isOwn = member === this.#opened.identity.memberId;
    this.#lostEntries.set(member, (this.#lostEntries.get(member) ?? 0) + last - first + 1);
    this.#options.world.log.error(
      `the disk of ${isOwn ? "this member" : "another member"} has lost entries that it had confirmed as synced; the ` +
        "leader sends them again. Check the disk and its write cache",
      { member: member.toString(16), first, last },
    );
  }

  #receive(from: MemberId, message: MemberMessage): void {
    if (this.#failure !== undefined) return;
    switch (message.type) {
      case "keepAlive":
      case "timeToLive":
        return void this.#answerLease(from, message);
      case "keptAlive":
        return this.#noteLease(message);
      case "askFollowers":
        if (this.#consensus.isLeader) {
          this.#consensus.send(from, { type: "followers", request: message.request, ...this.#ownFollowers() });
        }
        return;
      case "followers":
        return this.#followerRequests.answered(message.request, message);
      case "state":
      case "diverged":
        return this.#stateCheck.receive(from, message);
      case "removed":
        return this.#options.onRemoved?.();
      default:
        unreachable(message);
    }
  }

  #tellLeader(message: MemberMessage): boolean {
    const { leader } = this.#consensus.status();
    if (leader === 0) return false;
    this.#consensus.send(leader, message);
    return true;
  }

  #ownFollowers(): ReplicationStatus {
    const { committed, followers } = this.#consensus.status();
    return { committed, followers };
  }

  #askLease(type: LeaseRequestType, lease: number): Promise<{ readonly ttlSeconds: number }> {
    return this.#leaseRequests.ask((request) => this.#tellLeader({ type, request, lease }));
  }

  #noteLease({ request, ttlSeconds }: MemberMessage & { readonly type: "keptAlive" }): void {
    if (ttlSeconds > 0) return this.#leaseRequests.answered(request, { ttlSeconds });
    this.#leaseRequests.refused(request, new StorageError("LeaseNotFound", "requested lease not found"));
  }

  async #answerLease(from: MemberId, asked: MemberMessage & { readonly type: LeaseRequestType }): Promise<void> {
    const { request, lease } = asked;
    if (!this.#consensus.isLeader) return;
    try {
      const isKeepAlive = asked.type === "keepAlive";
      const answer = isKeepAlive ? await this.#replica.leaseKeepAlive(lease) : this.#replica.timeToLive(lease);
      const { ttlSeconds } = answer;
      this.#consensus.send(from, { type: "keptAlive", request, ttlSeconds });
    } catch (error) {
      const isGone = error instanceof StorageError && error.type === "LeaseNotFound";
      if (isGone) this.#consensus.send(from, { type: "keptAlive", request, ttlSeconds: 0 });
      else this.#options.world.log.debug("failed to handle a lease request", { lease, error });
    }
  }

  // --- Snapshots

  /** Called when another member needs entries that this log no longer has. */
  #wantSnapshot(): void {
    this.#isSnapshotWanted = true;
    this.#considerSnapshot();
  }

  #considerSnapshot(): void {
    if (this.#snapshotRunning !== undefined || this.#closing !== undefined || this.#failure !== undefined) return;
    const isDue = this.#logWeightBytes >= this.#logBytesMax || this.#isSnapshotWanted || this.#isLogOld();
    if (!isDue || this.#applied.index <= this.#snapshotIndex) return;
    this.#beginSnapshot();
  }

  get #logWeightBytes(): number {
    const entries = this.#applied.index - this.#snapshotIndex;
    return Math.max(this.#consensus.logBytes, entries * entryWeightBytes);
  }

  #beginSnapshot(): void {
    this.#isSnapshotWanted = false;
    this.#snapshotBeganMs = this.#options.world.clock.monotonicMs();
    this.#snapshotRunning = this.#snapshot().finally(() => {
      this.#snapshotRunning = undefined;
    });
  }

  /**
   * Log size that triggers a snapshot. It scales with the last snapshot, so that a large state is not written too
   * often.
   */
  get #logBytesMax(): number {
    // With other members, the log is also kept in memory, so it must stay smaller.
    const surplus = this.#consensus.isSoleVoter ? Math.min(this.#snapshotBytes, logSurplusBytesMax) : 0;
    return Math.max(this.#options.snapshotLogBytes ?? snapshotLogBytesDefault, this.#snapshotBytes + surplus);
  }

  /**
   * Members with peers keep the log in memory until a snapshot replaces it. On a quiet cluster, that must not take
   * hours.
   */
  #isLogOld(): boolean {
    // Wait until the log is at least as large as the state, so that snapshots at most double the bytes written.
    const stateBytes = this.#store.valueBytes + this.#store.historyBytes;
    if (this.#consensus.isSoleVoter || this.#logWeightBytes < Math.max(oldLog.bytesMin, stateBytes)) return false;
    return this.#options.world.clock.monotonicMs() - this.#snapshotBeganMs >= oldLog.ageMs;
  }

  async #snapshot(): Promise<void> {
    const { disk, directory, world } = this.#options;
    const { identity } = this.#opened;
    const meta: SnapshotMeta = { ...this.#applied, configuration: this.#configuration };
    const picture = this.#store.export();
    const store = this.#store;
    try {
      // Cancel if the state has been replaced in the meantime, because the snapshot would be useless.
      const isCancelled = (): boolean =>
        this.#closing !== undefined || this.#failure !== undefined || this.#store !== store;
      this.#crashPoint("beforeSnapshot");
      const target = { disk, directory, identity, seed: randomSeedFrom(world.random)(), isCancelled };
      const sizeBytes = await saveSnapshot(target, { meta, sessions: this.#sessions.export(), picture });
      this.#crashPoint("afterSnapshot");
      if (sizeBytes === undefined || meta.index < this.#snapshotIndex) return;
      this.#snapshotBytes = sizeBytes;
      this.#snapshotIndex = meta.index;
      this.#consensus.snapshotTaken(meta);
    } catch (error) {
      if (error instanceof DiskError && error.type === "NoSpace") {
        world.log.warn("no space for a snapshot; the log keeps growing", { directory });
      } else {
        this.#fail(error);
      }
    } finally {
      picture.release();
    }
  }

  async #receiveSnapshot(from: MemberId, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { disk, directory, world } = this.#options;
    const { identity } = this.#opened;
    const reception = ++this.#receptions;
    const isCancelled = (): boolean =>
      this.#receptions !== reception || this.#closing !== undefined || this.#failure !== undefined;
    try {
      const received = await receiveSnapshotStream(
        { disk, directory, identity, seed: randomSeedFrom(world.random)(), isCancelled },
        chunks,
      );
      if (isCancelled()) return;
      this.#crashPoint("snapshotReceived");
      const { index } = received.meta;
      // A second copy of the same snapshot may arrive while the first is being installed. Either can be used.
      this.#received.set(index, received);
      const answer = await this.#consensus.offerSnapshot(from, received.message);
      if (answer === "taken" || (answer === "twice" && index > this.#snapshotIndex)) return;
      this.#received.delete(index);
      if (answer === "unneeded") await discardSnapshot({ disk, directory }, index);
    } catch (error) {
      if (error instanceof DiskError && error.type === "Failed") this.#fail(error);
      throw error;
    }
  }

  /** Makes a received snapshot the current state. The log already continues from it. */
  async #install(meta: SnapshotMeta): Promise<SavedSession | undefined> {
    const { disk, directory } = this.#options;
    const received = this.#received.get(meta.index);
    if (received === undefined) throw new AssertionError("member: a snapshot to be installed was never received");
    await adoptSnapshot({ disk, directory }, meta.index);
    for (const index of this.#received.keys()) if (index <= meta.index) this.#received.delete(index);
    this.#store = received.store;
    this.#sessions = ProposalSessions.restore(received.sessions);
    this.#applied = { index: meta.index, term: meta.term };
    this.#configuration = meta.configuration;
    this.#snapshotIndex = meta.index;
    this.#snapshotBytes = received.sizeBytes;
    this.#replica.replaceStore(received.store);
    this.#compactor.applied(this.#store.revision, this.#store.compactRevision, this.#store.historyBytes);
    this.#reads.resolveUpTo(this.#applied.index);
    return this.#sessions.get(this.#opened.identity.memberId);
  }

  // --- Scrubbing

  /** A damaged snapshot would keep the receiver from ever catching up, so a failed read starts a scrub. */
  async *#readSnapshot(message: SnapshotMessage): AsyncIterable<Uint8Array> {
    try {
      yield* sendSnapshotStream(this.#options, message);
    } catch (error) {
      if (message.snapshot.index === this.#snapshotIndex) await this.scrub();
      throw error;
    }
  }

  async listFiles(): Promise<readonly LiveFile[]> {
    this.#assertRunning();
    const segments = await this.#consensus.logFiles();
    // A new snapshot deletes its predecessor before `#snapshotIndex` changes.
    await this.#snapshotRunning;
    if (this.#snapshotIndex === 0) return segments;

    const path = snapshotPath(this.#options.directory, this.#snapshotIndex);
    const sizeBytes = this.#snapshotBytes;
    return [{ path, type: "snapshot", firstSequence: 1, end: sizeBytes, sizeBytes }, ...segments];
  }

  async #rewriteFiles(): Promise<void> {
    this.#assertRunning();
    await this.#options.disk.makeDirectory(this.#options.directory);
    await this.#consensus.rotateLog();

    // A snapshot that is already running may not cover the old segments.
    await this.#snapshotRunning;
    this.#assertRunning();
    if (this.#snapshotRunning === undefined && this.#applied.index > 0) this.#beginSnapshot();
    await this.#snapshotRunning;
    await this.#consensus.rotateLog();
  }

  #assertRunning(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closing !== undefined) throw new StorageError("Closed", "the member is closed");
  }

  // --- Failure

  #crashPoint(point: Parameters<NonNullable<MemberOptions["onCrashPoint"]>>[0]): void {
    this.#options.onCrashPoint?.(point);
  }

  /** Treats an exception in `action` as fatal, like a disk failure. */
  #guard(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#failure !== undefined) return;
    this.#failure = new MemberFailedError(error);
    this.#batcher.clear();
    this.#proposals.rejectAll(this.#failure);
    this.#reads.rejectAll(this.#failure);
    this.#rejectChanges(this.#failure);
    this.#leaseRequests.close();
    this.#followerRequests.close();
    this.#compactor.close();
    void this.#consensus.abandon();
    this.#replica.close(this.#failure);
    this.#options.onLeadership?.(undefined);
    this.#options.onFatal(error);
  }
}

function refusal(reason: ProposalErrorReason): StorageError {
  return reason === "NoSpace"
    ? new StorageError("NoSpace", "the disk of the data directory is full; nothing was written")
    : new StorageError("NotLeader", "no leader accepted the write in time; nothing was written");
}

function outcomeUnknown(why: string): StorageError {
  return new StorageError("OutcomeUnknown", `${why}; the write may or may not have happened`);
}
