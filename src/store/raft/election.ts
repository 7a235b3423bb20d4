/**
 * Leader election with PreVote (§9.6). `isLeaderAlive` is the part of CheckQuorum that protects a live leader from
 * disruption (§4.2.3).
 */
import { openTerm } from "./leader.ts";
import { isAsUpToDate } from "./log.ts";
import { noMemberId } from "./messages.ts";
import type { Message } from "./messages.ts";
import { isVoter, memberIdsOf, voteResult } from "./quorum.ts";
import { mayVoteFor } from "./recovery.ts";
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate, sendRaftMessage } from "./state.ts";
import type { RaftState } from "./state.ts";

type Vote = Message & { readonly type: "vote" };
type VoteResponse = Message & { readonly type: "voteResponse" };

/**
 * Only a voter may campaign, and not while it is installing a snapshot or may be missing part of its log (recovery.ts).
 * A voter in the committed configuration may campaign even if an uncommitted configuration excludes it, because it may
 * be the only member whose log has that configuration entry (§4.2.2).
 */
export function mayCampaign(state: RaftState): boolean {
  const { log, options } = state;
  const isWanted = isVoter(log.configuration, options.id) || isVoter(log.configurationAt(log.committed), options.id);
  return state.role !== "leader" && isWanted && state.incomingSnapshot === undefined && mayVoteFor(state, log.end);
}

/** For `transfer`, the leader requested the election, so PreVote is skipped. */
export type CampaignType = "preVote" | "vote" | "transfer";

export function campaign(state: RaftState, kind: CampaignType): void {
  const isPreVote = kind === "preVote";
  if (isPreVote) {
    becomePreCandidate(state);
    state.votes.set(state.options.id, true);
    // A sole voter has already won, and sends no requests.
    if (tally(state, isPreVote) !== "pending") return;
  } else {
    becomeCandidate(state);
  }
  const term = isPreVote ? state.term + 1 : state.term;
  const { configuration, lastIndex, lastTerm } = state.log;
  for (const member of memberIdsOf(configuration)) {
    if (member === state.options.id || !isVoter(configuration, member)) continue;
    sendRaftMessage(
      state,
      member,
      { type: "vote", isPreVote, isTransfer: kind === "transfer", lastIndex, lastTerm },
      term,
    );
  }
}

/** While this is true, a follower ignores vote requests, even with a higher term (§4.2.3). */
export function isLeaderAlive(state: RaftState): boolean {
  return state.leader !== noMemberId && state.electionElapsed < state.options.electionTicks;
}

/**
 * A candidate counts its own vote only when the vote is durable. Otherwise it could win, crash, forget the vote, and
 * vote for another candidate in the same term.
 */
export function handleSelfVotePersisted(state: RaftState): void {
  if (state.role !== "candidate") return;
  state.votes.set(state.options.id, true);
  tally(state, false);
}

/**
 * Called when the connection to the leader breaks. The break may be temporary, so the follower keeps its leader. But it
 * makes two changes: it stops rejecting other candidates, and it shortens its election timeout. Any message from the
 * leader undoes both changes.
 */
export function suspectLeader(state: RaftState): void {
  const { electionTicks, heartbeatTicks, random } = state.options;
  if (state.role !== "follower" || state.leader === noMemberId) return;
  state.electionElapsed = Math.max(state.electionElapsed, electionTicks);
  const soon = state.electionElapsed + 1 + Math.floor(random() * heartbeatTicks * 3);
  state.electionTimeout = Math.min(state.electionTimeout, soon);
}

/** `message.term` equals `state.term` here, except that a pre-vote's term may be higher. */
export function handleVote(state: RaftState, message: Vote): void {
  const { from, isPreVote } = message;
  const mayVote =
    state.vote === from ||
    (state.vote === noMemberId && state.leader === noMemberId) ||
    (isPreVote && message.term > state.term);
  const end = { index: message.lastIndex, term: message.lastTerm };
  const granted = mayVote && isAsUpToDate(end, state.log.end) && mayVoteFor(state, end);
  // A granted vote carries the request's term. A rejection carries this member's term, so that a stale candidate learns
  // it.
  sendRaftMessage(state, from, { type: "voteResponse", isPreVote, granted }, granted ? message.term : state.term);
  if (granted && !isPreVote) {
    state.electionElapsed = 0;
    state.vote = from;
  }
}

export function handleVoteResponse(state: RaftState, message: VoteResponse): void {
  const { from, isPreVote, granted } = message;
  if (state.role !== (isPreVote ? "preCandidate" : "candidate")) return;
  // A granted pre-vote carries the next term; another term belongs to an earlier campaign.
  if (isPreVote && granted && message.term !== state.term + 1) return;
  if (!state.votes.has(from)) state.votes.set(from, granted);
  tally(state, isPreVote);
}

function tally(state: RaftState, isPreVote: boolean): ReturnType<typeof voteResult> {
  const result = voteResult(state.log.configuration.voters, (id) => state.votes.get(id));
  if (result === "lost") becomeFollower(state, state.term, noMemberId);
  if (result !== "won") return result;
  if (isPreVote) campaign(state, "vote");
  else {
    becomeLeader(state);
    openTerm(state);
  }
  return result;
}
