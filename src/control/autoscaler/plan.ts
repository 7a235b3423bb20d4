/** The next step of all pools: machines that are added, drained and deleted, and the reasons. Pure. */
import {
  findCondition,
  formatTime,
  type Machine,
  type NodePool,
  type NodePoolStatus,
  setCondition,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { type Change, machinesOf, poolMachinesOf, type ScalingFacts } from "./facts.ts";
import { labelsOf } from "./future-node.ts";
import { planLifecycle } from "./lifecycle.ts";
import { planScaleDown, type ScaleDown } from "./scale-down.ts";
import { planScaleUp, type ScaleUp } from "./scale-up.ts";

export type ScalingPlan = ScaleUp & ScaleDown;

const backoffMs = { first: 30_000, max: 30 * 60_000 };
/** Keeps new pods away from a node that will go. Its value is the state of the machine. */
const unneededTaint = "kubun.dev/unneeded";

export function planScaling(facts: ScalingFacts): ScalingPlan {
  const poolMachines = poolMachinesOf(facts.pools);
  const changes = poolMachines.flatMap((poolMachine) => planLifecycle(poolMachine, facts) ?? []);
  const changed = new Set(changes.map(({ machine }) => machine.name));
  // Pods that the scheduler is about to place take their room first.
  const waiting = facts.pending.filter((pod) => facts.whatIf.place(pod) === undefined && isUnschedulable(pod));
  const running = poolMachines.filter(
    ({ machine }) => !changed.has(machine.name) && !["Starting", "Deleting"].includes(machine.state),
  );
  // Before the future nodes are added: no node is removed for the sake of one that may never come.
  const down = planScaleDown(facts, running);
  const pools = facts.pools.map((pool) => ({ ...pool, status: statusAfter(pool, changes, facts) }));
  const up = planScaleUp({ ...facts, pools }, waiting);
  return { ...up, ...down, changes: [...changes, ...down.changes, ...up.changes] };
}

/** A pod that has preempted others has its room already. */
export const isUnschedulable = ({ metadata, status }: Pod): boolean =>
  findCondition(status?.conditions, "PodScheduled")?.reason === "Unschedulable" &&
  !status?.nominatedNodeName &&
  !metadata.deletionTimestamp;

/** `all` holds the changes of all pools. */
export function statusAfter(
  pool: NodePool,
  all: readonly Change[],
  facts: Pick<ScalingFacts, "nodes" | "nowMs">,
): NodePoolStatus {
  const { metadata, status = {} } = pool;
  const now = formatTime(facts.nowMs);
  const changes = all.filter((each) => each.pool === metadata.name);
  const machines = new Map(machinesOf(pool).map((each) => [each.name, each]));
  const started = changes.find(
    ({ machine, to }) => to === "Running" && machines.get(machine.name)?.state === "Starting",
  );
  for (const { machine, to } of changes) {
    if (to === "Gone") machines.delete(machine.name);
    else machines.set(machine.name, { ...machine, state: to, since: now });
  }
  // What was learnt about the pool does not hold for another spec.
  const known = status.observedGeneration === metadata.generation ? status : {};
  const failure = changes.find((each) => each.isFailure);
  const failures = (started ? 0 : (known.failures ?? 0)) + (failure ? 1 : 0);
  const waitMs = Math.min(backoffMs.max, backoffMs.first * 2 ** (failures - 1));
  const ready = failure
    ? { status: "False", reason: "ProviderFailed", message: `${failure.machine.name}: ${failure.why}` }
    : { status: "True", reason: "Ready", message: "" };
  const isSettled = failures > 0 && failure === undefined;
  return {
    observedGeneration: metadata.generation,
    nodes: [...machines.values()].filter(({ state }) => state !== "Starting" && state !== "Deleting").length,
    machines: [...machines.values()],
    allocatable: started ? facts.nodes.get(started.machine.name)?.status?.allocatable : known.allocatable,
    ...(failures > 0 && { failures, retryTime: failure ? formatTime(facts.nowMs + waitMs) : known.retryTime }),
    lastScaleUpTime: started ? now : status.lastScaleUpTime,
    conditions: isSettled
      ? status.conditions
      : setCondition(status.conditions, { type: "Ready", ...ready, lastTransitionTime: now }, now),
  };
}

/** Returns the Node of a machine with the labels of its pool, and with the taint and the cordon of its state. */
export function nodeFor(pool: NodePool, { state }: Machine, node: Node): Node {
  const { taints = [], unschedulable } = node.spec ?? {};
  const isLeaving = (value: string | undefined): boolean => value === "Draining" || value === "Deleting";
  const others = taints.filter(({ key }) => key !== unneededTaint);
  const own =
    state === "Starting" || state === "Running"
      ? []
      : [{ key: unneededTaint, value: state, effect: "PreferNoSchedule" as const }];
  // A cordon of an administrator stays.
  const wasLeaving = isLeaving(taints.find(({ key }) => key === unneededTaint)?.value);
  return {
    ...node,
    metadata: { ...node.metadata, labels: { ...node.metadata.labels, ...labelsOf(pool) } },
    spec: {
      ...node.spec,
      taints: [...others, ...own],
      unschedulable: isLeaving(state) || (!wasLeaving && unschedulable) || undefined,
    },
  };
}
