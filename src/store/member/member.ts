/**
 * A member: the store, made durable by a replicated log.
 *
 *   txn ─► encode ─► Consensus (queue ─► log ─► fsync ─► commit) ─► Replica.apply ─► revision ─► watches
 *
 * Every acknowledged write is in the logs of a quorum or in a snapshot. A restart loads the snapshot and applies the entries
 * after it. open-member.ts makes a member.
 */
import type { World } from "#lib/base/index.ts";
import type { HistogramData } from "#lib/metrics/index.ts";
import type { Configuration, FollowerStatus, MemberId, Membership } from "#store/raft/index.ts";
import type { LeaseReader, Storage } from "#store/mvcc/index.ts";
import type { CompactionPolicy } from "./compactor.ts";
import type { ConsensusHost } from "./consensus/consensus-host.ts";
import type { Disk } from "./log/disk.ts";
import type { Identity } from "./log/identity.ts";
import type { PeerTransport } from "./peers/peer-transport.ts";
import type { CrashPoint } from "./crash-points.ts";

export interface MemberOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly disk: Disk;
  /** Only this member uses the directory. It is created if it does not exist. */
  readonly directory: string;
  /**
   * `onFatal` is called when the log cannot be written, or when state and log contradict each other. It is then unknown
   * what is durable, so the process must end. All requests have been rejected with `OutcomeUnknown` before.
   */
  readonly onFatal: (error: unknown) => void;
  readonly compaction?: CompactionPolicy;
  /** A snapshot is made after this many bytes of log, or more if the last snapshot was larger. */
  readonly snapshotLogBytes?: number;
  readonly segmentSizeBytes?: number;
  /** `reserveBytes` is disk space for the time when the disk is full. The default is none. */
  readonly reserveBytes?: number;
  /** `stateCheckEntries` is the interval, in entries, at which members compare their states. */
  readonly stateCheckEntries?: number;
  /** `peers` is the transport to other members. Without it, the member stays alone. */
  readonly peers?: PeerTransport;
  /**
   * `consensus` is a consensus on another thread (thread/consensus-thread.ts). It then has its own `peers`,
   * `segmentSizeBytes`, `reserveBytes` and `onCrashPoint`.
   */
  readonly consensus?: ConsensusHost;
  /**
   * `origin` is the identity of the member when the directory is empty. If it is absent, the member founds a cluster of
   * its own.
   */
  readonly origin?: MemberOrigin;
  /**
   * `onLeadership` gets the term in which this member leads, or undefined when it no longer leads. It is called on
   * every change, even before the member is open.
   */
  readonly onLeadership?: (term: number | undefined) => void;
  /** The cluster removed this member. It serves no requests any more, and its directory can be deleted. */
  readonly onRemoved?: () => void;
  /** See crash-points.ts. */
  readonly onCrashPoint?: (point: CrashPoint) => void;
}

export interface MemberOrigin {
  readonly clusterId: string;
  readonly memberId: MemberId;
  /** The member founds the cluster alone, with ids that were chosen before. */
  readonly isFounder?: true;
  /**
   * All members that create a cluster together get the same `founders`. If the field is absent, the member waits until
   * the cluster adds it.
   */
  readonly founders?: Configuration;
}

export interface Member {
  readonly storage: Storage & LeaseReader;
  status(): MemberStatus;
  /**
   * Resolves when the change is complete. Only the leader can do it. Rejects with MembershipError, or with StorageError
   * `OutcomeUnknown` when leadership is lost meanwhile.
   */
  changeMembership(target: Membership): Promise<void>;
  /** Starts a leadership transfer to a voter; false when that is impossible. */
  transferLeadership(to: MemberId): boolean;
  /** Asks the leader. Rejects with StorageError `NotLeader` when none answers in time. */
  followers(): Promise<Followers>;
  /** Returns delays of the event loop that the consensus runs on, or undefined when it is this one. */
  consensusLag(): Promise<HistogramData | undefined>;
  /**
   * Finishes accepted proposals, transfers leadership, closes files and watches, and releases the directory. The call
   * is idempotent.
   */
  close(): Promise<void>;
}

/** `Followers` holds what the leader knows of the other members. */
export interface Followers {
  readonly committed: number;
  readonly followers: readonly FollowerStatus[];
}

export interface MemberStatus extends Identity {
  readonly role: string;
  readonly term: number;
  /** `leader` is 0 while no leader is known. */
  readonly leader: MemberId;
  /** `leaderChanges` counts the leaders that this member has seen since its start. */
  readonly leaderChanges: number;
  /** The disk may have lost confirmed writes. The member does not vote before it knows what it had promised. */
  readonly isRecovering: boolean;
  /**
   * `lostEntries` counts the confirmed entries that disks have lost, by member, as far as this member has noticed since
   * its start.
   */
  readonly lostEntries: ReadonlyMap<MemberId, number>;
  readonly configuration: Configuration;
  /** A leader lists the other members here. */
  readonly followers: readonly FollowerStatus[];
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly snapshotIndex: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keyCount: number;
  /** `Store` describes these two. */
  readonly valueBytes: number;
  readonly historyBytes: number;
  /** The digests are equal when the states of two members are equal. */
  readonly stateDigest: number;
  /** `logBytes` counts the bytes written to the log since the last snapshot. */
  readonly logBytes: number;
  /** `snapshotBytes` is the size of the last snapshot, or 0 when there is none. */
  readonly snapshotBytes: number;
  /** The last attempt to reserve space on the disk failed. */
  readonly isOutOfSpace: boolean;
  readonly pendingProposals: number;
}
