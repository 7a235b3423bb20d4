/** Raft invariants, checked on every message and every applied entry. */
import type { CommittedEntry, PeerMessage } from "#store/member/index.ts";
import { memberIdsOf } from "#store/raft/index.ts";
import type { Configuration, MemberId } from "#store/raft/index.ts";
import { isSameBytes, formatForDebug } from "./equality.ts";
import { assertInvariant } from "./violation.ts";

export class RaftChecker {
  readonly #leaders = new Map<number, MemberId>();
  /** Each member's vote in each term. Kept across restarts. */
  readonly #votes = new Map<string, MemberId>();
  /** What each member has acknowledged as durable. Kept across restarts. */
  readonly #promises = new Map<MemberId, { term: number; ackTerm: number; ackIndex: number }>();
  readonly #forgetful = new Set<MemberId>();
  readonly #entries = new Map<number, CommittedEntry>();
  /** The last entry applied by each member's current process. */
  readonly #applied = new Map<MemberId, number>();
  #configuration: Configuration | undefined;

  get terms(): number {
    return this.#leaders.size;
  }

  get committed(): number {
    return this.#entries.size;
  }

  /** The latest committed configuration. */
  get configuration(): Configuration | undefined {
    return this.#configuration;
  }

  leads(member: MemberId, term: number): void {
    const other = this.#leaders.get(term);
    assertInvariant(
      other === undefined || other === member,
      () => `m${member} and m${other} both lead in term ${term}`,
    );
    this.#leaders.set(term, member);
  }

  says(from: MemberId, to: MemberId, said: PeerMessage | undefined): void {
    if (said?.type !== "raft") return;
    const { message } = said;
    if (message.type === "appendResponse" && !message.rejected) this.#promise(from, message.term, message.index);
    if (message.type === "append" || message.type === "commit" || message.type === "heartbeat")
      this.leads(from, message.term);
    if (message.type !== "voteResponse" || !message.granted || message.isPreVote) return;
    const vote = `${from} in ${message.term}`;
    const other = this.#votes.get(vote);
    assertInvariant(
      other === undefined || other === to,
      () => `m${from} votes for m${to} and m${other} in term ${message.term}`,
    );
    this.#votes.set(vote, to);
    this.#promise(from, message.term, 0);
  }

  /**
   * Records that the disk is about to lose synced writes. The member's earlier messages are still used for the other
   * invariants. But the state that it recovers from disk is no longer required to include what those messages
   * acknowledged.
   */
  forgets(member: MemberId): void {
    this.#promises.delete(member);
    this.#forgetful.add(member);
  }

  /** Checks that a reported loss is real. A false report would make an operator replace a good disk. */
  hasLost(member: MemberId): void {
    assertInvariant(
      this.#forgetful.has(member),
      () => `m${member} is said to have lost entries, and its disk has kept all`,
    );
  }

  /** Checks that the state recovered from disk includes everything that the member acknowledged. */
  finds(member: MemberId, { term, lastIndex }: { readonly term: number; readonly lastIndex: number }): void {
    const promised = this.#promises.get(member);
    if (promised === undefined) return;
    const isTermKept = term >= promised.term;
    assertInvariant(
      isTermKept,
      () => `m${member} is in term ${term} after a restart, and has spoken in ${promised.term}`,
    );
    // In a later term, another leader may have replaced the end of the log.
    if (term > promised.ackTerm) return;
    const { ackIndex } = promised;
    assertInvariant(
      lastIndex >= ackIndex,
      () => `m${member} has entries up to ${lastIndex}, and acknowledged ${ackIndex}`,
    );
  }

  #promise(member: MemberId, term: number, index: number): void {
    const promised = this.#promises.get(member) ?? { term: 0, ackTerm: 0, ackIndex: 0 };
    promised.term = Math.max(promised.term, term);
    if (index > 0 && term >= promised.ackTerm) {
      promised.ackIndex = term > promised.ackTerm ? index : Math.max(index, promised.ackIndex);
      promised.ackTerm = term;
    }
    this.#promises.set(member, promised);
  }

  /** Checks that the member really was removed, because it now stops permanently. */
  isToldRemoved(member: MemberId): void {
    const isMember = this.#configuration !== undefined && memberIdsOf(this.#configuration).includes(member);
    assertInvariant(!isMember, () => `m${member} is told that it was removed, and is a member`);
  }

  /** Records the index after which a process applies entries: at startup, or after installing a snapshot. */
  beginsAt(member: MemberId, index: number): void {
    this.#applied.set(member, index);
  }

  applies(member: MemberId, entries: readonly CommittedEntry[]): void {
    for (const entry of entries) {
      const { index, term } = entry;
      const before = this.#applied.get(member) ?? 0;
      assertInvariant(index === before + 1, () => `m${member} applies entry ${index} behind ${before}`);
      this.#applied.set(member, index);
      const known = this.#entries.get(index);
      if (known === undefined) {
        this.#entries.set(index, { ...entry, data: entry.data.slice() });
        if (entry.configuration !== undefined) this.#configuration = entry.configuration;
        continue;
      }
      assertInvariant(
        known.term === term && isSameEntry(known, entry),
        () => `m${member} applies another entry ${index}: ${showEntry(entry)}, not ${showEntry(known)}`,
      );
    }
  }
}

function showEntry({ data, ...rest }: CommittedEntry): string {
  return `${formatForDebug(rest)} with ${data.length} bytes`;
}

function isSameEntry(left: CommittedEntry, right: CommittedEntry): boolean {
  return (
    isSameBytes(left.data, right.data) &&
    JSON.stringify(left.origin) === JSON.stringify(right.origin) &&
    JSON.stringify(left.configuration) === JSON.stringify(right.configuration)
  );
}
