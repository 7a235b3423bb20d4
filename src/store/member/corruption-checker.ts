/**
 * Detects state divergence between members. Every 1,024 entries, each member sends its state digest to the leader. If a
 * majority of the voters agree, the leader notifies the members that differ, and they stop instead of serving wrong
 * data.
 */
import type { MemberId } from "#store/raft/index.ts";

export interface CorruptionCheckerOptions {
  readonly memberId: MemberId;
  readonly everyEntries?: number;
  readonly voters: () => readonly MemberId[];
  /** Returns undefined while no leader is known. */
  readonly leader: () => MemberId | undefined;
  readonly send: (to: MemberId, message: StateDigest) => void;
  /** Called when this member's state differs from the majority's. */
  readonly onDivergence: (index: number) => void;
}

/** For `state`, the sender's digest. For `diverged`, the majority's digest, which differs from the receiver's. */
export interface StateDigest {
  readonly type: "state" | "diverged";
  readonly index: number;
  readonly digest: number;
}

const everyEntriesDefault = 1_024;
/** Number of checkpoints kept. Members that lag further behind are not compared. */
const checkpointsMax = 16;

export class CorruptionChecker {
  readonly #options: CorruptionCheckerOptions;
  readonly #everyEntries: number;
  /** Each member's digest, by log index. */
  readonly #digests = new Map<number, Map<MemberId, number>>();

  constructor(options: CorruptionCheckerOptions) {
    this.#options = options;
    this.#everyEntries = options.everyEntries ?? everyEntriesDefault;
  }

  /** Returns whether states are compared after this entry. */
  isDue(index: number): boolean {
    return index % this.#everyEntries === 0;
  }

  /** Records this member's digest after an entry for which `isDue` is true. */
  applied(index: number, digest: number): void {
    const { memberId, leader, send } = this.#options;
    this.#note(memberId, index, digest);
    const to = leader();
    if (to === memberId) this.#compare(index);
    else if (to !== undefined) send(to, { type: "state", index, digest });
  }

  receive(from: MemberId, { type, index, digest }: StateDigest): void {
    const { memberId, leader, onDivergence } = this.#options;
    if (type === "diverged") {
      const own = this.#digests.get(index)?.get(memberId);
      if (own !== undefined && own !== digest) onDivergence(index);
      return;
    }
    this.#note(from, index, digest);
    if (leader() === memberId) this.#compare(index);
  }

  #note(member: MemberId, index: number, digest: number): void {
    const digests = this.#digests.get(index);
    if (digests !== undefined) {
      digests.set(member, digest);
      return;
    }
    this.#digests.set(index, new Map([[member, digest]]));
    if (this.#digests.size > checkpointsMax) this.#digests.delete(Math.min(...this.#digests.keys()));
  }

  #compare(index: number): void {
    const { memberId, voters, send, onDivergence } = this.#options;
    const digests = this.#digests.get(index);
    if (digests === undefined) return;
    const all = voters();
    const majority = [...digests.values()].find(
      (digest) => all.filter((id) => digests.get(id) === digest).length > all.length / 2,
    );
    if (majority === undefined) return;
    for (const [member, digest] of digests) {
      if (digest === majority) continue;
      if (member === memberId) onDivergence(index);
      else send(member, { type: "diverged", index, digest: majority });
    }
  }
}
