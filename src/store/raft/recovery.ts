/**
 * A member that may have forgotten what it promised. Its disk may have lost writes that it had confirmed: entries that a
 * leader counted, and votes. If such a member voted as usual, the entry that only it and the leader had could vanish.
 *
 *     asking ── all other voters answered ──► bound ── has the log again ─────────► (no recovery)
 *        └───────── recoveryTicks ─────────────▲ └──── recoveryTicks, no loss known ──▲
 *
 * asking: the member neither votes nor confirms anything. It asks the other voters how far their terms and logs are.
 * Whatever it promised, it promised to one of them, so no promise goes further than the furthest answer.
 * bound: it follows the leader and votes, but only for logs that are as up-to-date as that answer.
 *
 * The time limits are for voters that never come back: a disk that lost nothing must not stop the cluster then. A member
 * that knows of a loss has no limit in the second phase: it and the voter that has the entries are a majority that failed.
 * The protocol is that of replicas without a disk in "Viewstamped Replication Revisited" (§4.3), with a log to start from.
 */
import { isAsUpToDate } from "./log.ts";
import type { Position } from "./log.ts";
import { none } from "./messages.ts";
import type { MemberId, Message } from "./messages.ts";
import { isVoter, members } from "./quorum.ts";
import { becomeFollower, send } from "./state.ts";
import type { RaftState, Recovery, RecoveryAnswer } from "./state.ts";

type Request = Message & { readonly type: "recovery" };

export function beginRecovery(state: RaftState, context: number): void {
  if (otherVoters(state).length === 0) return;
  state.recovery = { context, answers: new Map(), elapsed: 0, bound: undefined };
  ask(state, state.recovery);
}

/** The member still asks, and must not answer anything else. */
export function isAsking({ recovery }: RaftState): boolean {
  return recovery !== undefined && recovery.bound === undefined;
}

/** Returns whether this member may vote for a log that ends at `position`, also for its own. */
export function mayVoteFor({ recovery }: RaftState, position: Position): boolean {
  return recovery === undefined || (recovery.bound !== undefined && isAsUpToDate(position, recovery.bound));
}

export function tickRecovery(state: RaftState): void {
  const { recovery, log, options } = state;
  if (recovery === undefined) return;
  // Without any other voter there is no quorum, so waiting costs nothing.
  if (recovery.answers.size > 0) recovery.elapsed++;
  const isLate = recovery.elapsed >= options.recoveryTicks;
  if (recovery.bound === undefined) {
    if (isLate) bind(state, recovery);
    else ask(state, recovery);
    return;
  }
  const isRefilled = isAsUpToDate({ index: log.stable, term: log.term(log.stable)! }, recovery.bound);
  if (isRefilled || (isLate && state.lostUpTo === 0)) state.recovery = undefined;
  // The furthest entry may have been one that no disk has kept. Then no log is long enough until the bound is lower.
  else if (state.leader === none) ask(state, recovery);
}

/**
 * Asks the leader what this member has confirmed to it. A run that finds entries of the leader missing does that, because
 * only the member itself knows what it has: the leader sees answers late and in any order.
 */
export function askLeader(state: RaftState, leader: MemberId): void {
  send(state, leader, { type: "recovery", context: none });
}

/** Every member answers, also one that recovers itself: otherwise a power failure of all would be the end. */
export function handleRecovery(state: RaftState, { from, context }: Request): void {
  const { lastIndex, lastTerm } = state.log;
  const progress = state.progress.get(from);
  // What was on its way to the earlier run is lost.
  if (progress?.state === "replicate") progress.becomeProbe();
  send(state, from, { type: "recoveryResponse", context, lastIndex, lastTerm, match: progress?.match ?? 0 });
}

export function handleRecoveryResponse(state: RaftState, message: RecoveryAnswer): void {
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
 * Ends the first phase in the highest term of the answers. The member may have voted there, so it has no vote left in that
 * term.
 */
function bind(state: RaftState, recovery: Recovery): void {
  const { options } = state;
  const term = recovery.answers.values().reduce((highest, answer) => Math.max(highest, answer.term), state.term);
  if (term > state.term) becomeFollower(state, term, none);
  if (state.vote === none) state.vote = options.id;
  recovery.elapsed = 0;
  recovery.bound = furthestOf(recovery);
}

function furthestOf({ answers }: Recovery): Position {
  return answers
    .values()
    .map(({ lastIndex, lastTerm }) => ({ index: lastIndex, term: lastTerm }))
    .reduce((furthest, each) => (isAsUpToDate(each, furthest) ? each : furthest));
}

/** The log only grows in a term. So if it is shorter than what was confirmed to the leader, its end is lost. */
function noteLoss(state: RaftState, { from, term, match }: RecoveryAnswer): void {
  const { log, options } = state;
  if (term < state.term || match <= Math.max(log.lastIndex, state.lostUpTo)) return;
  const loss = { first: log.lastIndex + 1, last: match };
  state.lostUpTo = match;
  state.losses.push({ member: options.id, ...loss });
  send(state, from, { type: "lost", ...loss });
}

function ask(state: RaftState, { context, answers, bound }: Recovery): void {
  for (const id of otherVoters(state)) {
    if (bound !== undefined || !answers.has(id)) send(state, id, { type: "recovery", context });
  }
}

function otherVoters({ log: { configuration }, options }: RaftState): readonly MemberId[] {
  return members(configuration).filter((id) => id !== options.id && isVoter(configuration, id));
}
