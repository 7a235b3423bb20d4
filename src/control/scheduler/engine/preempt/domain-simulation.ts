/**
 * Evaluates a `TopologyDomainCheck` as if pods had been added to or removed from a node. It works from the counts, because
 * actually moving the pods and recounting would be far slower. Pure.
 */
import type { TopologyDomainCheck } from "../filter/domain-checks.ts";
import { nodeFitsStatus } from "../filter/filter-statuses.ts";
import type { ClusterIndex } from "../index/cluster-index.ts";
import type { TopologyDomainCounts, PodPlacementChanges } from "../index/pod-counts.ts";
import { noTopologyDomain } from "../index/topology.ts";

export class TopologyDomainSimulation {
  readonly #check: TopologyDomainCheck;
  /** Totals of `TopologyDomainCheck.selfAffinity`. */
  readonly #totals: readonly number[];
  readonly #emptiest: EmptiestDomain;

  constructor(check: TopologyDomainCheck) {
    const { counts, selfAffinity, spread } = check;
    this.#check = check;
    this.#totals = selfAffinity?.map((each) => each.total) ?? [];
    this.#emptiest = spread ? emptiestOf(counts, spread.minDomains) : noneEmptiest;
  }

  /** Marks nodes with counted pods below this priority, which preemption could remove. */
  markAffected(marks: Uint8Array, priority: number, index: ClusterIndex): void {
    const { bySlot } = index.countBelow(priority, this.#check.counts.count);
    const end = Math.min(marks.length, bySlot.length);
    for (let slot = 0; slot < end; slot++) if (bySlot[slot]! > 0) marks[slot] = 1;
  }

  /** Appends everything that `statusAt` depends on besides the node and its pods. */
  addState(slot: number, to: number[]): void {
    const { counts, spread, selfAffinity } = this.#check;
    const domain = counts.topology.domains[slot]!;
    to.push(domain === noTopologyDomain ? 0 : counts.sums[domain]!);
    if (spread) to.push(this.#leastOutside(domain));
    // 1 if this node runs all the pods that satisfy the affinity.
    if (selfAffinity) to.push(Number(this.#totals.every((total) => total === counts.count.bySlot[slot])));
  }

  statusAt(slot: number, moves: PodPlacementChanges): number {
    const { counts, min, max, missing, outside, spread, selfAffinity } = this.#check;
    const domain = counts.topology.domains[slot]!;
    if (domain === noTopologyDomain) return missing;
    const pods = counts.sums[domain]! + counts.changeBy(slot, moves);
    if (spread) {
      const least =
        counts.nodes[domain] === 0 ? this.#leastOutside(domain) : Math.min(pods, this.#leastOutside(domain));
      return pods - least > spread.skewMax ? outside : nodeFitsStatus;
    }
    if (!selfAffinity || pods > 0) return pods < min || pods > max ? outside : nodeFitsStatus;
    // If no pod that satisfies the affinity remains anywhere, this pod is the first and may go anywhere.
    const isFirst = selfAffinity.every((each, at) => this.#totals[at]! + each.changeBy(slot, moves) === 0);
    return isFirst ? nodeFitsStatus : outside;
  }

  /** Returns the smallest pod count in any other domain. */
  #leastOutside(domain: number): number {
    const { least, at, leastElsewhere } = this.#emptiest;
    return at === domain ? leastElsewhere : least;
  }
}

interface EmptiestDomain {
  /** Pod count of the emptiest domain. */
  readonly least: number;
  readonly at: number;
  /** The smallest pod count in any other domain. */
  readonly leastElsewhere: number;
}

const noneEmptiest: EmptiestDomain = { least: 0, at: noTopologyDomain, leastElsewhere: 0 };

function emptiestOf({ sums, nodes }: TopologyDomainCounts, minDomains: number): EmptiestDomain {
  let least = Number.POSITIVE_INFINITY;
  let leastElsewhere = Number.POSITIVE_INFINITY;
  let at = noTopologyDomain;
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
