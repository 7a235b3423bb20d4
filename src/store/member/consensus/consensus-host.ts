/**
 * The interface of the member to its consensus, which runs on this thread (local-consensus.ts) or on its own
 * (thread/thread-client.ts). Properties are as current as the last event; everything else is a message.
 */
import type { HistogramData } from "#lib/metrics/index.ts";
import type {
  ChangeRefusal,
  Configuration,
  FollowerStatus,
  MemberId,
  Membership,
  Message,
  SnapshotMeta,
} from "#store/raft/index.ts";
import type { ConsensusEvents } from "./events.ts";
import type { AcceptedWrites } from "./log-writer.ts";
import type { Identity } from "../log/identity.ts";
import type { PeerMessage } from "../peers/peer-codec.ts";
import type { SavedSession } from "./sessions.ts";

export type SnapshotMessage = Message & { readonly type: "snapshot" };

/** Messages between members that are not part of raft. */
export type MemberMessage = Exclude<PeerMessage, { readonly type: "raft" }>;

export interface FoundLog {
  readonly identity: Identity;
  /** `firstIndex` is undefined when there are no entries. */
  readonly firstIndex: number | undefined;
  readonly lastIndex: number | undefined;
  /** See WalContents. */
  readonly snapshotIndex: number;
  readonly isTorn: boolean;
}

export interface ConsensusStart {
  readonly identity: Identity;
  /** See MemberOrigin. */
  readonly founders: Configuration | undefined;
  /** `snapshot` is the snapshot that the log continues. */
  readonly snapshot: SnapshotMeta | undefined;
  /** `snapshotRun` is the highest number of a run of this member in that snapshot, or 0 when there is none. */
  readonly snapshotRun: number;
}

export interface ConsensusHostEvents extends Omit<ConsensusEvents, "onSendSnapshot"> {
  /** See ConsensusOptions. */
  readonly install: (snapshot: SnapshotMeta) => Promise<SavedSession | undefined>;
  /** Returns the chunks of the announced snapshot. Fails when a newer one has replaced it. */
  readonly openSnapshot: (message: SnapshotMessage) => AsyncIterable<Uint8Array>;
  /** See PeerHandler. */
  readonly onSnapshot: (from: MemberId, chunks: AsyncIterable<Uint8Array>) => Promise<void>;
  readonly onMessage: (from: MemberId, message: MemberMessage) => void;
}

export interface ConsensusStatus {
  readonly role: string;
  readonly term: number;
  readonly leader: MemberId;
  /** See src/store/raft/recovery.ts. */
  readonly isRecovering: boolean;
  readonly committed: number;
  readonly configuration: Configuration;
  readonly configurationIndex: number;
  /** A leader lists the other members here. The list is at most half a second old. */
  readonly followers: readonly FollowerStatus[];
  /** See Consensus. */
  readonly isOutOfSpace: boolean;
}

export interface ConsensusHost {
  /** Reads the log; undefined when there is none. Rejects with DamageError or DiskError. */
  open(): Promise<FoundLog | undefined>;
  /** Events follow. Resolves when `status` is that of this run. */
  start(start: ConsensusStart, events: ConsensusHostEvents): Promise<void>;

  readonly isLeader: boolean;
  readonly isAlone: boolean;
  readonly acceptedWrites: AcceptedWrites;
  /** `logBytes` counts the bytes written since the log was last cut. */
  readonly logBytes: number;
  status(): ConsensusStatus;

  /** Does not keep `data`: the caller may reuse the buffer. */
  propose(proposal: number, data: Uint8Array, isBound: boolean): void;
  /** See Consensus. */
  readIndex(): number;
  changeMembership(target: Membership): Promise<ChangeRefusal | undefined>;
  transferLeadership(to: MemberId): boolean;
  snapshotTaken(meta: SnapshotMeta): void;
  /**
   * A snapshot has arrived. `taken` means that it will be installed. `twice` means that the same snapshot is being
   * installed already.
   */
  offerSnapshot(from: MemberId, message: SnapshotMessage): Promise<"taken" | "twice" | "unneeded">;
  send(to: MemberId, message: MemberMessage): void;

  /** Returns delays of the event loop that the consensus runs on, or undefined when it is this one. */
  loopLag(): Promise<HistogramData | undefined>;

  /** Stops at once and leaves the log as it is. The call is idempotent, also before `start`. */
  abandon(): Promise<void>;
  /** See Consensus. */
  close(): Promise<void>;
}
