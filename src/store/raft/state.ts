/**
 * A member's mutable state and role transitions. The protocol is implemented as functions on this state in election.ts,
 * leader.ts and follower.ts, and raft.ts is the interface.
 *
 * ```
 *              timeout              pre-vote won            vote won
 * follower ───────────► preCandidate ────────────► candidate ───────► leader
 *    ▲                       │                        │                 │
 *    └───────── higher term, a leader of this term, vote lost, quorum lost
 * ```
 */
import { noMemberId } from "./messages.ts";
import { memberIdsOf } from "./quorum.ts";
import type { HardState, LostEntryRange, MemberId, Message, MessageBody, SnapshotMeta } from "./messages.ts";
import type { LogPosition, RaftLog } from "./log.ts";
import { Progress } from "./progress.ts";

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

export interface RaftOptions {
  readonly id: MemberId;
  /** Minimum ticks without a leader before an election. The actual timeout is random, up to twice this value. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Timeout for each recovery phase. See recovery.ts. */
  readonly recoveryTicks: number;
  /** Returns a uniformly distributed number in [0, 1). */
  readonly random: () => number;
  /**
   * Context of the first read. It must differ between restarts by more than the number of reads in one run. Otherwise a
   * late response to a read from before the restart could satisfy a new read with stale state.
   */
  readonly firstReadContext: number;
  /** Maximum size of the entries in one append message. */
  readonly appendSizeMaxBytes: number;
  /** A leader accepts at most this many bytes of uncommitted proposals. */
  readonly uncommittedSizeMaxBytes: number;
}

/**
 * The result of `readIndex`: the read may proceed once `index` is applied. `index` is undefined if leadership was lost,
 * and the caller must retry.
 */
export interface ReadState {
  readonly context: number;
  readonly index: number | undefined;
}

export interface PendingRead {
  readonly context: number;
  readonly from: MemberId;
  readonly index: number;
  /** The heartbeat round that a quorum must confirm. All of its heartbeats are sent after the read was requested. */
  readonly round: number;
}

export type RecoveryResponse = Message & { readonly type: "recoveryResponse" };

/** See recovery.ts. */
export interface RaftRecoveryState {
  /** Distinguishes responses to this run from responses to earlier runs. */
  readonly context: number;
  readonly answers: Map<MemberId, RecoveryResponse>;
  /** Ticks in the current phase, counted from the first response. */
  elapsed: number;
  /** The most up-to-date log position among the responses, or undefined while asking. */
  bound: LogPosition | undefined;
}

export interface RaftState {
  readonly options: RaftOptions;
  /** Also tracks the current configuration. */
  readonly log: RaftLog;
  /** The latest durable snapshot, which is sent to members that need dropped entries. */
  snapshot: SnapshotMeta | undefined;
  /** A snapshot that was received but is not yet installed. */
  incomingSnapshot: SnapshotMeta | undefined;

  role: Role;
  term: number;
  vote: MemberId;
  leader: MemberId;
  /**
   * Ticks since the last message from the leader (follower), the start of the election (candidate), or the last quorum
   * check (leader).
   */
  electionElapsed: number;
  heartbeatElapsed: number;
  electionTimeout: number;
  readonly votes: Map<MemberId, boolean>;
  /** Follower only: the index up to which this run has verified that its log matches the current leader's. */
  agreed: number;
  /** Undefined unless the member is recovering from possibly lost writes. */
  recovery: RaftRecoveryState | undefined;

  /** Leader only: the progress of each member, including the leader itself even after its removal. */
  progress: Map<MemberId, Progress>;
  /** Leader only: index of the term's first entry. No read is served until it is committed (§6.4). */
  termStart: number;
  uncommittedBytes: number;
  /**
   * Leader only: the leadership transfer in progress. Proposals are rejected until it completes or an election timeout
   * passes.
   */
  transfer: { readonly to: MemberId; elapsed: number } | undefined;
  /** Leader only: whether a member needs dropped entries that no snapshot covers. */
  isSnapshotWanted: boolean;
  /**
   * Leader only: the latest heartbeat round sent to confirm reads. Round numbers are never reused, even across terms.
   */
  readRound: number;
  reads: PendingRead[];
  /** Leader only: reads requested before the term's first entry was committed. */
  earlyReads: Pick<PendingRead, "context" | "from">[];

  /** Messages that may be sent immediately. */
  messages: Message[];
  /** Messages that must wait until the current state is durable. */
  deferred: Message[];
  readStates: ReadState[];
  /** Losses detected but not yet reported. */
  losses: LostEntryRange[];
  /** Highest index known to have been lost. */
  lostUpTo: number;
}

export function hardStateOf(state: RaftState): HardState {
  return { term: state.term, vote: state.vote, commit: state.log.committed };
}

export function becomeFollower(state: RaftState, term: number, leader: MemberId): void {
  enter(state, "follower", term);
  state.leader = leader;
}

/** Changes neither term nor vote, so a member that cannot win does not disturb the others. */
export function becomePreCandidate(state: RaftState): void {
  dropReads(state);
  state.role = "preCandidate";
  state.leader = noMemberId;
  state.votes.clear();
  restartElectionTimer(state);
}

export function becomeCandidate(state: RaftState): void {
  enter(state, "candidate", state.term + 1);
  state.vote = state.options.id;
}

export function becomeLeader(state: RaftState): void {
  const { id } = state.options;
  enter(state, "leader", state.term);
  state.leader = id;
  syncProgressWithConfig(state, state.log.lastIndex + 1);
  const own = state.progress.get(id)!;
  own.becomeReplicate();
  own.accepted(state.log.stable);
  own.isRecentlyActive = true;
}

/** Tracks progress for exactly the current members and the leader itself. New members start at entry `next`. */
export function syncProgressWithConfig(state: RaftState, next: number): void {
  const present = new Set([...memberIdsOf(state.log.configuration), state.options.id]);
  for (const member of state.progress.keys()) if (!present.has(member)) state.progress.delete(member);
  for (const member of present) {
    if (!state.progress.has(member)) state.progress.set(member, new Progress(next));
  }
}

/**
 * Queues a message, adding the sender and term. Messages that promise durable state are deferred until it is durable. A
 * leader's messages need not wait (§10.2.1).
 */
export function sendRaftMessage(state: RaftState, to: MemberId, body: MessageBody, term = state.term): void {
  const message: Message = { from: state.options.id, to, term, ...body };
  switch (body.type) {
    case "append":
    case "commit":
    case "heartbeat":
    // A heartbeat response promises nothing about log or vote, so a slow disk does not delay it.
    case "heartbeatResponse":
    case "snapshot":
    case "timeoutNow":
    case "propose":
    case "readIndex":
    case "readIndexResponse":
    case "recovery":
    case "recoveryResponse":
    case "lost":
      state.messages.push(message);
      break;
    default:
      state.deferred.push(message);
  }
}

export function restartElectionTimer(state: RaftState): void {
  const { electionTicks, random } = state.options;
  state.electionElapsed = 0;
  state.electionTimeout = electionTicks + Math.floor(random() * electionTicks);
}

/** Fails local reads with `index: undefined`. Other members retry theirs on their own. */
function dropReads(state: RaftState): void {
  for (const read of [...state.reads, ...state.earlyReads]) {
    if (read.from === state.options.id) state.readStates.push({ context: read.context, index: undefined });
  }
  state.reads = [];
  state.earlyReads = [];
}

function enter(state: RaftState, role: Role, term: number): void {
  if (state.term !== term) {
    state.term = term;
    state.vote = noMemberId;
    state.agreed = 0;
  }
  dropReads(state);
  state.role = role;
  state.leader = noMemberId;
  state.heartbeatElapsed = 0;
  state.votes.clear();
  state.progress = new Map();
  state.uncommittedBytes = 0;
  state.transfer = undefined;
  state.isSnapshotWanted = false;
  restartElectionTimer(state);
}
