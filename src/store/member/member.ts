/**
 * A store member: the key-value store, made durable by a replicated log.
 *
 * ```
 * txn ─► encode ─► Consensus (queue ─► log ─► fsync ─► commit) ─► Replica.apply ─► revision ─► watches
 * ```
 *
 * Every acknowledged write is in a quorum's logs or in a snapshot. On restart, the member loads the snapshot and
 * replays the later entries. Use `openMember` to create one.
 */
import type { World } from "#lib/base/index.ts";
import type { HistogramData } from "#lib/metrics/index.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import type { Configuration, FollowerStatus, MemberId, Membership } from "#store/raft/index.ts";
import type { LeaseReader, Storage } from "#store/mvcc/index.ts";
import type { CompactionPolicy } from "./compactor.ts";
import type { ConsensusHost } from "./consensus/consensus-host.ts";
import type { Disk } from "./log/disk.ts";
import type { MemberIdentity } from "./log/identity.ts";
import type { PeerTransport } from "./peers/peer-transport.ts";
import type { CrashPoint } from "./crash-points.ts";
import type { ScrubResult } from "./scrubber.ts";

export interface MemberOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly disk: Disk;
  /** Only this member uses the directory. It is created if it does not exist. */
  readonly directory: string;
  /**
   * Called when the log cannot be written or contradicts the state. The durable state is then unknown, so the member
   * has stopped. All pending requests have already been rejected with `OutcomeUnknown`.
   */
  readonly onFatal: (error: unknown) => void;
  /** Receives the files that `scrub` repairs. */
  readonly repairs?: RepairLog;
  /**
   * An index that the log is known to have reached. If set, a log that ends earlier or whose file was cut is corrupt.
   * Such a log looks valid, but may even lack the entries that added the other voters.
   */
  readonly reachedIndex?: number | undefined;
  readonly compaction?: CompactionPolicy;
  /** Log size that triggers a snapshot. The threshold is higher if the last snapshot was larger. */
  readonly snapshotLogBytes?: number;
  readonly segmentSizeBytes?: number;
  /** Disk space to set aside for when the disk is full. Defaults to none. */
  readonly reserveBytes?: number;
  /** Number of entries between state comparisons among members. */
  readonly stateCheckEntries?: number;
  /** Transport to other members. Without it, the member cannot have peers. */
  readonly peers?: PeerTransport;
  /**
   * Consensus running on another thread (thread/consensus-thread.ts), which has its own `peers`, `segmentSizeBytes`,
   * `reserveBytes` and `onCrashPoint`.
   */
  readonly consensus?: ConsensusHost;
  /** The identity to use if the directory is empty. If absent, the member bootstraps a new single-member cluster. */
  readonly origin?: MemberOrigin;
  /**
   * Called with the term when this member becomes the leader, and with undefined when it steps down. May be called
   * before `openMember` resolves.
   */
  readonly onLeadership?: (term: number | undefined) => void;
  /**
   * Called when the cluster has removed this member. It no longer serves requests, and its directory can be deleted.
   */
  readonly onRemoved?: () => void;
  /** See crash-points.ts. */
  readonly onCrashPoint?: (point: CrashPoint) => void;
}

export interface MemberOrigin {
  readonly clusterId: string;
  readonly memberId: MemberId;
  /** Bootstraps a single-member cluster with the given IDs. */
  readonly clusterInit?: true;
  /**
   * The initial configuration, identical on all members that bootstrap a cluster together. If absent, the member waits
   * to be added.
   */
  readonly initialMembers?: Configuration;
}

export interface Member {
  readonly storage: Storage & LeaseReader;
  status(): MemberStatus;
  /**
   * Changes the membership, and resolves when the change is complete. Leader only. Rejects with MembershipError, or
   * with StorageError `OutcomeUnknown` if leadership is lost in the meantime.
   */
  changeMembership(target: Membership): Promise<void>;
  /** Starts a leadership transfer to a voter. Returns false if that is impossible. */
  transferLeadership(to: MemberId): boolean;
  /** Queries the leader for follower status. Rejects with StorageError `NotLeader` if no leader responds in time. */
  followers(): Promise<ReplicationStatus>;
  /** Returns the consensus thread's event loop lag, or undefined if consensus runs on this thread. */
  consensusLag(): Promise<HistogramData | undefined>;
  /**
   * Verifies the snapshot and the log, and rewrites them from memory if they are damaged. Rejects if they could not be
   * checked.
   *
   * @param rest awaited after each megabyte that is read
   */
  scrub(rest?: () => Promise<void>): Promise<ScrubResult>;
  /** Returns the snapshot and the log segments that a restart would need. */
  listFiles(): Promise<readonly { readonly path: string }[]>;
  /**
   * Finishes accepted proposals, transfers leadership, closes files and watches, and releases the directory.
   * Idempotent.
   */
  close(): Promise<void>;
}

/** The leader's view of the other members. */
export interface ReplicationStatus {
  readonly committed: number;
  readonly followers: readonly FollowerStatus[];
}

export interface MemberStatus extends MemberIdentity {
  readonly role: string;
  readonly term: number;
  /** 0 if no leader is known. */
  readonly leader: MemberId;
  /** Number of leader changes seen since startup. */
  readonly leaderChanges: number;
  /**
   * Whether the disk may have lost acknowledged writes. The member does not vote until it learns what it had promised.
   */
  readonly isRecovering: boolean;
  /** Number of acknowledged entries that each member's disk has lost, as observed by this member since startup. */
  readonly lostEntries: ReadonlyMap<MemberId, number>;
  readonly configuration: Configuration;
  /** The other members, if this one is the leader. */
  readonly followers: readonly FollowerStatus[];
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly snapshotIndex: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keyCount: number;
  /** See `Store.valueBytes` and `Store.historyBytes`. */
  readonly valueBytes: number;
  readonly historyBytes: number;
  /** Equal on members whose states are equal. */
  readonly stateDigest: number;
  /** Bytes written to the log since the last snapshot. */
  readonly logBytes: number;
  /** Size of the last snapshot, or 0. */
  readonly snapshotBytes: number;
  /** The last attempt to reserve space on the disk failed. */
  readonly isOutOfSpace: boolean;
  readonly pendingProposals: number;
}
