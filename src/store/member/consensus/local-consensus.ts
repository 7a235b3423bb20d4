/** Runs consensus on the calling thread: Raft, its log and its peer connections. */
import type { World } from "#lib/base/index.ts";
import { memberIdsOf } from "#store/raft/index.ts";
import type {
  ConfChangeRejection,
  Configuration,
  Entry,
  MemberId,
  Membership,
  Message,
  SnapshotMeta,
} from "#store/raft/index.ts";
import { Consensus } from "./consensus.ts";
import type {
  ConsensusHost,
  ConsensusInitialState,
  RecoveredLog,
  ConsensusHostEvents,
  ConsensusStatus,
  MemberMessage,
  SnapshotMessage,
} from "./consensus-host.ts";
import { BootRecord } from "../log/boot-record.ts";
import type { Disk } from "../log/disk.ts";
import { initialConfiguration, randomSeedFrom } from "../log/identity.ts";
import { decodePeerMessage, encodePeerMessage } from "../peers/peer-codec.ts";
import type { PeerMessage } from "../peers/peer-codec.ts";
import type { PeerTransport } from "../peers/peer-transport.ts";
import type { CrashPoint } from "../crash-points.ts";
import { SpaceReserve } from "../log/space-reserve.ts";
import type { AcceptedWrites } from "./log-writer.ts";
import { Wal } from "../log/wal.ts";
import type { WalContents, WalOptions } from "../log/wal.ts";
import type { LiveFile } from "../log/frame-reader.ts";

export interface LocalConsensusOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly disk: Disk;
  readonly directory: string;
  readonly segmentSizeBytes: number | undefined;
  /** Disk space to set aside for when the disk is full. Defaults to none. */
  readonly reserveBytes?: number | undefined;
  /** Without a transport, the member cannot have peers. */
  readonly peers: PeerTransport | undefined;
  readonly onCrashPoint: (point: CrashPoint) => void;
  /** See timing.ts. */
  readonly recoveryTicks?: number;
}

export class LocalConsensus implements ConsensusHost {
  readonly #options: LocalConsensusOptions;
  readonly #walOptions: WalOptions;
  readonly #bootRecord: BootRecord;
  #wal: Wal | undefined;
  /** Held between `open` and `start`. */
  #contents: WalContents | undefined;
  /** Whether the disk may have lost acknowledged writes. */
  #mayLack = false;
  #consensus!: Consensus;
  #events!: ConsensusHostEvents;
  #memberId: MemberId = 0;
  #isStarted = false;
  /**
   * Members that sent a message but are not in the configuration. Before they are told that they were removed, a read
   * must confirm that this member is still the leader. The key is the ID of that read.
   */
  readonly #suspects = new Map<number, Set<MemberId>>();

  constructor(options: LocalConsensusOptions) {
    const { disk, directory, segmentSizeBytes, world } = options;
    this.#options = options;
    const size = segmentSizeBytes === undefined ? {} : { segmentSizeBytes };
    this.#bootRecord = new BootRecord(options);
    this.#walOptions = { disk, directory, randomSeed: randomSeedFrom(world.random), ...size };
  }

  async open(): Promise<RecoveredLog | undefined> {
    const found = await Wal.open(this.#walOptions);
    if (found === undefined) return undefined;
    this.#wal = found.wal;
    this.#contents = found.contents;
    if (!(await this.#bootRecord.isValid())) this.#distrust(found.wal);
    const { identity, entries, snapshotIndex, isTorn, hardState } = found.contents;
    return {
      identity,
      firstIndex: entries[0]?.index,
      lastIndex: entries.at(-1)?.index,
      snapshotIndex,
      isTorn,
      isTruncated: found.wal.isTruncated,
      committedIndex: hardState.commit,
      newestPath: found.wal.files.at(-1)?.path,
    };
  }

  async start(start: ConsensusInitialState, events: ConsensusHostEvents): Promise<void> {
    const { identity, snapshot } = start;
    this.#wal ??= await Wal.create(this.#walOptions, identity);
    const contents =
      (await this.#writeInitialMembers(start)) ?? (await this.#continueBehind(snapshot, this.#wal)) ?? this.#contents;
    this.#contents = undefined;
    if (start.snapshotRun >= this.#wal.run) this.#wal.renumberRun(start.snapshotRun);
    this.#events = events;
    this.#memberId = identity.memberId;
    const { world, peers, onCrashPoint, recoveryTicks, disk, directory, reserveBytes: sizeBytes = 0 } = this.#options;
    const snapshotIndex = snapshot?.index ?? 0;
    this.#consensus = new Consensus({
      world,
      memberId: identity.memberId,
      wal: this.#wal,
      reserve: sizeBytes === 0 ? undefined : new SpaceReserve({ disk, directory, sizeBytes }),
      durable: {
        hardState: contents?.hardState ?? { term: 0, vote: 0, commit: 0 },
        snapshot,
        entries: (contents?.entries ?? []).filter((entry) => entry.index > snapshotIndex),
        configuration: initialConfiguration(identity),
        mayLack: this.#mayLack,
      },
      noteComplete: async () => {
        if (!(await this.#bootRecord.isValid())) await this.#bootRecord.write();
      },
      ...(recoveryTicks === undefined ? {} : { recoveryTicks }),
      send: (message) => this.#send(message.to, { type: "raft", message }),
      install: events.install,
      onCrashPoint,
      events: {
        ...events,
        onConfiguration: (configuration) => this.#noteConfiguration(configuration),
        onRead: (read, index) => this.#noteRead(read, index),
        onSendSnapshot: (message) => void this.#sendSnapshot(message),
      },
    });
    this.#isStarted = true;
    peers?.start({
      onMessage: (from, bytes) => this.#receive(from, bytes),
      onSnapshot: (from, chunks) =>
        this.#isRemoved(from) ? Promise.reject(new Error(`${from} is not a member`)) : events.onSnapshot(from, chunks),
      onUnreachable: (member) => this.#consensus.unreachable(member),
    });
    this.#consensus.start();
  }

  /**
   * Writes the bootstrap entry with the initial configuration, which is identical on all founding members. It is
   * written whenever the log is empty, which covers a crash during bootstrap.
   */
  async #writeInitialMembers({ identity, initialMembers }: ConsensusInitialState): Promise<WalContents | undefined> {
    const contents = this.#contents;
    const isNew = contents === undefined || (contents.hardState.term === 0 && contents.entries.length === 0);
    if (!isNew || identity.joined === undefined || initialMembers === undefined) return undefined;
    const entry: Entry = { index: 1, term: 1, data: new Uint8Array(0), configuration: initialMembers };
    const hardState = { term: 1, vote: 0, commit: 1 };
    await this.#wal!.append(hardState, [entry]);
    return { identity, hardState, entries: [entry], snapshotIndex: 0, isTorn: false };
  }

  #distrust(wal: Wal): void {
    this.#mayLack = true;
    wal.renumberRun();
  }

  /** Restarts the log after the snapshot if the disk has lost entries that the snapshot contains. */
  async #continueBehind(snapshot: SnapshotMeta | undefined, wal: Wal): Promise<WalContents | undefined> {
    const last = this.#contents?.entries.at(-1);
    if (snapshot === undefined || last === undefined || last.index >= snapshot.index) return undefined;
    const { identity, hardState: found } = this.#contents!;
    const term = Math.max(found.term, snapshot.term);
    const commit = snapshot.index;
    const hardState = { term, vote: term === found.term ? found.vote : 0, commit };
    this.#distrust(wal);
    await this.#bootRecord.remove();
    await wal.append(hardState, [], snapshot.index);
    return { identity, hardState, entries: [], snapshotIndex: snapshot.index, isTorn: false };
  }

  get isLeader(): boolean {
    return this.#consensus.isLeader;
  }

  get acceptedWrites(): AcceptedWrites {
    return this.#consensus.acceptedWrites;
  }

  get isSoleVoter(): boolean {
    return this.#consensus.isSoleVoter;
  }

  get logBytes(): number {
    return this.#consensus.logBytes;
  }

  status(): ConsensusStatus {
    const status = this.#consensus.status();
    const { role, term, leader, isRecovering, committed, configuration, configurationIndex } = status;
    return {
      role,
      term,
      leader,
      isRecovering,
      committed,
      configuration,
      configurationIndex,
      isOutOfSpace: this.#consensus.isOutOfSpace,
      get followers() {
        return status.followers;
      },
    };
  }

  propose(proposal: number, data: Uint8Array, isBound: boolean): void {
    this.#consensus.propose(proposal, data.slice(), isBound);
  }

  readIndex(): number {
    return this.#consensus.readIndex();
  }

  changeMembership(target: Membership): Promise<ConfChangeRejection | undefined> {
    return Promise.resolve(this.#consensus.changeMembership(target));
  }

  transferLeadership(to: MemberId): boolean {
    return this.#consensus.transferLeadership(to);
  }

  snapshotTaken(meta: SnapshotMeta): void {
    this.#consensus.snapshotTaken(meta);
  }

  logFiles(): Promise<readonly LiveFile[]> {
    return Promise.resolve(this.#wal?.files ?? []);
  }

  rotateLog(): Promise<void> {
    return this.#consensus.rotateLog();
  }

  offerSnapshot(from: MemberId, message: SnapshotMessage): Promise<"taken" | "twice" | "unneeded"> {
    const { index } = message.snapshot;
    if (this.#consensus.incomingSnapshot?.index === index) return Promise.resolve("twice");
    this.#step(from, message);
    return Promise.resolve(this.#consensus.incomingSnapshot?.index === index ? "taken" : "unneeded");
  }

  send(to: MemberId, message: MemberMessage): void {
    this.#send(to, message);
  }

  loopLag(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  async abandon(): Promise<void> {
    if (this.#isStarted) this.#consensus.abandon();
    else await this.#wal?.abandon();
    await this.#options.peers?.close();
  }

  async close(): Promise<void> {
    await this.#consensus.close();
    await this.#options.peers?.close();
  }

  // --- Peers

  #noteConfiguration(configuration: Configuration): void {
    const others = memberIdsOf(configuration).filter((id) => id !== this.#memberId);
    const addresses = others.map((id) => [id, configuration.addresses?.[id] ?? ""] as const);
    this.#options.peers?.setPeers(new Map(addresses));
    this.#events.onConfiguration(configuration);
  }

  #send(to: MemberId, message: PeerMessage): void {
    this.#options.peers?.send(to, encodePeerMessage(message));
  }

  #receive(from: MemberId, bytes: Uint8Array): void {
    const received = decodePeerMessage(bytes);
    if (received === undefined) return;
    if (received.type === "raft") this.#step(from, received.message);
    else if (!this.#isRemoved(from)) this.#events.onMessage(from, received);
  }

  #step(from: MemberId, message: Message): void {
    if (message.from !== from || message.to !== this.#memberId) return;
    if (this.#isRemoved(from)) this.#confirmRemoval(from);
    else this.#consensus.receive(message);
  }

  /**
   * Starts a linearizable read before telling an unknown sender that it was removed. This leader may have been replaced
   * while it was paused, and the sender may be the new leader. The read confirms that this member still leads.
   */
  #confirmRemoval(sender: MemberId): void {
    const read = this.#consensus.readIndex();
    const suspects = this.#suspects.get(read);
    if (suspects === undefined) this.#suspects.set(read, new Set([sender]));
    else suspects.add(sender);
  }

  #noteRead(read: number, index: number | undefined): void {
    const suspects = this.#suspects.get(read) ?? [];
    this.#suspects.delete(read);
    for (const suspect of suspects) {
      if (index !== undefined && this.#isRemoved(suspect)) this.#send(suspect, { type: "removed" });
    }
    this.#events.onRead(read, index);
  }

  /** Only a leader with a committed configuration can be sure that an ID is not a member. */
  #isRemoved(id: MemberId): boolean {
    if (!this.#consensus.isLeader) return false;
    const { configuration, configurationIndex, committed } = this.#consensus.status();
    return configurationIndex <= committed && !memberIdsOf(configuration).includes(id);
  }

  async #sendSnapshot(message: SnapshotMessage): Promise<void> {
    const { peers, world } = this.#options;
    let isReceived = false;
    try {
      await peers?.sendSnapshot(message.to, this.#events.openSnapshot(message));
      isReceived = peers !== undefined;
    } catch (error) {
      world.log.debug("failed to send a snapshot", { member: message.to, error });
    }
    this.#consensus.snapshotSent(message.to, isReceived);
  }
}
