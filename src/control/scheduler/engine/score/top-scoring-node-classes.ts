/**
 * Finds the best node for pods whose filters and scores also depend on other pods: affinity, anti-affinity and topology
 * spread. Nodes in the same topology domains, or with the same number of matching pods, are equivalent under these
 * rules and form a class. There are few classes, so a decision scans the classes in each block of nodes (see
 * `block-table.ts`) instead of all nodes. The result is the same as checking every node with `TopologyDomainCheck` and
 * `TopologyDomainScores`. Pure.
 */
import { tieBreakIndex } from "../../decision/tie-break.ts";
import { hostnameLabel, type SpreadConstraints } from "../../plugins/spread-constraints.ts";
import type { PodTemplate } from "../../state/pod-template.ts";
import type { TopologyDomainCheck, TopologyDomainRules } from "../filter/domain-checks.ts";
import { nodeFitsStatus } from "../filter/filter-statuses.ts";
import type { NodeFit } from "../filter/node-fit.ts";
import type { ResourceFit } from "../filter/resource-fit.ts";
import { NodeBlockTable } from "../index/block-table.ts";
import type { ClusterIndex } from "../index/cluster-index.ts";
import type { NodeNameOrder } from "../index/name-order.ts";
import type { TopologyDomainCounts } from "../index/pod-counts.ts";
import { noTopologyDomain } from "../index/topology.ts";
import { affinityScore, spreadScore, type AffinityTerm } from "./domain-scores.ts";

/** A class key is a number in this base, with one digit per constraint, check and affinity term. */
const base = 2 ** 17;
const digitsMax = 3;
/** Above this limit, all classes are rebuilt to discard the empty ones. */
const classesMax = 10_000;
/** The class of nodes that `nodeFit` or `resourceFit` rejects. */
const unfit = -1;
/** The score of a class that fails a check. */
const refused = Number.NEGATIVE_INFINITY;

/** Everything that ranks nodes for this template's pods. The caller keeps it up to date. */
interface ScoringInputs {
  readonly nodeFit: NodeFit;
  readonly resourceFit: ResourceFit;
  readonly checks: readonly TopologyDomainCheck[];
  readonly spread: SpreadConstraints;
  readonly affinity: readonly AffinityTerm[];
}

type Weights = Readonly<Record<"affinity" | "spread", number>>;

/** Returns everything that class keys depend on. */
const keyInputs = ({ nodeFit, resourceFit, checks, spread, affinity }: ScoringInputs): readonly unknown[] => [
  nodeFit,
  resourceFit,
  spread,
  checks.length,
  ...[...checks, ...affinity].flatMap(({ counts }) => [counts, counts.topology.isByNode]),
];

interface NodeClass {
  readonly id: number;
  /**
   * One digit per constraint, check and affinity term. It is 0 if the label is missing, and otherwise 1 + the domain
   * ID, or 1 + the node's pod count if every node is its own domain.
   */
  readonly digits: readonly number[];
  /** Whether the nodes have the topology labels needed for a spread score. */
  readonly isScored: boolean;
  /** Number of nodes that pass `nodeFit` and `resourceFit`. */
  nodes: number;
  /** The weighted affinity and spread score, or `refused` if a check fails. */
  score: number;
}

/** The nodes of one class within one block. */
interface ClassInBlock {
  readonly of: NodeClass;
  nodes: number;
  /** The highest resource score. `equals` is the number of nodes with that score. */
  highest: number;
  equals: number;
}

export class TopScoringNodeClasses extends NodeBlockTable {
  readonly #template: PodTemplate;
  readonly #index: ClusterIndex;
  readonly #rules: TopologyDomainRules;
  #inputs!: ScoringInputs;
  #keyInputs: readonly unknown[] = [];
  readonly #byKey = new Map<number, NodeClass>();
  readonly #classes: NodeClass[] = [];
  /** Each node's class, by position in name order. */
  #classAt = new Int32Array(0);
  #byBlock: ClassInBlock[][] = [];

  constructor(
    template: PodTemplate,
    context: { readonly index: ClusterIndex; readonly rules: TopologyDomainRules; readonly order: NodeNameOrder },
  ) {
    super(context.order, context.index.slots);
    this.#template = template;
    this.#index = context.index;
    this.#rules = context.rules;
  }

  /** Returns the slot of the best node, or undefined if no node fits, or there are more than `digitsMax` rules. */
  best(
    inputs: ScoringInputs,
    { seed, weights }: { readonly seed: number; readonly weights: Weights },
  ): number | undefined {
    const { checks, spread, affinity } = inputs;
    if (spread.constraints.length + checks.length + affinity.length > digitsMax) return undefined;
    const latest = keyInputs(inputs);
    const isSame = latest.length === this.#keyInputs.length && latest.every((each, at) => each === this.#keyInputs[at]);
    if (!isSame || this.#classes.length > classesMax) this.forgetBlocks();
    this.#keyInputs = latest;
    this.#inputs = inputs;
    this.refreshBlocks();
    this.#scoreClasses(weights);
    let most = Number.NEGATIVE_INFINITY;
    let count = 0;
    for (const classes of this.#byBlock) {
      for (const { of, highest, equals } of classes) {
        const total = highest + of.score;
        if (total < most || total === refused) continue;
        count = total > most ? equals : count + equals;
        most = total;
      }
    }
    return count === 0 ? undefined : this.#find(most, tieBreakIndex(count, seed));
  }

  protected reset(): void {
    this.#byKey.clear();
    this.#classes.length = 0;
    this.#classAt = new Int32Array(this.order.slots.length);
    this.#byBlock = Array.from({ length: this.blocks }, () => []);
  }

  protected summarize(block: number): void {
    const { slots } = this.order;
    const { nodeFit, resourceFit, checks, spread, affinity } = this.#inputs;
    for (const { of, nodes } of this.#byBlock[block]!) of.nodes -= nodes;
    const classes: ClassInBlock[] = [];
    const digitsOf = [
      ...spread.constraints.map((each) => this.#digitOfConstraint(each)),
      ...[...checks, ...affinity].map(({ counts }) => digitOf(counts)),
    ];
    const end = this.endOf(block);
    for (let at = this.startOf(block); at < end; at++) {
      const slot = slots[at]!;
      if (nodeFit.statuses[slot] !== nodeFitsStatus || resourceFit.statuses[slot] !== nodeFitsStatus) {
        this.#classAt[at] = unfit;
        continue;
      }
      let key = 0;
      for (const digit of digitsOf) key = key * base + digit(slot);
      const of = this.#classOf(key);
      of.nodes += 1;
      this.#classAt[at] = of.id;
      const score = resourceFit.scores[slot]!;
      let inBlock = classes.find((each) => each.of === of);
      if (!inBlock) classes.push((inBlock = { of, nodes: 0, highest: score, equals: 0 }));
      inBlock.nodes += 1;
      if (score > inBlock.highest) inBlock.equals = 0;
      if (score >= inBlock.highest) inBlock.equals += 1;
      inBlock.highest = Math.max(score, inBlock.highest);
    }
    this.#byBlock[block] = classes;
  }

  #digitOfConstraint(constraint: SpreadConstraints["constraints"][number]): (slot: number) => number {
    const { domains } = this.#index.topology(constraint.topologyKey);
    if (constraint.topologyKey !== hostnameLabel) return (slot) => domains[slot]! + 1;
    const { bySlot } = this.#rules.spreadCount(this.#template.namespace, constraint);
    return (slot) => (domains[slot] === noTopologyDomain ? 0 : (bySlot[slot] ?? 0) + 1);
  }

  #classOf(key: number): NodeClass {
    const known = this.#byKey.get(key);
    if (known) return known;
    const { checks, spread, affinity } = this.#inputs;
    const { constraints, needsAllKeys } = spread;
    const digits: number[] = [];
    for (
      let left = key;
      digits.length < constraints.length + checks.length + affinity.length;
      left = Math.floor(left / base)
    )
      digits.unshift(left % base);
    const isScored = !needsAllKeys || !digits.slice(0, constraints.length).includes(0);
    const created = { id: this.#classes.length, digits, isScored, nodes: 0, score: 0 };
    this.#classes.push(created);
    this.#byKey.set(key, created);
    return created;
  }

  #scoreClasses(weights: Weights): void {
    const { checks, spread, affinity } = this.#inputs;
    const first = spread.constraints.length;
    for (const each of this.#classes) {
      const isFeasible = each.nodes > 0 && checks.every((check, at) => passesCheck(check, each.digits[first + at]!));
      each.score = isFeasible ? 0 : refused;
    }
    if (affinity.length > 0) this.#addAffinity(weights.affinity);
    if (first > 0) this.#addSpread(weights.spread);
  }

  #addAffinity(weight: number): void {
    const { checks, spread, affinity } = this.#inputs;
    const first = spread.constraints.length + checks.length;
    const feasible = this.#classes.filter((each) => each.score !== refused);
    const raws = feasible.map(({ digits }) => {
      let raw = 0;
      for (const [at, term] of affinity.entries()) raw += podsOf(term.counts, digits[first + at]!) * term.weight;
      return raw;
    });
    const bounds = { least: Math.min(...raws), most: Math.max(...raws) };
    for (const [at, each] of feasible.entries()) each.score += weight * affinityScore(raws[at]!, bounds);
  }

  #addSpread(factor: number): void {
    const { constraints, needsAllKeys } = this.#inputs.spread;
    const scored = this.#classes.filter((each) => each.isScored && each.score !== refused);
    const raws = scored.map(() => 0);
    let nodes = 0;
    for (const each of scored) nodes += each.nodes;
    for (const [at, constraint] of constraints.entries()) {
      const isByNode = constraint.topologyKey === hostnameLabel;
      const together = needsAllKeys ? constraints : [constraint];
      const sums = isByNode ? undefined : this.#rules.spreadDomains(this.#template, constraint, together).sums;
      const domains = isByNode ? nodes : new Set(scored.map(({ digits }) => digits[at])).size;
      const weight = Math.log(domains + 2);
      const tolerance = constraint.maxSkew - 1;
      for (const [position, { digits }] of scored.entries()) {
        const index = digits[at]! - 1;
        if (index >= 0) raws[position]! += (sums ? sums[index]! : index) * weight + tolerance;
      }
    }
    const rounded = raws.map(Math.round);
    const bounds = { least: Math.min(...rounded), most: Math.max(...rounded) };
    for (const [at, each] of scored.entries()) each.score += factor * spreadScore(rounded[at]!, bounds);
  }

  /** Returns the slot of the `index`th node, in name order, with this total score. */
  #find(total: number, index: number): number {
    let left = index;
    let block = 0;
    for (; ; block++) {
      let equals = 0;
      for (const each of this.#byBlock[block]!) if (each.highest + each.of.score === total) equals += each.equals;
      if (left < equals) break;
      left -= equals;
    }
    const { slots } = this.order;
    const { scores } = this.#inputs.resourceFit;
    for (let at = this.startOf(block); ; at++) {
      const id = this.#classAt[at]!;
      if (id !== unfit && scores[slots[at]!]! + this.#classes[id]!.score === total && left-- === 0) return slots[at]!;
    }
  }
}

function digitOf({ topology, sums }: TopologyDomainCounts): (slot: number) => number {
  const { domains, isByNode } = topology;
  if (!isByNode) return (slot) => domains[slot]! + 1;
  return (slot) => (domains[slot] === noTopologyDomain ? 0 : sums[domains[slot]!]! + 1);
}

/** Returns the pod count of the domain that the digit encodes, or 0 if there is no domain. */
function podsOf({ topology, sums }: TopologyDomainCounts, digit: number): number {
  if (digit === 0) return 0;
  return topology.isByNode ? digit - 1 : sums[digit - 1]!;
}

function passesCheck({ counts, min, max, missing }: TopologyDomainCheck, digit: number): boolean {
  if (digit === 0) return missing === nodeFitsStatus;
  const pods = podsOf(counts, digit);
  return pods >= min && pods <= max;
}
