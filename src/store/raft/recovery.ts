/**
 * Recovery for a member whose disk may have lost acknowledged writes: votes, or entries that a leader counted toward a
 * quorum. If such a member voted as usual, it could help elect a leader that lacks a committed entry, because the only
 * copies may have been on this member and the old leader.
 * ```
 * asking ── all other voters responded ──► bound ── log restored ───────────────► (no recovery)
 *    └───────── recoveryTicks ──────────────▲ └──── recoveryTicks, no loss known ──▲
 * ```
 * - asking: the member neither votes nor acknowledges entries. It requests the other voters' terms and last log
 *   positions. Every vote or acknowledgment that it may have forgotten went to one of those voters, so the most
 *   up-to-date response covers all of them.
 * - bound: the member follows the leader and votes, but only for candidates whose log is at least as up-to-date as that
 *   response.
 *
 * The timeouts cover voters that never return, so that a member whose disk lost nothing cannot block the cluster. If
 * entries are known to be lost, the second phase has no timeout. In that case a majority has failed: this member, and
 * the unreachable voter that still has the entries.
 *
 * This is the diskless recovery protocol of "Viewstamped Replication Revisited" (§4.3), starting from an existing log.
 */
import { isAsUpToDate } from "./log.ts";
import type { LogPosition } from "./log.ts";
import { noMemberId } from "./messages.ts";
import type { MemberId, Message } from "./messages.ts";
import { isVoter, memberIdsOf } from "./quorum.ts";
import { becomeFollower, sendRaftMessage } from "./state.ts";
import type { RaftState, RaftRecoveryState, RecoveryResponse } from "./state.ts";

type Request = Message & { readonly type: "recovery" };

export function beginRecovery(state: RaftState, context: number): void {
  if (otherVoters(state).length === 0) return;
  state.recovery = { context, answers: new Map(), elapsed: 0, bound: undefined };
  ask(state, state.recovery);
}

/** Reports whether the member is in the first recovery phase, in which it ignores all other messages. */
export function isQueryingVoters({ recovery }: RaftState): boolean {
  return recovery !== undefined && recovery.bound === undefined;
}

/**
 * Includes a leader in the first phase that is not a voter in this member's configuration. All voters that the member
 * knows may have left the cluster while it was off, in which case no other response will ever arrive.
 */
export function queryUnknownLeader(state: RaftState, { type, from, term }: Message): void {
  const { context, answers } = state.recovery!;
  if (type !== "heartbeat" || term < state.term || answers.has(from) || otherVoters(state).includes(from)) return;
  sendRaftMessage(state, from, { type: "recovery", context });
}

/** Reports whether this member may vote for a candidate, including itself, whose log ends at `position`. */
export function mayVoteFor({ recovery }: RaftState, position: LogPosition): boolean {
  return recovery === undefined || (recovery.bound !== undefined && isAsUpToDate(position, recovery.bound));
}

export function tickRecovery(state: RaftState): void {
  const { recovery, log, options } = state;
  if (recovery === undefined) return;
  // Start the timeout only once some voter has responded. Until then there is no quorum anyway, so waiting costs
  // nothing.
  if (recovery.answers.size > 0) recovery.elapsed++;
  const isLate = recovery.elapsed >= options.recoveryTicks;
  if (recovery.bound === undefined) {
    if (isLate) bind(state, recovery);
    else ask(state, recovery);
    return;
  }
  const isRefilled = isAsUpToDate({ index: log.stable, term: log.term(log.stable)! }, recovery.bound);
  if (isRefilled || (isLate && state.lostUpTo === 0)) state.recovery = undefined;
  // The entry at the bound may not have survived on any disk. In that case no candidate's log reaches the bound, and no
  // leader can be elected. Ask again, so that new responses can lower the bound.
  else if (state.leader === noMemberId) ask(state, recovery);
}

/**
 * Asks the leader for this member's match index. The member calls this when it finds that entries are missing. The
 * leader cannot detect the loss itself, because it sees the member's responses late and out of order.
 */
export function requestMatchIndex(state: RaftState, leader: MemberId): void {
  sendRaftMessage(state, leader, { type: "recovery", context: noMemberId });
}

/**
 * Every member responds, even while recovering itself. Otherwise the cluster could not recover from a total power
 * failure.
 */
export function handleRecovery(state: RaftState, { from, context }: Request): void {
  const { lastIndex, lastTerm } = state.log;
  const progress = state.progress.get(from);
  // Appends that were in flight before the member restarted are lost.
  if (progress?.state === "replicate") progress.becomeProbe();
  sendRaftMessage(state, from, { type: "recoveryResponse", context, lastIndex, lastTerm, match: progress?.match ?? 0 });
}

export function handleRecoveryResponse(state: RaftState, message: RecoveryResponse): void {
  const { recovery } = state;
  noteLoss(state, message);
  if (recovery?.context !== message.context) return;
  recovery.answers.set(message.from, message);
  if (recovery.bound !== undefined) {
    const furthest = furthestOf(recovery);
    if (isAsUpToDate(recovery.bound, furthest)) recovery.bound = furthest;
  } else if (otherVoters(state).every((id) => recovery.answers.has(id))) {
    bind(state, recovery);
  }
}

/**
 * Ends the first phase and adopts the highest term among the responses. The member may already have voted in that term
 * and forgotten the vote, so it does not vote again in that term.
 */
function bind(state: RaftState, recovery: RaftRecoveryState): void {
  const { options } = state;
  const term = recovery.answers.values().reduce((highest, answer) => Math.max(highest, answer.term), state.term);
  if (term > state.term) becomeFollower(state, term, noMemberId);
  if (state.vote === noMemberId) state.vote = options.id;
  recovery.elapsed = 0;
  recovery.bound = furthestOf(recovery);
}

function furthestOf({ answers }: RaftRecoveryState): LogPosition {
  return answers
    .values()
    .map(({ lastIndex, lastTerm }) => ({ index: lastIndex, term: lastTerm }))
    .reduce((furthest, each) => (isAsUpToDate(each, furthest) ? each : furthest));
}

/** Within a term the log only grows, so a log shorter than the leader's match index has lost its tail. */
function noteLoss(state: RaftState, { from, term, match }: RecoveryResponse): void {
  const { log, options } = state;
  if (term < state.term || match <= Math.max(log.lastIndex, state.lostUpTo)) return;
  const loss = { first: log.lastIndex + 1, last: match };
  state.lostUpTo = match;
  state.losses.push({ member: options.id, ...loss });
  sendRaftMessage(state, from, { type: "lost", ...loss });
}

function ask(state: RaftState, { context, answers, bound }: RaftRecoveryState): void {
  for (const id of otherVoters(state)) {
    if (bound !== undefined || !answers.has(id)) sendRaftMessage(state, id, { type: "recovery", context });
  }
}

function otherVoters({ log: { configuration }, options }: RaftState): readonly MemberId[] {
  return memberIdsOf(configuration).filter((id) => id !== options.id && isVoter(configuration, id));
}
