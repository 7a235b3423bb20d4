/**
 * The mutable state of one member and the transitions between roles. The protocol proper is in election.ts, leader.ts
 * and follower.ts, as functions on this state; raft.ts is the interface.
 *
 *                  timeout              pre-vote won            vote won
 *     follower ───────────► preCandidate ────────────► candidate ───────► leader
 *        ▲                       │                        │                 │
 *        └───────── higher term, a leader of this term, vote lost, quorum lost
 */
import { none } from "./messages.ts";
import { members } from "./quorum.ts";
import type { HardState, Loss, MemberId, Message, MessageBody, SnapshotMeta } from "./messages.ts";
import type { Position, RaftLog } from "./log.ts";
import { Progress } from "./progress.ts";

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

export interface RaftOptions {
  readonly id: MemberId;
  /** An election begins after this many ticks without a leader; the actual timeout is between this and twice this. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** `recoveryTicks` is the limit of each phase of a recovery, see recovery.ts. */
  readonly recoveryTicks: number;
  /** Returns a uniformly distributed number in [0, 1). */
  readonly random: () => number;
  /**
   * `firstReadContext` is the context of the first read. It must differ between two starts by more than the number of
   * reads in one. Otherwise a late answer to a read from before the restart passes for the answer to a new one, which
   * then returns old state.
   */
  readonly firstReadContext: number;
  /** One append message has at most this many bytes of entries. */
  readonly appendSizeMaxBytes: number;
  /** A leader accepts at most this many bytes of uncommitted proposals. */
  readonly uncommittedSizeMaxBytes: number;
}

/**
 * A ReadState answers `readIndex`: state applied up to `index` may be read. `index` is undefined if leadership was
 * lost; the caller then asks again.
 */
export interface ReadState {
  readonly context: number;
  readonly index: number | undefined;
}

export interface PendingRead {
  readonly context: number;
  readonly from: MemberId;
  readonly index: number;
  /**
   * The read waits until a quorum confirms this round of heartbeats, which are all sent after the read was asked for.
   */
  readonly round: number;
}

export type RecoveryAnswer = Message & { readonly type: "recoveryResponse" };

/** See recovery.ts. */
export interface Recovery {
  /** Distinguishes the answers from those to earlier runs of this member. */
  readonly context: number;
  readonly answers: Map<MemberId, RecoveryAnswer>;
  /** `elapsed` counts the ticks in the present phase since a voter answered. */
  elapsed: number;
  /** `bound` is the furthest end of a log among the answers, or undefined while asking. */
  bound: Position | undefined;
}

export interface RaftState {
  readonly options: RaftOptions;
  /** The log also knows the configuration in force. */
  readonly log: RaftLog;
  /** Members that need dropped entries are sent this snapshot, the newest durable one. */
  snapshot: SnapshotMeta | undefined;
  /** This snapshot was received, but is not installed yet. */
  incomingSnapshot: SnapshotMeta | undefined;

  role: Role;
  term: number;
  vote: MemberId;
  leader: MemberId;
  /**
   * `electionElapsed` counts the ticks since the leader was heard (follower), the election began (candidate), or the
   * quorum was checked (leader).
   */
  electionElapsed: number;
  heartbeatElapsed: number;
  electionTimeout: number;
  readonly votes: Map<MemberId, boolean>;
  /** A follower has learned in this run that its log equals that of this term's leader up to this index. */
  agreed: number;
  /** `recovery` is undefined if this member remembers everything that it has promised. */
  recovery: Recovery | undefined;

  /** A leader keeps the progress of each member here, including its own, even after its removal. */
  progress: Map<MemberId, Progress>;
  /** A leader keeps the index of the entry that opened its term. Nothing is read before it is committed (§6.4). */
  termStart: number;
  uncommittedBytes: number;
  /**
   * A leader keeps the running leadership transfer here. Meanwhile proposals are refused. It ends after an election
   * timeout.
   */
  transfer: { readonly to: MemberId; elapsed: number } | undefined;
  /** A leader sets this flag if a member needs dropped entries, and no snapshot covers them. */
  isSnapshotWanted: boolean;
  /**
   * A leader keeps the newest round of heartbeats that it sent to confirm reads. A round is never reused, not even in
   * another term.
   */
  readRound: number;
  reads: PendingRead[];
  /** A leader keeps here the reads that were asked for before the term's first entry was committed. */
  earlyReads: Pick<PendingRead, "context" | "from">[];

  /** These messages may be sent at once. */
  messages: Message[];
  /** These messages wait until all of the present state is durable. */
  deferred: Message[];
  readStates: ReadState[];
  /** These losses were noticed, but are not reported yet. */
  losses: Loss[];
  /** Losses up to this index were noticed. */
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
  state.leader = none;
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
  followConfiguration(state, state.log.lastIndex + 1);
  const own = state.progress.get(id)!;
  own.becomeReplicate();
  own.accepted(state.log.stable);
  own.isRecentlyActive = true;
}

/** A leader keeps progress for exactly the present members and itself. New members start at entry `next`. */
export function followConfiguration(state: RaftState, next: number): void {
  const present = new Set([...members(state.log.configuration), state.options.id]);
  for (const member of state.progress.keys()) if (!present.has(member)) state.progress.delete(member);
  for (const member of present) {
    if (!state.progress.has(member)) state.progress.set(member, new Progress(next));
  }
}

/**
 * Adds sender and term. Messages that promise durable state wait until it is durable; those of a leader need not
 * (§10.2.1).
 */
export function send(state: RaftState, to: MemberId, body: MessageBody, term = state.term): void {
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

/** Answers local reads with `index: undefined`. Other members ask again by themselves. */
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
    state.vote = none;
    state.agreed = 0;
  }
  dropReads(state);
  state.role = role;
  state.leader = none;
  state.heartbeatElapsed = 0;
  state.votes.clear();
  state.progress = new Map();
  state.uncommittedBytes = 0;
  state.transfer = undefined;
  state.isSnapshotWanted = false;
  restartElectionTimer(state);
}
