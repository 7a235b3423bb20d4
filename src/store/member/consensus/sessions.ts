/**
 * Deduplicates proposals, so that each is applied once however many copies reach the log (Raft thesis §6.3). Sessions
 * are part of the replicated state and are included in snapshots.
 *
 * Each run of a member, from start to exit, is a session. The member numbers its proposals from 1. With each proposal
 * it sends a `floor`, below which it knows all outcomes, so that lower numbers can be forgotten. A new run ends the
 * previous session, and late copies of the previous session's proposals are ignored. Sessions of removed members are
 * kept, because a member may be re-added before the last copy arrives. There are few such sessions, and each is small.
 */
import { assert } from "#lib/base/index.ts";
import type { MemberId } from "#store/raft/index.ts";

export interface ProposalOrigin {
  readonly member: MemberId;
  /** Increases each time the member starts. */
  readonly run: number;
  readonly sequence: number;
  readonly floor: number;
}

export interface SavedSession {
  readonly member: MemberId;
  readonly run: number;
  readonly upTo: number;
  readonly above: readonly number[];
}

interface Session {
  readonly run: number;
  /** All sequence numbers up to this one are applied or abandoned. */
  upTo: number;
  /** Applied sequence numbers above `upTo`. */
  readonly above: Set<number>;
}

export class ProposalSessions {
  readonly #sessions = new Map<MemberId, Session>();

  static restore(saved: readonly SavedSession[]): ProposalSessions {
    const sessions = new ProposalSessions();
    for (const { member, run, upTo, above } of saved)
      sessions.#sessions.set(member, { run, upTo, above: new Set(above) });
    return sessions;
  }

  /** Reports whether to apply a proposal: false for duplicates and abandoned proposals. */
  admit(origin: ProposalOrigin): boolean {
    const { member, run, sequence, floor } = origin;
    assert(floor >= 1 && floor <= sequence, "sessions: a proposal below its own floor");
    let session = this.#sessions.get(member);
    if (session === undefined || session.run < run) {
      session = { run, upTo: 0, above: new Set() };
      this.#sessions.set(member, session);
    }
    if (session.run > run) return false;
    if (floor - 1 > session.upTo) {
      session.upTo = floor - 1;
      for (const applied of session.above) if (applied <= session.upTo) session.above.delete(applied);
    }
    if (sequence <= session.upTo || session.above.has(sequence)) return false;
    session.above.add(sequence);
    while (session.above.delete(session.upTo + 1)) session.upTo++;
    return true;
  }

  get(member: MemberId): SavedSession | undefined {
    return this.export().find((session) => session.member === member);
  }

  /** The order is canonical, because the result is part of snapshots. */
  export(): readonly SavedSession[] {
    return [...this.#sessions]
      .map(([member, { run, upTo, above }]) => ({ member, run, upTo, above: [...above].sort((l, r) => l - r) }))
      .sort((left, right) => left.member - right.member);
  }
}

/** Reports whether the proposal was applied or abandoned. */
export function isProposalResolved(
  session: SavedSession | undefined,
  origin: Pick<ProposalOrigin, "run" | "sequence">,
): boolean {
  if (session === undefined || session.run < origin.run) return false;
  return session.run > origin.run || origin.sequence <= session.upTo || session.above.includes(origin.sequence);
}
