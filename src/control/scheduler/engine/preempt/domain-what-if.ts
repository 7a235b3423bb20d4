/**
 * The answer of a `DomainCheck` as it would be after pods have come to a node or left it. It is computed from the
 * counts, because moving the pods and counting them again would take far longer. Pure.
 */
import type { DomainCheck } from "../filter/domain-checks.ts";
import { passes } from "../filter/filter-statuses.ts";
import type { ClusterIndex } from "../index/cluster-index.ts";
import type { DomainCounts, PodMoves } from "../index/pod-counts.ts";
import { noDomain } from "../index/topology.ts";

export class DomainWhatIf {
  readonly #check: DomainCheck;
  /** `#totals` holds totals of `DomainCheck.selfAffinity`. */
  readonly #totals: readonly number[];
  readonly #emptiest: EmptiestDomain;

  constructor(check: DomainCheck) {
    const { counts, selfAffinity, spread } = check;
    this.#check = check;
    this.#totals = selfAffinity?.map((each) => each.total) ?? [];
    this.#emptiest = spread ? emptiestOf(counts, spread.minDomains) : noneEmptiest;
  }

  /** Marks nodes that have counted pods of a lower priority than this, which preemption could remove. */
  markAffected(marks: Uint8Array, priority: number, index: ClusterIndex): void {
    const { bySlot } = index.countBelow(priority, this.#check.counts.count);
    const end = Math.min(marks.length, bySlot.length);
    for (let slot = 0; slot < end; slot++) if (bySlot[slot]! > 0) marks[slot] = 1;
  }

  /** Appends everything that `statusAt` depends on besides the node and its pods. */
  addState(slot: number, to: number[]): void {
    const { counts, spread, selfAffinity } = this.#check;
    const domain = counts.topology.domains[slot]!;
    to.push(domain === noDomain ? 0 : counts.sums[domain]!);
    if (spread) to.push(this.#leastOutside(domain));
    // The number says whether this node has all the pods that satisfy the affinity.
    if (selfAffinity) to.push(Number(this.#totals.every((total) => total === counts.count.bySlot[slot])));
  }

  statusAt(slot: number, moves: PodMoves): number {
    const { counts, min, max, missing, outside, spread, selfAffinity } = this.#check;
    const domain = counts.topology.domains[slot]!;
    if (domain === noDomain) return missing;
    const pods = counts.sums[domain]! + counts.changeBy(slot, moves);
    if (spread) {
      const least =
        counts.nodes[domain] === 0 ? this.#leastOutside(domain) : Math.min(pods, this.#leastOutside(domain));
      return pods - least > spread.skewMax ? outside : passes;
    }
    if (!selfAffinity || pods > 0) return pods < min || pods > max ? outside : passes;
    // If no pod that satisfies the affinity remains anywhere, this pod is the first and may go anywhere.
    const isFirst = selfAffinity.every((each, at) => this.#totals[at]! + each.changeBy(slot, moves) === 0);
    return isFirst ? passes : outside;
  }

  /** Returns the fewest pods in any other domain. */
  #leastOutside(domain: number): number {
    const { least, at, leastElsewhere } = this.#emptiest;
    return at === domain ? leastElsewhere : least;
  }
}

interface EmptiestDomain {
  /** `least` counts the pods of the emptiest domain. */
  readonly least: number;
  readonly at: number;
  /** `leastElsewhere` is the smallest number of pods in any other domain. */
  readonly leastElsewhere: number;
}

const noneEmptiest: EmptiestDomain = { least: 0, at: noDomain, leastElsewhere: 0 };

function emptiestOf({ sums, nodes }: DomainCounts, minDomains: number): EmptiestDomain {
  let least = Number.POSITIVE_INFINITY;
  let leastElsewhere = Number.POSITIVE_INFINITY;
  let at = noDomain;
  let domains = 0;
  for (let domain = 0; domain < sums.length; domain++) {
    if (nodes[domain] === 0) continue;
    domains += 1;
    const pods = sums[domain]!;
    if (pods < least) {
      leastElsewhere = least;
      least = pods;
      at = domain;
    } else if (pods < leastElsewhere) leastElsewhere = pods;
  }
  // With fewer domains than `minDomains`, the emptiest counts as having no pods.
  return domains < minDomains || domains === 0 ? noneEmptiest : { least, at, leastElsewhere };
}
