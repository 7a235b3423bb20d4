/** Which pools grow for the pods that fit on no node. Pure. */
import { aggregateRequests, type NodePool, parseTime } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type Change, limitsOf, machinesOf, poolMachinesOf, type ScalingFacts } from "./facts.ts";
import { hostsOf } from "./hosts.ts";
import { addFutureNode } from "./future-node.ts";

export interface ScaleUp {
  readonly changes: readonly Change[];
  /** No pool can add a node for these pods. `obstacles` says why, pool by pool. */
  readonly unhelped: readonly Pod[];
  readonly obstacles: readonly string[];
}

/** A NewNode is a node that a pool could add, and the pods that would run on it. */
interface NewNode {
  readonly name: string;
  readonly pods: readonly Pod[];
}

export function planScaleUp(facts: ScalingFacts, waiting: readonly Pod[]): ScaleUp {
  const { pools } = facts;
  const growth = new Growth(facts);
  let rest = largestFirst(waiting);
  for (const { pool, machine } of poolMachinesOf(pools)) {
    if (machine.state === "Starting") rest = without(rest, [fill(facts, pool, machine.name, rest)]);
  }
  for (const pool of pools) {
    while (growth.sizeOf(pool) < limitsOf(pool).min && growth.roomOf(pool) > 0) {
      const node = fill(facts, pool, nameIn(pool, facts), rest);
      growth.add(pool, node, `the pool has fewer than ${pool.spec.minNodes} nodes`);
      rest = without(rest, [node]);
    }
  }
  while (rest.length > 0) {
    const options = pools.map((pool) => ({ pool, nodes: tryPool(facts, pool, rest, growth.roomOf(pool)) }));
    const [best] = options.filter(({ nodes }) => nodes.length > 0).sort((a, b) => pricePerPod(a) - pricePerPod(b));
    if (best === undefined) break;
    for (const { name, pods } of best.nodes) growth.add(best.pool, fill(facts, best.pool, name, pods), reasonFor(pods));
    rest = without(rest, best.nodes);
  }
  const obstacles = pools.map((pool) => `${pool.metadata.name}: ${growth.obstacleOf(pool) ?? "the pod would not fit"}`);
  return { changes: growth.changes, unhelped: rest, obstacles };
}

/** Returns the nodes that this pool would need for as many pods as it can take. The what-if stays as it was. */
function tryPool(facts: ScalingFacts, pool: NodePool, pods: readonly Pod[], room: number): readonly NewNode[] {
  const tried: NewNode[] = [];
  let rest = pods;
  while (tried.length < room && rest.length > 0 && tried.at(-1)?.pods.length !== 0) {
    tried.push(fill(facts, pool, nameIn(pool, facts), rest));
    rest = without(rest, tried.slice(-1));
  }
  for (const { name } of tried) facts.whatIf.deleteNode(name);
  return tried.filter((each) => each.pods.length > 0);
}

/** Adds a node of the pool to the what-if, with those of the pods that fit on it. */
function fill(facts: ScalingFacts, pool: NodePool, name: string, pods: readonly Pod[]): NewNode {
  const { whatIf } = facts;
  addFutureNode(facts, pool, name);
  const refused = new Set<object>();
  const fits = (pod: Pod): boolean => {
    if (refused.has(whatIf.classOf(pod))) return false;
    if (whatIf.placeOn(pod, name)) return true;
    refused.add(whatIf.classOf(pod));
    return false;
  };
  return { name, pods: pods.filter(fits) };
}

/** `Growth` holds the machines that a plan adds, and how many more each pool can have. */
class Growth {
  readonly changes: Change[] = [];
  readonly #nowMs: number;
  readonly #added = new Map<NodePool, number>();
  readonly #usedHosts: Set<string | undefined>;

  constructor({ pools, nowMs }: ScalingFacts) {
    this.#nowMs = nowMs;
    this.#usedHosts = new Set(poolMachinesOf(pools).map(({ machine }) => machine.host));
  }

  add(pool: NodePool, { name, pods }: NewNode, why: string): void {
    const host = this.#freeHosts(pool)?.[0];
    this.#usedHosts.add(host);
    this.#added.set(pool, (this.#added.get(pool) ?? 0) + 1);
    this.changes.push({
      pool: pool.metadata.name!,
      machine: { name, ...(host && { host }) },
      to: "Starting",
      why,
      pods,
    });
  }

  /** Machines that are being deleted do not count. */
  sizeOf(pool: NodePool): number {
    return machinesOf(pool).filter(({ state }) => state !== "Deleting").length + (this.#added.get(pool) ?? 0);
  }

  /** Machines that are being deleted count here: they may still cost money. */
  roomOf(pool: NodePool): number {
    if (this.#isBackingOff(pool)) return 0;
    const room = limitsOf(pool).max - machinesOf(pool).length - (this.#added.get(pool) ?? 0);
    return Math.max(0, Math.min(room, this.#freeHosts(pool)?.length ?? room));
  }

  obstacleOf(pool: NodePool): string | undefined {
    if (this.#isBackingOff(pool)) return `its provider has failed, and is tried again at ${pool.status?.retryTime}`;
    if (this.#freeHosts(pool)?.length === 0) return "all of its machines are in use";
    return this.roomOf(pool) === 0 ? `it has reached maxNodes (${limitsOf(pool).max})` : undefined;
  }

  /** A change of the pool may have mended the cause. */
  #isBackingOff({ metadata, status }: NodePool): boolean {
    return status?.observedGeneration === metadata.generation && (parseTime(status?.retryTime) ?? 0) > this.#nowMs;
  }

  #freeHosts(pool: NodePool): readonly string[] | undefined {
    return hostsOf(pool)?.filter((each) => !this.#usedHosts.has(each));
  }
}

/** Node names are also values of labels, which have 63 characters at most. */
const nameIn = ({ metadata }: NodePool, { newSuffix }: ScalingFacts): string =>
  `${metadata.name!.slice(0, 50).replaceAll(".", "-")}-${newSuffix()}`;

const pricePerPod = ({ pool, nodes }: { readonly pool: NodePool; readonly nodes: readonly NewNode[] }): number =>
  (pool.spec.price * nodes.length) / nodes.reduce((sum, { pods }) => sum + pods.length, 0);

function without(pods: readonly Pod[], nodes: readonly NewNode[]): readonly Pod[] {
  const placed = new Set(nodes.flatMap((each) => each.pods));
  return pods.filter((each) => !placed.has(each));
}

/** Pods of a higher priority come first. Among equals, large pods come first, which leaves the smallest gaps. */
function largestFirst(pods: readonly Pod[]): readonly Pod[] {
  const ranked = pods.map((pod) => {
    const requests = aggregateRequests(pod.spec!);
    const [cpu = 0, memory = 0] = ["cpu", "memory"].map((name) => Number(requests.get(name)?.nanos ?? 0n));
    return { pod, priority: pod.spec?.priority ?? 0, cpu, memory };
  });
  return ranked.sort((a, b) => b.priority - a.priority || b.cpu - a.cpu || b.memory - a.memory).map(({ pod }) => pod);
}

function reasonFor(pods: readonly Pod[]): string {
  const { namespace, name } = pods[0]!.metadata;
  return `no node has room for ${namespace}/${name}${pods.length > 1 ? ` and ${pods.length - 1} more` : ""}`;
}
