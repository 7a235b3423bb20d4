/**
 * What a leader knows of one member's log.
 *
 *           ┌── rejected, or reported unreachable ──┐
 *           ▼                                       │
 *        probe ──── accepted ───────────────► replicate
 *           ▲                                       │ the entries it needs are dropped
 *           └── snapshot taken in, or failed ── snapshot ◄──┘ (also from probe)
 *
 * probe: one message at a time until its log is found; replicate: a stream of appends, optimistic; snapshot: nothing
 * until the snapshot has been taken in.
 */
import type { Entry } from "./messages.ts";

export type ProgressState = "probe" | "replicate" | "snapshot";

/** At most this many appends to one member are unanswered. */
export const inflightMax = 256;
/** At most this many bytes of entries to one member are unanswered; one append more may exceed the limit. */
export const inflightSizeMaxBytes = 16 * 1024 * 1024;

export class Progress {
  state: ProgressState = "probe";
  /**
   * `match` is the highest index known to be in its log and durable there. It goes back only when the member has lost
   * entries.
   */
  match = 0;
  /** `next` is the next entry to send. It is always greater than `match`. */
  next: number;
  /**
   * In the state `probe`, an append is not answered. The next one waits for the answer, or for an answered heartbeat.
   */
  isPaused = false;
  /** In the state `snapshot`, this field is the index of the snapshot under way. */
  pendingSnapshot = 0;
  /** The member answered since the leader last checked its quorum. */
  isRecentlyActive = false;
  /**
   * `wasActive` is `isRecentlyActive` before that check. It serves only reports, which must not call a member silent
   * right after each check.
   */
  wasActive = false;
  /** `readRound` is the newest read round that the member confirmed. */
  readRound = 0;
  /** `sentCommit` is the highest commit index that was sent to the member and may have arrived. */
  sentCommit = 0;
  /** `#inflight` holds each unanswered append, ascending. */
  #inflight: { readonly last: number; readonly bytes: number }[] = [];
  #inflightBytes = 0;

  constructor(next: number) {
    this.next = next;
  }

  becomeProbe(): void {
    // After a snapshot, the first entry to try is the one behind it.
    const behindSnapshot = this.state === "snapshot" ? this.pendingSnapshot + 1 : 0;
    this.#become("probe");
    this.sentCommit = 0;
    this.next = Math.max(this.match + 1, behindSnapshot);
  }

  becomeReplicate(): void {
    this.#become("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#become("snapshot");
    this.pendingSnapshot = index;
  }

  get canSend(): boolean {
    if (this.state === "snapshot" || this.isPaused) return false;
    return this.#inflight.length < inflightMax && this.#inflightBytes < inflightSizeMaxBytes;
  }

  /** No append is unanswered. */
  get isAnswered(): boolean {
    return this.#inflight.length === 0;
  }

  /** An append was sent. One without entries does not change `next`. */
  sent(entries: readonly Entry[]): void {
    if (this.state === "probe") this.isPaused = true;
    const last = entries.at(-1)?.index;
    if (this.state !== "replicate" || last === undefined) return;
    this.next = last + 1;
    const bytes = entries.reduce((sum, entry) => sum + entry.data.length, 0);
    this.#inflight.push({ last, bytes });
    this.#inflightBytes += bytes;
  }

  /** The member has everything up to `index`. Returns false when that was known already. */
  accepted(index: number): boolean {
    const isNews = index > this.match;
    if (isNews) this.match = index;
    this.next = Math.max(this.next, index + 1);
    if (this.state === "probe") this.isPaused = false;
    let answered = 0;
    while (answered < this.#inflight.length && this.#inflight[answered]!.last <= index) answered++;
    if (answered > 0) this.#free(answered);
    return isNews;
  }

  /** The member refused an append after `previousIndex`; false when that answer is stale. */
  rejected(previousIndex: number, tryIndex: number): boolean {
    if (this.state === "replicate") {
      if (previousIndex < this.match) return false;
      this.becomeProbe();
      return true;
    }
    if (this.state !== "probe" || this.next - 1 !== previousIndex) return false;
    // The member refuses what it has confirmed: it lost the end of its log, for example with the cache of its disk.
    this.match = Math.min(this.match, tryIndex);
    this.next = Math.max(Math.min(previousIndex, tryIndex + 1), this.match + 1);
    this.isPaused = false;
    return true;
  }

  /** The member answered a heartbeat: one more append may be sent, even if no earlier one was answered. */
  heartbeatAnswered(): void {
    this.isPaused = false;
    if (!this.canSend) this.#free(1);
  }

  toString(): string {
    const flags = [
      this.isPaused ? " paused" : "",
      this.pendingSnapshot > 0 ? ` pendingSnapshot=${this.pendingSnapshot}` : "",
      this.#inflight.length > 0 ? ` inflight=${this.#inflight.length}` : "",
      this.isRecentlyActive ? "" : " inactive",
    ];
    return `${this.state} match=${this.match} next=${this.next}${flags.join("")}`;
  }

  #free(count: number): void {
    for (const { bytes } of this.#inflight.splice(0, count)) this.#inflightBytes -= bytes;
  }

  #become(state: ProgressState): void {
    this.state = state;
    this.isPaused = false;
    this.pendingSnapshot = 0;
    this.#inflight = [];
    this.#inflightBytes = 0;
  }
}
