/**
 * A Raft member as a pure state machine: `step`, `tick`, `propose` and `readIndex` go in, `ready` comes out. It has no
 * clock, disk or network. Section numbers (§) refer to Ongaro's thesis.
 *
 * For every Ready, the caller must:
 *   1. send `messages`, apply `committed` in order and answer `readStates`, without waiting;
 *   2. if there is `persist`: make its snapshot, entries and hard state durable, then send its messages, then call
 *      `advance`. Until then `ready` returns no other `persist`, so that later proposals gather in one batch.
 */
import { assert, unreachable } from "#lib/base/index.ts";
import {
  campaign,
  handleVote,
  handleVoteResponse,
  isLeaderAlive,
  mayCampaign,
  handleSelfVotePersisted,
  suspectLeader,
} from "./election.ts";
import { handleAppend, handleCommit, handleHeartbeat, handleSnapshot } from "./follower.ts";
import * as leader from "./leader.ts";
import type { ProposalDropReason } from "./leader.ts";
import { RaftLog } from "./log.ts";
import type { ConfChangeRejection, Membership } from "./membership.ts";
import { noMemberId } from "./messages.ts";
import type { Configuration, Entry, HardState, LostEntryRange, MemberId, Message, SnapshotMeta } from "./messages.ts";
import { isSoleVoter } from "./quorum.ts";
import {
  queryUnknownLeader,
  beginRecovery,
  handleRecovery,
  handleRecoveryResponse,
  isQueryingVoters,
  tickRecovery,
} from "./recovery.ts";
import { becomeFollower, hardStateOf, restartElectionTimer, sendRaftMessage } from "./state.ts";
import type { RaftOptions, RaftState, ReadState, Role } from "./state.ts";

export interface Ready {
  readonly messages: readonly Message[];
  readonly committed: readonly Entry[];
  readonly readStates: readonly ReadState[];
  readonly losses: readonly LostEntryRange[];
  readonly persist: PersistBatch | undefined;
}

export interface PersistBatch {
  /** Replaces the log and the state. */
  readonly snapshot: SnapshotMeta | undefined;
  /** Replace all durable entries from the first entry's index onward. */
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
  /** Must be sent only after the other fields are durable. */
  readonly messages: readonly Message[];
}

/** What a member reads from disk at startup. */
export interface DurableState {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta | undefined;
  /** The entries follow the snapshot. */
  readonly entries: readonly Entry[];
  /** The initial configuration, used if there is no snapshot. */
  readonly configuration: Configuration;
  /** Whether the disk may have lost acknowledged writes. See recovery.ts. */
  readonly mayLack?: boolean;
}

export interface RaftStatus {
  readonly id: MemberId;
  readonly role: Role;
  readonly term: number;
  readonly vote: MemberId;
  readonly leader: MemberId;
  /** See recovery.ts. */
  readonly isRecovering: boolean;
  readonly committed: number;
  readonly applied: number;
  readonly stable: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The latest configuration in the log, committed or not. */
  readonly configuration: Configuration;
  readonly configurationIndex: number;
  /** Target of the leadership transfer in progress, or `noMemberId`. */
  readonly transferTo: MemberId;
  /** On a leader, a one-line description of each member's progress. */
  readonly progress: ReadonlyMap<MemberId, string>;
  /** The other members, if this one is the leader. */
  readonly followers: readonly FollowerStatus[];
}

export interface FollowerStatus {
  readonly member: MemberId;
  /** Highest index known to be durable on this member. */
  readonly match: number;
  /** Whether the member responded within the last one or two election timeouts. */
  readonly isActive: boolean;
}

/** Maximum size of the committed entries in one Ready. A larger batch would delay all other work. */
const committedSizeMaxBytes = 4 * 1024 * 1024;
/** Maximum size of the entries in one Persist. */
const persistSizeMaxBytes = 16 * 1024 * 1024;

/** Message types that only a leader sends. */
const fromLeader: ReadonlySet<Message["type"]> = new Set(["append", "commit", "heartbeat", "snapshot", "timeoutNow"]);

export class Raft {
  readonly #state: RaftState;
  #persisting: PersistBatch | undefined;
  #durable: HardState;
  #nextContext: number;

  constructor(options: RaftOptions, durable: DurableState) {
    const { hardState, snapshot, entries } = durable;
    const configuration = snapshot?.configuration ?? durable.configuration;
    assert(options.id !== noMemberId, "raft: a member has a positive id");
    this.#durable = hardState;
    this.#nextContext = options.firstReadContext;
    this.#state = {
      options,
      log: new RaftLog(snapshot ?? { index: 0, term: 0 }, configuration, entries, hardState.commit),
      snapshot,
      incomingSnapshot: undefined,
      role: "follower",
      term: hardState.term,
      vote: hardState.vote,
      leader: noMemberId,
      electionElapsed: 0,
      heartbeatElapsed: 0,
      electionTimeout: 0,
      votes: new Map(),
      agreed: 0,
      recovery: undefined,
      progress: new Map(),
      termStart: 0,
      uncommittedBytes: 0,
      transfer: undefined,
      isSnapshotWanted: false,
      readRound: 0,
      reads: [],
      earlyReads: [],
      messages: [],
      deferred: [],
      readStates: [],
      losses: [],
      lostUpTo: 0,
    };
    assert(this.#state.log.lastTerm <= hardState.term, "raft: the log is ahead of the hard state");
    restartElectionTimer(this.#state);
    if (durable.mayLack === true) beginRecovery(this.#state, this.#nextContext++);
  }

  get term(): number {
    return this.#state.term;
  }

  get isLeader(): boolean {
    return this.#state.role === "leader";
  }

  get leader(): MemberId {
    return this.#state.leader;
  }

  /** See recovery.ts. */
  get isRecovering(): boolean {
    return this.#state.recovery !== undefined;
  }

  /** The latest configuration in the log, committed or not. */
  get configuration(): Configuration {
    return this.#state.log.configuration;
  }

  /** Leader only: the best target for a leadership transfer, or `noMemberId` if no other voter is active. */
  get transferTarget(): MemberId {
    return leader.transferTarget(this.#state);
  }

  /** Whether this member is a voter and the only member. */
  get isSoleVoter(): boolean {
    const { log, options } = this.#state;
    return isSoleVoter(log.configuration, options.id);
  }

  /** False for a leader without other members, which has no timeouts. */
  get needsTicks(): boolean {
    return this.#state.role !== "leader" || this.#state.progress.size > 1;
  }

  tick(): void {
    const state = this.#state;
    if (state.role === "leader") {
      leader.tickLeader(state);
      return;
    }
    tickRecovery(state);
    if (++state.electionElapsed >= state.electionTimeout) this.campaign();
  }

  /** Starts an election. */
  campaign(): void {
    const state = this.#state;
    if (mayCampaign(state)) {
      campaign(state, "preVote");
    } else if (state.role !== "leader") {
      // This member may not campaign, but it has still lost its leader.
      state.leader = noMemberId;
      restartElectionTimer(state);
    }
  }

  step(message: Message): void {
    const state = this.#state;
    assert(message.to === state.options.id, "raft: a message for another member");
    if (message.type === "recovery" || message.type === "recoveryResponse") {
      this.#dispatch(message);
      return;
    }
    if (isQueryingVoters(state)) return queryUnknownLeader(state, message);
    if (message.term > state.term && !this.#enterTerm(message)) return;
    if (message.term < state.term) {
      this.#answerStale(message);
      return;
    }
    this.#dispatch(message);
  }

  /** Appends one entry per item and returns the first index. A rejected proposal has no effect. */
  propose(data: readonly Uint8Array[]): number | ProposalDropReason {
    const state = this.#state;
    return state.role === "leader" ? leader.propose(state, state.options.id, data) : "notLeader";
  }

  /**
   * Sends proposals to the leader. Returns false if no leader is known. Proposals may be silently lost, rejected or
   * duplicated, so the caller must retry, and must detect duplicates when they are committed.
   */
  forward(data: readonly Uint8Array[]): boolean {
    const state = this.#state;
    if (state.role === "leader" || state.leader === noMemberId) return false;
    sendRaftMessage(state, state.leader, { type: "propose", data });
    return true;
  }

  /** Starts a membership change. Returns undefined on success, or the reason for rejecting it. */
  changeMembership(target: Membership): ConfChangeRejection | undefined {
    return this.#state.role === "leader" ? leader.changeMembership(this.#state, target) : "notLeader";
  }

  /**
   * Starts a leadership transfer to a voter. Returns false if that is impossible. The transfer is silently abandoned
   * after an election timeout.
   */
  transferLeadership(to: MemberId): boolean {
    return this.#state.role === "leader" && leader.transferLeadership(this.#state, to);
  }

  /**
   * Starts a ReadIndex request and returns its context. `readStates` later reports the index that must be applied
   * before a linearizable read.
   */
  readIndex(): number {
    const state = this.#state;
    const context = this.#nextContext++;
    if (state.role === "leader") leader.handleRead(state, state.options.id, context);
    else if (state.leader !== noMemberId) sendRaftMessage(state, state.leader, { type: "readIndex", context });
    else state.readStates.push({ context, index: undefined });
    return context;
  }

  hasReady(): boolean {
    const state = this.#state;
    const reports = state.messages.length + state.readStates.length + state.losses.length;
    if (reports > 0 || this.#committable() > state.log.applied) return true;
    return this.#persisting === undefined && (state.deferred.length > 0 || this.#isDirty());
  }

  ready(): Ready {
    const state = this.#state;
    const persist = this.#takePersist();
    const messages = state.messages.splice(0);
    // All state is durable, so the messages that waited for that may be sent.
    if (persist === undefined && this.#persisting === undefined) messages.push(...state.deferred.splice(0));
    const readStates = state.readStates.splice(0);
    const losses = state.losses.splice(0);
    return { messages, committed: this.#takeCommitted(), readStates, losses, persist };
  }

  /** Reports that everything in `persist` is durable. */
  advance(persist: PersistBatch): void {
    const state = this.#state;
    assert(this.#persisting === persist, "raft: advance without its ready");
    this.#persisting = undefined;
    this.#durable = persist.hardState;
    if (state.incomingSnapshot === persist.snapshot) state.incomingSnapshot = undefined;
    const last = persist.entries.at(-1);
    if (last !== undefined && state.log.stableTo(last) && state.role === "leader") {
      leader.persisted(state, state.log.stable);
    }
    const { term, vote } = persist.hardState;
    if (term === state.term && vote === state.options.id) handleSelfVotePersisted(state);
  }

  /** Records a durable snapshot at an applied index, which can then be sent to other members. */
  snapshotTaken(snapshot: SnapshotMeta): void {
    if (snapshot.index > (this.#state.snapshot?.index ?? 0)) this.#state.snapshot = snapshot;
    this.#state.isSnapshotWanted = false;
  }

  /** Whether another member needs a newer snapshot than the latest. */
  get isSnapshotWanted(): boolean {
    return this.#state.isSnapshotWanted;
  }

  /** Returns a received snapshot that is not installed yet. */
  get incomingSnapshot(): SnapshotMeta | undefined {
    return this.#state.incomingSnapshot;
  }

  /**
   * Returns the configuration in effect at `index`, which must not have been dropped. A snapshot at that index includes
   * it.
   */
  configurationAt(index: number): Configuration {
    return this.#state.log.configurationAt(index);
  }

  /** Drops applied entries up to `index`. Members that need them get the snapshot instead, so there must be one. */
  dropLog(index: number): void {
    const { snapshot, log } = this.#state;
    assert(this.isSoleVoter || index <= (snapshot?.index ?? 0), "raft: dropping entries without a snapshot");
    log.drop(index);
  }

  /**
   * Call `reportSnapshot` once for each snapshot message, when its transfer has succeeded or failed. Until then the
   * member gets no entries.
   */
  reportSnapshot(member: MemberId, succeeded: boolean): void {
    leader.snapshotReported(this.#state, member, succeeded);
  }

  /**
   * Reports that the connection to `member` broke and messages may be lost. A leader goes back to probing that member.
   * A follower that lost its leader shortens its election timeout.
   */
  reportUnreachable(member: MemberId): void {
    leader.unreachableReported(this.#state, member);
    if (this.#state.leader === member) suspectLeader(this.#state);
  }

  status(): RaftStatus {
    const { options, role, term, vote, leader: currentLeader, log, progress, transfer, recovery } = this.#state;
    const { committed, applied, stable, firstIndex, lastIndex, lastTerm, configuration, configurationIndex } = log;
    return {
      id: options.id,
      role,
      term,
      vote,
      leader: currentLeader,
      isRecovering: recovery !== undefined,
      committed,
      applied,
      stable,
      firstIndex,
      lastIndex,
      lastTerm,
      configuration,
      configurationIndex,
      transferTo: transfer?.to ?? noMemberId,
      // Computed lazily, because most callers need only the fields above.
      get progress() {
        return new Map([...progress].map(([member, known]) => [member, known.toString()]));
      },
      get followers() {
        return [...progress]
          .filter(([member]) => member !== options.id)
          .map(([member, { match, isRecentlyActive, wasActive }]) => ({
            member,
            match,
            isActive: isRecentlyActive || wasActive,
          }));
      },
    };
  }

  /** Returns the term of an entry that is not dropped. */
  termAt(index: number): number | undefined {
    return this.#state.log.term(index);
  }

  // --- Stepping

  /** Handles a message with a higher term. Returns false if the message must be ignored. */
  #enterTerm(message: Message): boolean {
    const state = this.#state;
    if (message.type === "vote") {
      if (isLeaderAlive(state) && !message.isTransfer) return false;
      // A pre-vote carries the next term, but does not make this member enter it.
      if (message.isPreVote) return true;
    }
    if (message.type === "voteResponse" && message.isPreVote && message.granted) return true;
    const isFromLeader = fromLeader.has(message.type);
    becomeFollower(state, message.term, isFromLeader ? message.from : noMemberId);
    return true;
  }

  /**
   * Messages from an earlier term are ignored, but two kinds of sender need a response to make progress. A deposed
   * leader must learn that it was replaced, and a pre-candidate must learn the current term.
   */
  #answerStale(message: Message): void {
    const state = this.#state;
    if (message.type === "append" || message.type === "heartbeat") {
      sendRaftMessage(state, message.from, { type: "appendResponse", rejected: false, index: 0 });
    } else if (message.type === "vote" && message.isPreVote) {
      sendRaftMessage(state, message.from, { type: "voteResponse", isPreVote: true, granted: false });
    }
  }

  #dispatch(message: Message): void {
    const state = this.#state;
    switch (message.type) {
      case "vote":
        handleVote(state, message);
        return;
      case "voteResponse":
        handleVoteResponse(state, message);
        return;
      case "append":
        this.#follow(message.from);
        handleAppend(state, message);
        return;
      case "commit":
        this.#follow(message.from);
        handleCommit(state, message);
        return;
      case "heartbeat":
        this.#follow(message.from);
        handleHeartbeat(state, message);
        return;
      case "snapshot":
        this.#follow(message.from);
        handleSnapshot(state, message);
        return;
      case "timeoutNow":
        this.#follow(message.from);
        if (mayCampaign(state)) campaign(state, "transfer");
        return;
      case "propose":
        if (state.role === "leader") leader.propose(state, message.from, message.data);
        return;
      case "appendResponse":
        if (state.role === "leader") leader.handleAppendResponse(state, message);
        return;
      case "heartbeatResponse":
        if (state.role === "leader") leader.handleHeartbeatResponse(state, message);
        return;
      case "readIndex":
        if (state.role === "leader") leader.handleRead(state, message.from, message.context);
        return;
      case "readIndexResponse":
        state.readStates.push({ context: message.context, index: message.index });
        return;
      case "recovery":
        handleRecovery(state, message);
        return;
      case "recoveryResponse":
        handleRecoveryResponse(state, message);
        return;
      case "lost":
        state.losses.push({ member: message.from, first: message.first, last: message.last });
        return;
      default:
        unreachable(message);
    }
  }

  /** Records that `from` is the leader of this term. */
  #follow(from: MemberId): void {
    const state = this.#state;
    assert(state.role !== "leader", "raft: two leaders in one term");
    if (state.role !== "follower") becomeFollower(state, state.term, from);
    state.leader = from;
    state.electionElapsed = 0;
  }

  // --- Output

  #isDirty(): boolean {
    const { log, term, vote, incomingSnapshot } = this.#state;
    // The commit index alone is not worth a write.
    if (term !== this.#durable.term || vote !== this.#durable.vote) return true;
    return log.stable < log.lastIndex || incomingSnapshot !== undefined;
  }

  #takePersist(): PersistBatch | undefined {
    const state = this.#state;
    if (this.#persisting !== undefined || !this.#isDirty()) return undefined;
    const entries = state.log.unstable(persistSizeMaxBytes);
    // If some entries did not fit, the state will not be fully durable, so deferred messages wait for the next write.
    const lastIndex = entries.at(-1)?.index ?? state.log.stable;
    const isAll = lastIndex === state.log.lastIndex;
    const hardState = hardStateOf(state);
    this.#persisting = {
      snapshot: state.incomingSnapshot,
      entries,
      // After a restart, the log must contain every entry up to the hard state's commit index.
      hardState: { ...hardState, commit: Math.min(hardState.commit, lastIndex) },
      messages: isAll ? state.deferred.splice(0) : [],
    };
    return this.#persisting;
  }

  /**
   * Returns the last entry that may be applied. It must be durable on this member, and no entry is applied before a
   * received snapshot is installed.
   */
  #committable(): number {
    const { log, incomingSnapshot } = this.#state;
    return incomingSnapshot === undefined ? Math.min(log.committed, log.stable) : 0;
  }

  #takeCommitted(): readonly Entry[] {
    const state = this.#state;
    const committed = state.log.takeCommitted(this.#committable(), committedSizeMaxBytes);
    for (const entry of committed) state.uncommittedBytes = Math.max(0, state.uncommittedBytes - entry.data.length);
    return committed;
  }
}
