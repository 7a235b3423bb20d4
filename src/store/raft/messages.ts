/** Types for Raft messages, log entries and hard state. Member IDs are positive. */

export type MemberId = number;
/** Means no leader, no vote or no transfer target. */
export const noMemberId: MemberId = 0;

export interface Entry {
  readonly term: number;
  readonly index: number;
  /** Opaque to Raft. Empty in a leader's first entry of its term, and in membership changes. */
  readonly data: Uint8Array;
  /** Takes effect as soon as the entry is in the log, committed or not, until it is truncated (§4.1). */
  readonly configuration?: Configuration;
}

/** Must be durable before any message that depends on it is sent. */
export interface HardState {
  readonly term: number;
  readonly vote: MemberId;
  /** Highest index known to be committed. Only a hint for restarts. */
  readonly commit: number;
}

/**
 * The cluster's membership. A decision needs a majority of *each* list in `voters`. There is normally one list, and two
 * during a membership change (joint consensus, §4.3).
 */
export interface Configuration {
  readonly voters: readonly (readonly MemberId[])[];
  /** Non-voting members. A learner that is also in a voter list keeps voting until the change is complete. */
  readonly learners: readonly MemberId[];
  /** Network addresses of the members. Raft stores them but does not use them. */
  readonly addresses?: Readonly<Record<MemberId, string>>;
}

/** Identifies a snapshot. Raft does not see its contents. */
export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
}

interface Envelope {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly term: number;
}

export type Message = Envelope & MessageBody;

export type MessageBody =
  /**
   * With `isPreVote`, asks whether a vote would be granted. `term` is then the next term, which no member enters yet
   * (§9.6). With `isTransfer`, the leader requested this election, so a live leader is no reason to reject it (§4.2.3).
   */
  | {
      readonly type: "vote";
      readonly isPreVote: boolean;
      readonly isTransfer: boolean;
      readonly lastIndex: number;
      readonly lastTerm: number;
    }
  | { readonly type: "voteResponse"; readonly isPreVote: boolean; readonly granted: boolean }
  | {
      readonly type: "append";
      readonly previousIndex: number;
      readonly previousTerm: number;
      readonly entries: readonly Entry[];
      readonly commit: number;
    }
  /** `index` is the last entry known to match. */
  | { readonly type: "appendResponse"; readonly rejected: false; readonly index: number }
  /**
   * `index` is the previousIndex that was refused. The hint is where the follower's log may agree (see
   * `RaftLog.agreement`).
   */
  | {
      readonly type: "appendResponse";
      readonly rejected: true;
      readonly index: number;
      readonly hintIndex: number;
      readonly hintTerm: number;
    }
  /** Has no response. If it is lost, the next append or heartbeat carries the commit index. */
  | { readonly type: "commit"; readonly commit: number }
  | { readonly type: "heartbeat"; readonly commit: number; readonly readRound: number }
  | { readonly type: "heartbeatResponse"; readonly readRound: number }
  | { readonly type: "snapshot"; readonly snapshot: SnapshotMeta }
  /** Tells the target of a leadership transfer to campaign immediately (§3.10). */
  | { readonly type: "timeoutNow" }
  /**
   * Forwards a follower's proposals to the leader. Has no response: the follower resends lost or rejected proposals.
   */
  | { readonly type: "propose"; readonly data: readonly Uint8Array[] }
  | { readonly type: "readIndex"; readonly context: number }
  | { readonly type: "readIndexResponse"; readonly context: number; readonly index: number }
  /** Requests the other member's term and last log position (see recovery.ts). Handled regardless of term. */
  | { readonly type: "recovery"; readonly context: number }
  /** `match` is the leader's match index for the requester, or 0 if the responder is not the leader. */
  | {
      readonly type: "recoveryResponse";
      readonly context: number;
      readonly lastIndex: number;
      readonly lastTerm: number;
      readonly match: number;
    }
  /** Tells the leader which entries this member's disk has lost. */
  | { readonly type: "lost"; readonly first: number; readonly last: number };

/** A range of entries that a member had acknowledged as durable but that its disk has lost. */
export interface LostEntryRange {
  readonly member: MemberId;
  readonly first: number;
  readonly last: number;
}
