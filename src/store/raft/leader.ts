/**
 * The leader role: accepts proposals, replicates and commits entries, confirms reads and changes the membership. The
 * leader steps down when it loses quorum or is removed.
 */
import { isJoint, isMembershipOf, isValidMembership, leaveJoint, planConfChange } from "./membership.ts";
import type { ConfChangeRejection, Membership } from "./membership.ts";
import { noMemberId } from "./messages.ts";
import type { Configuration, Entry, MemberId, Message } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { isMember, isVoter, quorumValue, voteResult } from "./quorum.ts";
import { becomeFollower, syncProgressWithConfig, sendRaftMessage } from "./state.ts";
import type { RaftState } from "./state.ts";

/** Maximum lag at which a learner may be promoted. It catches up while the change is replicated. */
const promotionLagMaxEntries = 1_000;

const noData = new Uint8Array(0);

type AppendResponse = Message & { readonly type: "appendResponse" };
type HeartbeatResponse = Message & { readonly type: "heartbeatResponse" };

/**
 * A leader commits entries of earlier terms only together with an entry of its own term (§5.4.2). So it begins its term
 * with an empty entry.
 */
export function openTerm(state: RaftState): void {
  appendEntry(state, noData);
  state.termStart = state.log.lastIndex;
  broadcastAppend(state);
}

export type ProposalDropReason =
  /** This member is not the leader, or the proposing member was removed. */
  | "notLeader"
  /** Too many bytes are uncommitted, or leadership is being transferred. */
  | "busy";

/**
 * Appends one entry per item and returns the first index. No proposal from a member may follow the entry that removes
 * it, even if the leader removes itself.
 */
export function propose(state: RaftState, from: MemberId, data: readonly Uint8Array[]): number | ProposalDropReason {
  if (!isMember(state.log.configuration, from)) return "notLeader";
  const bytes = data.reduce((sum, item) => sum + item.length, 0);
  // Accept a proposal of any size when nothing is uncommitted. Otherwise a very large one could never be accepted.
  const isTooMuch =
    state.uncommittedBytes > 0 && state.uncommittedBytes + bytes > state.options.uncommittedSizeMaxBytes;
  if (isTooMuch || state.transfer !== undefined) return "busy";
  const first = state.log.lastIndex + 1;
  for (const item of data) appendEntry(state, item);
  broadcastAppend(state);
  return first;
}

export function changeMembership(state: RaftState, target: Membership): ConfChangeRejection | undefined {
  const refusal = refusalOf(state, target);
  if (refusal === undefined) changeConfiguration(state, planConfChange(state.log.configuration, target));
  return refusal;
}

export function transferLeadership(state: RaftState, to: MemberId): boolean {
  const progress = state.progress.get(to);
  if (progress === undefined || to === state.options.id || !isVoter(state.log.configuration, to)) return false;
  state.transfer = { to, elapsed: 0 };
  if (!handOverIfReady(state, to, progress)) sendAppend(state, to, progress);
  return true;
}

export function tickLeader(state: RaftState): void {
  const { heartbeatTicks, electionTicks } = state.options;
  state.heartbeatElapsed++;
  state.electionElapsed++;
  // The transfer timed out, so this member remains the leader.
  if (state.transfer !== undefined && ++state.transfer.elapsed >= electionTicks) state.transfer = undefined;
  if (state.electionElapsed >= electionTicks) {
    state.electionElapsed = 0;
    if (!checkQuorum(state)) {
      becomeFollower(state, state.term, noMemberId);
      return;
    }
  }
  if (state.heartbeatElapsed >= heartbeatTicks) broadcastHeartbeat(state);
}

export function handleAppendResponse(state: RaftState, message: AppendResponse): void {
  const progress = state.progress.get(message.from);
  if (progress === undefined) return;
  progress.isRecentlyActive = true;
  if (message.rejected) {
    // The logs can match only where this log's term is at most the hint's term, so skip all later entries in one step.
    const agreement = state.log.agreement(message.hintIndex, message.hintTerm);
    if (progress.rejected(message.index, agreement.index)) sendAppend(state, message.from, progress);
    return;
  }
  const wasProbe = progress.state === "probe";
  const isNews = progress.accepted(message.index);
  if (wasProbe) progress.becomeReplicate();
  if (progress.state === "snapshot" && progress.match + 1 >= state.log.firstIndex) {
    progress.becomeProbe();
    progress.becomeReplicate();
  }
  const hasCommitted = isNews && maybeCommit(state);
  if (handOverIfReady(state, message.from, progress) || hasCommitted) return;
  sendAllAppends(state, message.from, progress);
  tellCommit(state, message.from, progress);
}

export function handleHeartbeatResponse(state: RaftState, message: HeartbeatResponse): void {
  const progress = state.progress.get(message.from);
  if (progress === undefined) return;
  progress.isRecentlyActive = true;
  progress.heartbeatAnswered();
  handOverIfReady(state, message.from, progress);
  // Probe even without entries, to check that the member still has what it acknowledged.
  if (progress.match < state.log.lastIndex || progress.state === "probe") sendAppend(state, message.from, progress);
  if (message.readRound <= progress.readRound) return;
  progress.readRound = message.readRound;
  confirmReads(state);
}

/**
 * Records that the leader's own entries up to `index` are durable. Only then does it count toward the quorum (§10.2.1).
 */
export function persisted(state: RaftState, index: number): void {
  if (state.progress.get(state.options.id)?.accepted(index)) maybeCommit(state);
}

export function handleRead(state: RaftState, from: MemberId, context: number): void {
  if (state.log.committed < state.termStart) {
    state.earlyReads.push({ from, context });
    return;
  }
  const isRoundRunning = state.reads.length > 0;
  state.reads.push({ context, from, index: state.log.committed, round: state.readRound + 1 });
  if (!isRoundRunning) startReadRound(state);
}

export function snapshotReported(state: RaftState, member: MemberId, succeeded: boolean): void {
  const progress = state.progress.get(member);
  if (progress?.state !== "snapshot") return;
  if (!succeeded) progress.pendingSnapshot = 0;
  progress.becomeProbe();
  // The next append waits for the member's response or the next heartbeat.
  progress.isPaused = true;
}

export function unreachableReported(state: RaftState, member: MemberId): void {
  const progress = state.progress.get(member);
  if (progress?.state === "replicate") progress.becomeProbe();
}

function appendEntry(state: RaftState, data: Uint8Array, configuration?: Configuration): void {
  const entry: Entry = { term: state.term, index: state.log.lastIndex + 1, data };
  state.log.append([configuration === undefined ? entry : { ...entry, configuration }]);
  state.uncommittedBytes += data.length;
}

function broadcastAppend(state: RaftState): void {
  for (const [member, progress] of state.progress) {
    if (member !== state.options.id) sendAllAppends(state, member, progress);
  }
}

/** Sends as many appends as the member's window allows. */
function sendAllAppends(state: RaftState, member: MemberId, progress: Progress): void {
  while (progress.next <= state.log.lastIndex && progress.canSend) {
    if (!sendAppend(state, member, progress)) return;
  }
}

function sendAppend(state: RaftState, member: MemberId, progress: Progress): boolean {
  if (!progress.canSend) return false;
  const previousIndex = progress.next - 1;
  const previousTerm = state.log.term(previousIndex);
  if (previousTerm === undefined) return sendSnapshot(state, member, progress);
  const entries = state.log.slice(progress.next, state.options.appendSizeMaxBytes);
  sendRaftMessage(state, member, { type: "append", previousIndex, previousTerm, entries, commit: state.log.committed });
  progress.sent(entries);
  progress.sentCommit = state.log.committed;
  return true;
}

/** An unresponsive member gets its snapshot once it responds again. */
function sendSnapshot(state: RaftState, member: MemberId, progress: Progress): boolean {
  const { snapshot } = state;
  if (!progress.isRecentlyActive) return false;
  if (snapshot === undefined || snapshot.index < state.log.firstIndex - 1) {
    state.isSnapshotWanted = true;
    return false;
  }
  progress.becomeSnapshot(snapshot.index);
  sendRaftMessage(state, member, { type: "snapshot", snapshot });
  return true;
}

/** Commits the entries that a quorum has stored. Only entries of the current term are counted (§5.4.2). */
function maybeCommit(state: RaftState): boolean {
  const reached = quorumValue(state.log.configuration.voters, (id) => state.progress.get(id)?.match ?? 0);
  const index = Math.min(reached, state.log.lastIndex);
  if (state.log.term(index) !== state.term || !state.log.commitTo(index)) return false;
  if (state.earlyReads.length > 0 && index >= state.termStart) {
    const early = state.earlyReads;
    state.earlyReads = [];
    for (const read of early) handleRead(state, read.from, read.context);
  }
  for (const [member, progress] of state.progress) {
    if (member === state.options.id) continue;
    sendAllAppends(state, member, progress);
    tellCommit(state, member, progress);
  }
  completeChange(state);
  return true;
}

/**
 * Sends the commit index in a message of its own. Skipped while an append is in flight, because the next append may
 * carry the commit index.
 */
function tellCommit(state: RaftState, member: MemberId, progress: Progress): void {
  const commit = commitFor(state, progress);
  if (commit <= progress.sentCommit || !progress.isAnswered) return;
  sendRaftMessage(state, member, { type: "commit", commit });
  progress.sentCommit = commit;
}

/** Returns at most the member's matching index: entries above it may differ from the leader's. */
function commitFor(state: RaftState, progress: Progress): number {
  return Math.min(progress.match, state.log.committed);
}

// --- Membership

function refusalOf(state: RaftState, target: Membership): ConfChangeRejection | undefined {
  const { log, progress, options } = state;
  const { configuration } = log;
  // Until its first entry is committed, a leader may not know of a change that is committed already (§4.1, erratum).
  const isYoung = log.committed < state.termStart;
  const isChanging = log.configurationIndex > log.committed || isJoint(configuration);
  if (isYoung || isChanging || state.transfer !== undefined) return "busy";
  if (!isValidMembership(target)) return "invalid";
  if (isMembershipOf(configuration, target)) return "unchanged";
  const isActive = (id: MemberId): boolean => id === options.id || (progress.get(id)?.isRecentlyActive ?? false);
  const isCaughtUp = (id: MemberId): boolean => {
    const known = progress.get(id);
    return known?.state === "replicate" && isActive(id) && log.lastIndex - known.match <= promotionLagMaxEntries;
  };
  const promoted = target.voters.filter((id) => !isVoter(configuration, id));
  if (!promoted.every(isCaughtUp)) return "notCaughtUp";
  return voteResult([target.voters], isActive) === "won" ? undefined : "noQuorum";
}

/** The new configuration takes effect immediately for quorums, progress tracking and any leadership transfer. */
function changeConfiguration(state: RaftState, configuration: Configuration): void {
  appendEntry(state, noData, configuration);
  syncProgressWithConfig(state, state.log.lastIndex);
  if (state.transfer !== undefined && !isVoter(configuration, state.transfer.to)) state.transfer = undefined;
  broadcastAppend(state);
  // The new configuration may need a smaller quorum, which may already have stored entries that the previous quorum had
  // not.
  if (!maybeCommit(state)) confirmReads(state);
}

/** After a change commits, leaves a joint configuration, or steps down if this leader is no longer a voter. */
function completeChange(state: RaftState): void {
  const { log, options } = state;
  if (log.configurationIndex > log.committed) return;
  if (isJoint(log.configuration)) changeConfiguration(state, leaveJoint(log.configuration));
  else if (!isVoter(log.configuration, options.id)) stepDown(state);
}

/** Steps down and tells the best successor to campaign immediately instead of waiting for its election timeout. */
function stepDown(state: RaftState): void {
  const target = transferTarget(state);
  if (target !== noMemberId) sendRaftMessage(state, target, { type: "timeoutNow" });
  becomeFollower(state, state.term, noMemberId);
}

/** Returns the other active voter with the highest match index, or `noMemberId`. */
export function transferTarget(state: RaftState): MemberId {
  let target: MemberId = noMemberId;
  for (const [member, progress] of state.progress) {
    const isVoting = isVoter(state.log.configuration, member) && member !== state.options.id;
    if (!isVoting || !progress.isRecentlyActive) continue;
    if (progress.match > (state.progress.get(target)?.match ?? -1)) target = member;
  }
  return target;
}

/** Tells the target of a running transfer to campaign once it has the whole log. */
function handOverIfReady(state: RaftState, member: MemberId, progress: Progress): boolean {
  if (state.transfer?.to !== member || progress.match < state.log.lastIndex) return false;
  sendRaftMessage(state, member, { type: "timeoutNow" });
  return true;
}

// --- Confirmation

function broadcastHeartbeat(state: RaftState): void {
  state.heartbeatElapsed = 0;
  for (const [member, progress] of state.progress) {
    if (member === state.options.id) continue;
    const commit = commitFor(state, progress);
    sendRaftMessage(state, member, { type: "heartbeat", commit, readRound: state.readRound });
    progress.sentCommit = Math.max(progress.sentCommit, commit);
  }
}

function startReadRound(state: RaftState): void {
  state.readRound++;
  state.progress.get(state.options.id)!.readRound = state.readRound;
  broadcastHeartbeat(state);
  confirmReads(state);
}

/**
 * Completes the reads whose heartbeat round a quorum has confirmed. Reads that arrived meanwhile start the next round.
 */
function confirmReads(state: RaftState): void {
  const round = quorumValue(state.log.configuration.voters, (id) => state.progress.get(id)?.readRound ?? 0);
  if (state.reads.length === 0 || state.reads[0]!.round > round) return;
  const confirmed = state.reads.filter((read) => read.round <= round);
  state.reads = state.reads.slice(confirmed.length);
  for (const { from, context, index } of confirmed) {
    if (from === state.options.id) state.readStates.push({ context, index });
    else sendRaftMessage(state, from, { type: "readIndexResponse", context, index });
  }
  if (state.reads.length > 0) startReadRound(state);
}

/** Reports whether a quorum responded since the last check (§6.2), and starts the next period. */
function checkQuorum(state: RaftState): boolean {
  const isActive = (id: MemberId): boolean =>
    id === state.options.id || (state.progress.get(id)?.isRecentlyActive ?? false);
  const result = voteResult(state.log.configuration.voters, isActive);
  for (const [member, progress] of state.progress) {
    progress.wasActive = progress.isRecentlyActive;
    if (member !== state.options.id) progress.isRecentlyActive = false;
  }
  return result === "won";
}
