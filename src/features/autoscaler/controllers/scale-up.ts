/** Decides which pools to scale up for unschedulable pods. Pure. */
import { aggregateRequests } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { NodePool } from "../api/node-pool.ts";
import {
  type MachineTransition,
  isBackingOff,
  poolSizeLimitsOf,
  machinesOf,
  poolMachinesOf,
  type ScalingInput,
} from "./input.ts";
import { addUpcomingNode } from "./future-node.ts";
import { poolHostsOf } from "./hosts.ts";

export interface ScaleUpPlan {
  readonly changes: readonly MachineTransition[];
  /** Pods that no pool can add a node for. `blockers` gives each pool's reason. */
  readonly unhelped: readonly Pod[];
  readonly blockers: readonly string[];
}

/** A node that a pool could add, and the pods that would run on it. */
interface NewNode {
  readonly name: string;
  readonly pods: readonly Pod[];
}

/** Pools in `surging` grow to `minNodes` + 1, to replace a lost machine. */
export function planScaleUp(input: ScalingInput, waiting: readonly Pod[], surging: ReadonlySet<NodePool>): ScaleUpPlan {
  const { pools } = input;
  const growth = new Growth(input);
  let rest = largestFirst(waiting);
  for (const { pool, machine } of poolMachinesOf(pools)) {
    if (machine.state === "Starting") rest = without(rest, [fill(input, pool, machine.name, rest)]);
  }
  for (const pool of pools) {
    const { min } = poolSizeLimitsOf(pool);
    while (growth.sizeOf(pool) < min + (surging.has(pool) ? 1 : 0) && growth.headroomOf(pool) > 0) {
      const node = fill(input, pool, nameIn(pool, input), rest);
      const isBelowMin = growth.sizeOf(pool) < min;
      growth.add(
        pool,
        node,
        isBelowMin ? `the pool has fewer than ${min} nodes` : "it replaces a node that is not ready",
      );
      rest = without(rest, [node]);
    }
  }
  while (rest.length > 0) {
    const options = pools.map((pool) => ({ pool, nodes: tryPool(input, pool, rest, growth.headroomOf(pool)) }));
    const [best] = options.filter(({ nodes }) => nodes.length > 0).sort((a, b) => pricePerPod(a) - pricePerPod(b));
    if (best === undefined) break;
    for (const { name, pods } of best.nodes) growth.add(best.pool, fill(input, best.pool, name, pods), reasonFor(pods));
    rest = without(rest, best.nodes);
  }
  const blockers = pools.map((pool) => `${pool.metadata.name}: ${growth.blockerOf(pool) ?? "the pod would not fit"}`);
  return { changes: growth.changes, unhelped: rest, blockers };
}

/** Returns the nodes that this pool would need to fit as many pods as possible. The simulation is left unchanged. */
function tryPool(input: ScalingInput, pool: NodePool, pods: readonly Pod[], headroom: number): readonly NewNode[] {
  const tried: NewNode[] = [];
  let rest = pods;
  while (tried.length < headroom && rest.length > 0 && tried.at(-1)?.pods.length !== 0) {
    tried.push(fill(input, pool, nameIn(pool, input), rest));
    rest = without(rest, tried.slice(-1));
  }
  for (const { name } of tried) input.whatIf.deleteNode(name);
  return tried.filter((each) => each.pods.length > 0);
}

/** Adds one of the pool's nodes to the simulation, with the pods that fit on it. */
function fill(input: ScalingInput, pool: NodePool, name: string, pods: readonly Pod[]): NewNode {
  const { whatIf } = input;
  addUpcomingNode(input, pool, name);
  const refused = new Set<object>();
  const fits = (pod: Pod): boolean => {
    if (refused.has(whatIf.classOf(pod))) return false;
    if (whatIf.placeOn(pod, name)) return true;
    refused.add(whatIf.classOf(pod));
    return false;
  };
  return { name, pods: pods.filter(fits) };
}

/** Tracks the machines that a plan adds, and how many more each pool can have. */
class Growth {
  readonly changes: MachineTransition[] = [];
  readonly #nowMs: number;
  readonly #nodes: ScalingInput["nodes"];
  readonly #added = new Map<NodePool, number>();
  readonly #usedHosts: Set<string | undefined>;

  constructor({ pools, nodes, nowMs }: ScalingInput) {
    this.#nodes = nodes;
    this.#nowMs = nowMs;
    this.#usedHosts = new Set(poolMachinesOf(pools).map(({ machine }) => machine.host));
  }

  add(pool: NodePool, { name, pods }: NewNode, why: string): void {
    const host = this.#freeHosts(pool)?.[0];
    this.#usedHosts.add(host);
    this.#added.set(pool, (this.#added.get(pool) ?? 0) + 1);
    this.changes.push({
      pool: pool.metadata.name,
      machine: { name, ...(host && { host }) },
      to: "Starting",
      why,
      pods,
    });
  }

  /** Excludes machines that are being deleted, and those that are kept without a Node. */
  sizeOf(pool: NodePool): number {
    const counted = machinesOf(pool).filter(
      ({ name, state }) => state === "Starting" || (state !== "Deleting" && this.#nodes.has(name)),
    );
    return counted.length + (this.#added.get(pool) ?? 0);
  }

  /**
   * Returns how many machines can be added. Machines being deleted count against the limit, because they may still cost
   * money.
   */
  headroomOf(pool: NodePool): number {
    if (isBackingOff(pool, this.#nowMs)) return 0;
    const headroom = poolSizeLimitsOf(pool).max - machinesOf(pool).length - (this.#added.get(pool) ?? 0);
    return Math.max(0, Math.min(headroom, this.#freeHosts(pool)?.length ?? headroom));
  }

  blockerOf(pool: NodePool): string | undefined {
    if (isBackingOff(pool, this.#nowMs)) return `its provider failed, and will be retried at ${pool.status?.retryTime}`;
    if (this.#freeHosts(pool)?.length === 0) return "all of its machines are in use";
    return this.headroomOf(pool) === 0 ? `it has reached maxNodes (${poolSizeLimitsOf(pool).max})` : undefined;
  }

  #freeHosts(pool: NodePool): readonly string[] | undefined {
    return poolHostsOf(pool)?.filter((each) => !this.#usedHosts.has(each));
  }
}

/** Node names are also used as label values, which are limited to 63 characters. */
const nameIn = ({ metadata }: NodePool, { newSuffix }: ScalingInput): string =>
  `${metadata.name.slice(0, 50).replaceAll(".", "-")}-${newSuffix()}`;

const pricePerPod = ({ pool, nodes }: { readonly pool: NodePool; readonly nodes: readonly NewNode[] }): number =>
  (pool.spec.price * nodes.length) / nodes.reduce((sum, { pods }) => sum + pods.length, 0);

function without(pods: readonly Pod[], nodes: readonly NewNode[]): readonly Pod[] {
  const placed = new Set(nodes.flatMap((each) => each.pods));
  return pods.filter((each) => !placed.has(each));
}

/** Sorts by priority, and then largest first, which packs nodes most tightly. */
function largestFirst(pods: readonly Pod[]): readonly Pod[] {
  const ranked = pods.map((pod) => {
    const requests = aggregateRequests(pod.spec);
    const [cpu = 0, memory = 0] = ["cpu", "memory"].map((name) => Number(requests.get(name)?.nanos ?? 0n));
    return { pod, priority: pod.spec?.priority ?? 0, cpu, memory };
  });
  return ranked.sort((a, b) => b.priority - a.priority || b.cpu - a.cpu || b.memory - a.memory).map(({ pod }) => pod);
}

function reasonFor(pods: readonly Pod[]): string {
  const { namespace, name } = pods[0]!.metadata;
  return `no node has capacity for ${namespace}/${name}${pods.length > 1 ? ` and ${pods.length - 1} more` : ""}`;
}
