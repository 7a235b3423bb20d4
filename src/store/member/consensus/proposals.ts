/**
 * Tracks this member's pending proposals. See consensus.ts for their lifecycle.
 *
 * A single member appends a proposal once, without an origin. With peers, a proposal carries its origin (envelope.ts)
 * and is resent to the leader until it commits. Every member applies only the first copy (sessions.ts).
 */
import type { Entry, MemberId, Raft } from "#store/raft/index.ts";
import { entryOverheadBytes } from "../log/wal.ts";
import type { Wal } from "../log/wal.ts";
import { encodeProposalEnvelope, envelopeOverheadBytes, decodeProposalEnvelope } from "./envelope.ts";
import type { CommittedEntry, ConsensusEvents, ProposalErrorReason } from "./events.ts";
import { isProposalResolved } from "./sessions.ts";
import type { SavedSession } from "./sessions.ts";
import { frameSizeMaxBytes, messageSizeMaxBytes, requestTimeoutTicks, resendTicks } from "./timing.ts";

interface Proposal {
  readonly id: number;
  readonly data: Uint8Array;
  /** A bound proposal is valid only while this member leads. It is appended locally and never forwarded or retried. */
  readonly isBound: boolean;
  readonly atTick: number;
  /** Last time it was sent to the leader. */
  sentTick: number;
}

export interface ProposalsOptions {
  readonly raft: Raft;
  readonly memberId: MemberId;
  /** Its `run` distinguishes this run of the member from earlier ones. */
  readonly wal: Pick<Wal, "run" | "renumberRun">;
  readonly events: Pick<ConsensusEvents, "onRefused" | "onLost">;
}

export class Proposals {
  readonly #options: ProposalsOptions;
  /** Neither appended nor sent yet, in ID order. */
  #queued: Proposal[] = [];
  /** Appended locally without an origin and not yet committed, in index order. */
  readonly #appended: { readonly proposal: Proposal; readonly index: number; readonly term: number }[] = [];
  /** Sent with an origin and not yet committed, by ID. */
  readonly #sent = new Map<number, Proposal>();
  /** The subset of `#sent` that must be resent. */
  #resent: Proposal[] = [];
  /** Every proposal below this ID has an outcome. */
  #floor = 1;
  #ticks = 0;

  constructor(options: ProposalsOptions) {
    this.#options = options;
  }

  add(id: number, data: Uint8Array, isBound: boolean): void {
    this.#queued.push({ id, data, isBound, atTick: this.#ticks, sentTick: 0 });
  }

  get hasQueued(): boolean {
    return this.#queued.length > 0;
  }

  /** Returns how many of the oldest queued proposals fit in one log frame, and their size. */
  nextFrame(): { readonly count: number; readonly bytes: number } {
    let bytes = 0;
    let count = 0;
    while (count < this.#queued.length && (count === 0 || bytes < frameSizeMaxBytes)) {
      bytes += this.#queued[count++]!.data.length + entryOverheadBytes;
    }
    return { count, bytes };
  }

  /** Appends the oldest queued proposals to this member's log, without an origin. */
  append(count: number): void {
    this.#append(this.#queued.splice(0, count));
  }

  /** Sends queued proposals to the leader, which may be this member. */
  send(): void {
    if (this.#queued.some(({ isBound }) => isBound)) {
      this.#append(this.#queued.filter(({ isBound }) => isBound));
      this.#queued = this.#queued.filter(({ isBound }) => !isBound);
    }
    this.resend();
    while (this.#queued.length > 0 && this.#sendFrom(this.#queued));
  }

  resend(): void {
    this.#resent = this.#resent.filter(({ id }) => this.#sent.has(id));
    while (this.#resent.length > 0 && this.#sendFrom(this.#resent));
  }

  /** Proposals that were sent to an earlier leader may be lost. */
  leaderChanged(): void {
    this.#sendAgain(() => true);
  }

  tick(): void {
    this.#ticks++;
    if (!this.#options.raft.isLeader) this.#sendAgain(({ sentTick }) => this.#ticks - sentTick >= resendTicks);
    this.#giveUp(({ atTick }) => this.#ticks - atTick >= requestTimeoutTicks);
  }

  giveUpAll(): void {
    this.#giveUp(() => true);
  }

  refuseQueued(reason: ProposalErrorReason): void {
    this.#options.events.onRefused(idsOf(this.#queued.splice(0)), reason);
  }

  /** Matches each committed entry to this run's proposal, if any. */
  takeCommitted(entries: readonly Entry[]): readonly CommittedEntry[] {
    const { memberId, wal, events } = this.#options;
    const lost: number[] = [];
    let passed = 0;
    const committed = entries.map((entry): CommittedEntry => {
      let proposal = 0;
      for (; passed < this.#appended.length && this.#appended[passed]!.index <= entry.index; passed++) {
        const own = this.#appended[passed]!;
        if (own.index === entry.index && own.term === entry.term) proposal = own.proposal.id;
        else lost.push(own.proposal.id);
      }
      const { origin, data } = decodeProposalEnvelope(entry.data);
      if (origin?.member === memberId) {
        this.#noteRun(origin.run);
        if (origin.run === wal.run && this.#sent.delete(origin.sequence)) proposal = origin.sequence;
      }
      const { index, term, configuration } = entry;
      return { index, term, data, configuration, origin, proposal };
    });
    this.#appended.splice(0, passed);
    if (lost.length > 0) events.onLost(lost, "leadership was lost");
    return committed;
  }

  /** A received snapshot replaced the state. Proposals that it covers were applied elsewhere, so their results are unknown. */
  stateReplaced(session: SavedSession | undefined): void {
    const { wal, events } = this.#options;
    const settled = [...this.#sent.keys()].filter((sequence) =>
      isProposalResolved(session, { run: wal.run, sequence }),
    );
    for (const id of settled) this.#sent.delete(id);
    if (session !== undefined) this.#noteRun(session.run);
    const appended = this.#appended.splice(0).map(({ proposal }) => proposal.id);
    events.onLost([...settled, ...appended], "this member installed a snapshot before it learned the result");
  }

  /**
   * Handles a run number of this member that appears in the log (a run lasts from one start to the exit). If the disk
   * lost writes, an earlier run may have had a higher number than the current run. Once an entry from that earlier run
   * is applied, all members ignore the current run's proposals. Pending proposals are therefore resent under a new run
   * number.
   */
  #noteRun(run: number): void {
    const { wal } = this.#options;
    if (run <= wal.run) return;
    wal.renumberRun(run);
    this.#sendAgain(() => true);
  }

  #append(batch: readonly Proposal[]): void {
    const { raft, events } = this.#options;
    const first = raft.propose(batch.map(({ data }) => data));
    if (typeof first === "string") {
      events.onRefused(idsOf(batch), "NotLeader");
      return;
    }
    // Entries from an earlier leadership at these indexes were truncated.
    const kept = this.#appended.findLastIndex(({ index }) => index < first) + 1;
    const truncated = this.#appended.splice(kept).map(({ proposal }) => proposal);
    if (truncated.length > 0) events.onLost(idsOf(truncated), "leadership was lost");
    const { term } = raft;
    for (const [i, proposal] of batch.entries()) this.#appended.push({ proposal, index: first + i, term });
  }

  /** Sends the leader as many proposals from `list` as fit in one message. Returns false if no leader accepts them. */
  #sendFrom(list: Proposal[]): boolean {
    const { raft, memberId, wal } = this.#options;
    let bytes = 0;
    let count = 0;
    while (count < list.length && (count === 0 || bytes < messageSizeMaxBytes)) {
      bytes += list[count++]!.data.length + envelopeOverheadBytes;
    }
    const origin = { member: memberId, run: wal.run, floor: this.#findFloor() };
    const data = list
      .slice(0, count)
      .map((each) => encodeProposalEnvelope({ ...origin, sequence: each.id }, each.data));
    const isAccepted = raft.isLeader ? typeof raft.propose(data) === "number" : raft.forward(data);
    if (!isAccepted) return false;
    for (const proposal of list.splice(0, count)) {
      proposal.sentTick = this.#ticks;
      this.#sent.set(proposal.id, proposal);
    }
    return true;
  }

  #findFloor(): number {
    const end = this.#queued[0]?.id ?? Number.POSITIVE_INFINITY;
    if (this.#sent.size === 0) this.#floor = Math.max(this.#floor, Number.isFinite(end) ? end : this.#floor);
    else while (this.#floor < end && !this.#sent.has(this.#floor)) this.#floor++;
    return this.#floor;
  }

  #sendAgain(isDue: (proposal: Proposal) => boolean): void {
    if (this.#sent.size === 0) return;
    const already = new Set(this.#resent);
    this.#resent = [...this.#sent.values()].filter((proposal) => already.has(proposal) || isDue(proposal));
  }

  #giveUp(isOver: (proposal: Proposal) => boolean): void {
    const { events } = this.#options;
    const sent = [...this.#sent.values()].filter(isOver);
    const appended = this.#appended.map(({ proposal }) => proposal).filter(isOver);
    const queued = this.#queued.filter(isOver);
    for (const { id } of sent) this.#sent.delete(id);
    if (appended.length > 0) {
      this.#appended.splice(0, this.#appended.length, ...this.#appended.filter((each) => !isOver(each.proposal)));
    }
    if (queued.length > 0) this.#queued = this.#queued.filter((each) => !isOver(each));
    if (sent.length + appended.length > 0) events.onLost(idsOf([...sent, ...appended]), "no quorum answered in time");
    if (queued.length > 0) events.onRefused(idsOf(queued), "NotLeader");
  }
}

function idsOf(proposals: readonly Proposal[]): number[] {
  return proposals.map(({ id }) => id);
}
