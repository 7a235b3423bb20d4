/** Finds the nodes that are unneeded because their pods fit on other nodes. Pure. */
import {
  aggregateRequests,
  controllerOf,
  isNodeReady,
  keyOf,
  parseQuantity,
  cachedSelectorOf,
  selectorMatches,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { getKey, lookupTable } from "#lib/base/index.ts";
import type { NodePool } from "../api/node-pool.ts";
import { type ScaleDownGuards, isPoolDisrupted } from "./scale-down-guards.ts";
import {
  type MachineTransition,
  machineTransitionOf,
  isMachineInService,
  poolSizeLimitsOf,
  machinesOf,
  type PoolMachine,
  type ScalingInput,
  secondsSince,
} from "./input.ts";

export interface ScaleDownPlan {
  readonly changes: readonly MachineTransition[];
  /** Pods on draining nodes. */
  readonly evictions: readonly Pod[];
  /** Why a node is kept, by node name. */
  readonly kept: ReadonlyMap<string, string>;
}

/** The same annotation as Kubernetes Cluster Autoscaler uses, which charts already set. */
const safeToEvict = "cluster-autoscaler.kubernetes.io/safe-to-evict";
const drainSecondsMax = 600;
/**
 * Once this many nodes have turned out to have pods that fit nowhere else, the remaining, fuller nodes are not tried.
 */
const misfitsMax = 30;

interface Candidate extends PoolMachine {
  readonly node: Node;
  /** The pods that would have to move. */
  readonly pods: readonly Pod[];
  /** The larger of these pods' CPU and memory requests, as a percentage of allocatable. */
  readonly percent: number;
}

/**
 * `poolMachines` are the machines with ready nodes. Each removable node is treated as gone when the next is evaluated.
 */
export function planScaleDown(
  input: ScalingInput,
  poolMachines: readonly PoolMachine[],
  brakes: ScaleDownGuards,
): ScaleDownPlan {
  const candidates = poolMachines.map((poolMachine) => candidateOf(poolMachine, input)).sort(compareCandidates);
  const sizes = new Map([...Map.groupBy(poolMachines, ({ pool }) => pool)].map(([pool, { length }]) => [pool, length]));
  const unready = new Map(input.pools.map((pool) => [pool, unreadyToReplace(pool, input, brakes)]));
  const changes = [] as MachineTransition[];
  const evictions = [] as Pod[];
  const kept = new Map<string, string>();
  let misfits = 0;
  // Drain one node at a time, so that the scheduler makes the same choices as the simulation.
  let isMoving = false;
  for (const candidate of candidates) {
    const { pool, machine, pods } = candidate;
    const size = sizes.get(pool)!;
    let blocker =
      brakeOn(candidate, { ready: size, unready: unready.get(pool)! }, brakes) ?? ruleAgainst(candidate, size, input);
    if (blocker === undefined) {
      blocker =
        misfits < misfitsMax || pods.length === 0 ? moveAway(candidate, input) : "even emptier nodes are needed";
      if (blocker !== undefined) misfits++;
    }
    if (blocker !== undefined) {
      kept.set(machine.name, blocker);
      if (machine.state !== "Running") changes.push(machineTransitionOf(candidate, "Running", blocker));
      continue;
    }
    sizes.set(pool, size - 1);
    const change = nextStep(candidate, { isUrgent: size > poolSizeLimitsOf(pool).max, isMoving }, input.nowMs);
    if (change) changes.push(change);
    if (machine.state === "Draining") evictions.push(...pods.filter(({ metadata }) => !metadata.deletionTimestamp));
    if (pods.length > 0 && (change?.to ?? machine.state) === "Draining") isMoving = true;
  }
  return { changes, evictions, kept };
}

function nextStep(
  candidate: Candidate,
  is: { isUrgent: boolean; isMoving: boolean },
  nowMs: number,
): MachineTransition | undefined {
  const { pool, machine, pods, node } = candidate;
  const why =
    pods.length === 0 ? "it has no pods" : `its ${pods.length === 1 ? "pod fits" : "pods fit"} on other nodes`;
  if (machine.state === "Running") return machineTransitionOf(candidate, "Unneeded", why);
  if (machine.state === "Draining") {
    // Only a cordoned node is sure to stay empty.
    return pods.length === 0 && node.spec?.unschedulable
      ? machineTransitionOf(candidate, "Deleting", "it is empty")
      : undefined;
  }
  const isDue =
    is.isUrgent ||
    (secondsSince(machine.lastTransitionTime, nowMs) >= pool.spec.scaleDown.idleSeconds && !isCooling(pool, nowMs));
  return isDue && (pods.length === 0 || !is.isMoving) ? machineTransitionOf(candidate, "Draining", why) : undefined;
}

const isCooling = ({ spec, status }: NodePool, nowMs: number): boolean =>
  secondsSince(status?.lastScaleUpTime, nowMs) < spec.scaleDown.cooldownSeconds;

/** Returns the number of unready nodes in the pool, or 0 if none of them can be replaced. */
function unreadyToReplace(pool: NodePool, { nodes }: ScalingInput, { protections }: ScaleDownGuards): number {
  const unready = machinesOf(pool).filter(
    (machine) => isMachineInService(machine) && nodes.has(machine.name) && !isNodeReady(nodes.get(machine.name)),
  );
  return unready.some(({ name }) => !protections.has(name)) ? unready.length : 0;
}

function brakeOn(
  { pool, machine }: PoolMachine,
  { ready, unready }: { readonly ready: number; readonly unready: number },
  { protections, halts }: ScaleDownGuards,
): string | undefined {
  const brake = protections.get(machine.name) ?? halts.get(pool.metadata.name);
  if (brake !== undefined) return brake;
  // Removing this node would halt the pool, which would then keep its broken machines forever.
  const wouldHalt = isPoolDisrupted({ unready, total: unready + ready - 1 });
  return wouldHalt ? "the pool's unready nodes are removed first" : undefined;
}

/** Returns why the node must stay, or undefined if it can be removed as long as its pods fit elsewhere. */
function ruleAgainst(candidate: Candidate, poolSize: number, input: ScalingInput): string | undefined {
  const { pool, machine, pods, percent } = candidate;
  const { min, max } = poolSizeLimitsOf(pool);
  if (poolSize <= min) return `the pool must have ${min} nodes`;
  if (machine.state === "Draining") {
    const isStuck = pods.length > 0 && secondsSince(machine.lastTransitionTime, input.nowMs) > drainSecondsMax;
    if (isStuck) return `its pods were not evicted within ${drainSecondsMax} seconds`;
  } else if (pods.length > 0 && poolSize <= max && percent >= pool.spec.scaleDown.utilizationThresholdPercent) {
    return `${percent.toFixed(0)}% of its resources are requested`;
  }
  // Ignore PodDisruptionBudgets while draining, because the drain itself briefly exhausts them. The API server still
  // enforces the budgets.
  return drainBlockReason(pods, (pod) => (machine.state === "Draining" ? undefined : budgetAgainst(pod, input)));
}

/** Returns why one of the pods must not be evicted, if so. `otherRule` is also checked for each pod. */
export function drainBlockReason(
  pods: readonly Pod[],
  otherRule?: (pod: Pod) => string | undefined,
): string | undefined {
  for (const pod of pods) {
    const why = pod.metadata.deletionTimestamp ? undefined : (whyPinned(pod) ?? otherRule?.(pod));
    if (why !== undefined) return `the pod ${keyOf(pod)} ${why}`;
  }
  return undefined;
}

function whyPinned(pod: Pod): string | undefined {
  const said = pod.metadata.annotations?.[safeToEvict];
  if (said !== undefined) return said === "true" ? undefined : `has the annotation ${safeToEvict}: "${said}"`;
  if (controllerOf(pod) === undefined) return "has no controller that would replace it";
  const hasFiles = pod.spec?.volumes?.some(
    ({ hostPath, emptyDir }) => hostPath ?? (emptyDir && emptyDir.medium !== "Memory"),
  );
  return hasFiles ? `has files on the node; set the annotation ${safeToEvict}: "true" to allow eviction` : undefined;
}

function budgetAgainst({ metadata }: Pod, { budgetsOf }: ScalingInput): string | undefined {
  const exhausted = [...budgetsOf(metadata.namespace)].find(
    ({ spec, status }) =>
      (status?.disruptionsAllowed ?? 0) === 0 && selectorMatches(cachedSelectorOf(spec?.selector), metadata.labels),
  );
  return exhausted && `is protected by the disruption budget ${exhausted.metadata.name}`;
}

/** Cordons the node in the simulation and moves its pods. If a pod fits nowhere, reverts and returns the reason. */
function moveAway({ node, machine }: Candidate, { whatIf }: ScalingInput): string | undefined {
  // Includes pods that this plan has already moved here.
  const pods = whatIf.podsOn(machine.name).filter((pod) => !staysWithNode(pod) && !pod.metadata.deletionTimestamp);
  whatIf.putNode({ ...node, spec: { ...node.spec, unschedulable: true } });
  for (const pod of pods) whatIf.remove(pod);
  const misfit = pods.find((pod) => [undefined, machine.name].includes(whatIf.place(pod)));
  if (misfit === undefined) return undefined;
  for (const pod of pods) {
    whatIf.remove(pod);
    whatIf.put(pod, machine.name);
  }
  whatIf.putNode(node);
  return `the pod ${keyOf(misfit)} fits on no other node`;
}

function candidateOf(poolMachine: PoolMachine, input: ScalingInput): Candidate {
  const node = input.nodes.get(poolMachine.machine.name)!;
  const pods = podsToMove(poolMachine.machine.name, input);
  const requests = pods.map(({ spec }) => aggregateRequests(spec));
  const percents = ["cpu", "memory"].map((name) => {
    const requested = requests.reduce((sum, each) => sum + Number(each.get(name)?.nanos ?? 0n), 0);
    return (100 * requested) / Math.max(1, Number(parseQuantity(getKey(node.status?.allocatable, name) ?? "0").nanos));
  });
  return { ...poolMachine, node, pods, percent: Math.max(...percents) };
}

export const podsToMove = (nodeName: string, { whatIf }: ScalingInput): readonly Pod[] =>
  whatIf.podsOn(nodeName).filter((pod) => !staysWithNode(pod));

/** DaemonSet pods and static pods are not moved. */
const staysWithNode = (pod: Pod): boolean => ["DaemonSet", "Node"].includes(controllerOf(pod)?.kind ?? "");

const stateRanks = lookupTable<number>({ Draining: 0, Unneeded: 1, Running: 2 });

/**
 * Prefers nodes that an earlier plan chose, so that their idle timers do not restart. Then prefers the emptiest nodes,
 * and then the most expensive.
 */
const compareCandidates = (a: Candidate, b: Candidate): number =>
  stateRanks[a.machine.state]! - stateRanks[b.machine.state]! ||
  a.percent - b.percent ||
  b.pool.spec.price - a.pool.spec.price ||
  (a.machine.name < b.machine.name ? -1 : 1);
