/**
 * The member's interface to consensus, which runs on the same thread (local-consensus.ts) or a dedicated one
 * (thread/thread-client.ts). Properties reflect the last event received, and methods send messages.
 */
import type { HistogramData } from "#lib/metrics/index.ts";
import type {
  ConfChangeRejection,
  Configuration,
  FollowerStatus,
  MemberId,
  Membership,
  Message,
  SnapshotMeta,
} from "#store/raft/index.ts";
import type { ConsensusEvents } from "./events.ts";
import type { AcceptedWrites } from "./log-writer.ts";
import type { MemberIdentity } from "../log/identity.ts";
import type { PeerMessage } from "../peers/peer-codec.ts";
import type { SavedSession } from "./sessions.ts";
import type { LiveFile } from "../log/frame-reader.ts";

export type SnapshotMessage = Message & { readonly type: "snapshot" };

/** Messages between members that are not part of raft. */
export type MemberMessage = Exclude<PeerMessage, { readonly type: "raft" }>;

export interface RecoveredLog {
  readonly identity: MemberIdentity;
  /** Undefined if the log has no entries. */
  readonly firstIndex: number | undefined;
  readonly lastIndex: number | undefined;
  /** See WalContents. */
  readonly snapshotIndex: number;
  readonly isTorn: boolean;
  /** See Wal. */
  readonly isTruncated: boolean;
  readonly committedIndex: number;
  readonly newestPath: string | undefined;
}

export interface ConsensusInitialState {
  readonly identity: MemberIdentity;
  /** See MemberOrigin. */
  readonly initialMembers: Configuration | undefined;
  /** The snapshot that the log continues from. */
  readonly snapshot: SnapshotMeta | undefined;
  /** This member's highest run number in that snapshot, or 0. A run lasts from one start of the member to its exit. */
  readonly snapshotRun: number;
}

export interface ConsensusHostEvents extends Omit<ConsensusEvents, "onSendSnapshot"> {
  /** See ConsensusOptions. */
  readonly install: (snapshot: SnapshotMeta) => Promise<SavedSession | undefined>;
  /** Returns the chunks of the announced snapshot. Fails if a newer snapshot has replaced it. */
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
  /** The other members, if this one is the leader. At most half a second stale. */
  readonly followers: readonly FollowerStatus[];
  /** See Consensus. */
  readonly isOutOfSpace: boolean;
}

export interface ConsensusHost {
  /** Reads the log. Returns undefined if there is none. Rejects with CorruptionError or DiskError. */
  open(): Promise<RecoveredLog | undefined>;
  /** Starts delivering events. Resolves once `status` reflects this run. */
  start(start: ConsensusInitialState, events: ConsensusHostEvents): Promise<void>;

  readonly isLeader: boolean;
  readonly isSoleVoter: boolean;
  readonly acceptedWrites: AcceptedWrites;
  /** Bytes written since the log was last truncated. */
  readonly logBytes: number;
  status(): ConsensusStatus;

  /** Does not keep `data`: the caller may reuse the buffer. */
  propose(proposal: number, data: Uint8Array, isBound: boolean): void;
  /** See Consensus. */
  readIndex(): number;
  changeMembership(target: Membership): Promise<ConfChangeRejection | undefined>;
  transferLeadership(to: MemberId): boolean;
  snapshotTaken(meta: SnapshotMeta): void;
  logFiles(): Promise<readonly LiveFile[]>;
  /** See Consensus. */
  rotateLog(): Promise<void>;
  /**
   * Offers a received snapshot to Raft. `taken` means that it will be installed, and `twice` that it is already being
   * installed.
   */
  offerSnapshot(from: MemberId, message: SnapshotMessage): Promise<"taken" | "twice" | "unneeded">;
  send(to: MemberId, message: MemberMessage): void;

  /** Returns the consensus thread's event loop lag, or undefined if consensus runs on this thread. */
  loopLag(): Promise<HistogramData | undefined>;

  /** Stops immediately without closing the log cleanly. Idempotent, and may be called before `start`. */
  abandon(): Promise<void>;
  /** See Consensus. */
  close(): Promise<void>;
}
