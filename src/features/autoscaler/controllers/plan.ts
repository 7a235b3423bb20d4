/** Plans the next step for all pools: which machines to add, drain and delete, and why. Pure. */
import { findCondition, formatTime, isNodeReady, setCondition } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { Condition } from "#api/types/meta.v1.ts";
import { exactBackoffMs } from "#lib/base/index.ts";
import type { Machine, NodePool, NodePoolStatus } from "../api/node-pool.ts";
import { scaleDownGuardsOf } from "./scale-down-guards.ts";
import {
  type MachineTransition,
  isMachineInService,
  poolSizeLimitsOf,
  machinesOf,
  poolMachinesOf,
  type ScalingInput,
} from "./input.ts";
import { poolNodeLabelsOf } from "./future-node.ts";
import { planMachineLifecycle } from "./lifecycle.ts";
import { planMachineReplacement } from "./replacement.ts";
import { planScaleDown, type ScaleDownPlan } from "./scale-down.ts";
import { planScaleUp, type ScaleUpPlan } from "./scale-up.ts";

export interface ScalingPlan extends ScaleUpPlan, ScaleDownPlan {
  /** Why a pool currently removes no nodes, by pool name. */
  readonly halts: ReadonlyMap<string, string>;
  /** Why a machine that should be removed cannot be, by machine name. */
  readonly blocked: ReadonlyMap<string, string>;
}

/** Maximum number of machines listed in the `DeletionBlocked` condition. */
const blockedNamesMax = 5;
const backoff = { initialMs: 30_000, maxMs: 30 * 60_000 };
/** Keeps new pods off a node that will be removed. Its value is the machine's state. */
const unneededTaint = "kubun.dev/scale-down-candidate";

export function planScaling(input: ScalingInput): ScalingPlan {
  const brakes = scaleDownGuardsOf(input);
  const poolMachines = poolMachinesOf(input.pools);
  const changes = poolMachines.flatMap((poolMachine) => planMachineLifecycle(poolMachine, input, brakes) ?? []);
  const changed = new Set(changes.map(({ machine }) => machine.name));
  const poolsNow = () => input.pools.map((pool) => ({ ...pool, status: nextNodePoolStatus(pool, changes, input) }));
  // First reserve capacity for the pods that the scheduler is about to place.
  const waiting = input.pending.filter((pod) => input.whatIf.place(pod) === undefined && isUnschedulable(pod));
  const ready = poolMachines.filter(
    ({ machine }) =>
      !changed.has(machine.name) && isMachineInService(machine) && isNodeReady(input.nodes.get(machine.name)),
  );
  // Plan the scale-down before adding future nodes, so that no node is removed in favor of a machine that may never
  // start.
  const down = planScaleDown(input, ready, brakes);
  const pools = poolsNow();
  const surging = new Set(pools.filter((pool) => planMachineReplacement(pool, input, brakes).needsSurge));
  const up = planScaleUp({ ...input, pools }, waiting, surging);
  changes.push(...down.changes, ...up.changes);
  // Plan replacements again, because they must wait for the machines that this plan adds and deletes.
  const replacements = poolsNow().map((pool) => planMachineReplacement(pool, input, brakes));
  const kept = new Map([...down.kept, ...replacements.flatMap((each) => [...each.kept])]);
  const surplus = input.pools.flatMap((pool) => (brakes.halts.has(pool.metadata.name) ? [] : surplusOf(pool, down)));
  const stuck = [...surplus, ...replacements.flatMap((each) => each.blocked)];
  return {
    ...up,
    evictions: down.evictions,
    changes: [...changes, ...replacements.flatMap((each) => each.changes)],
    kept,
    halts: brakes.halts,
    blocked: new Map([...stuck.map((name) => [name, kept.get(name)!] as const), ...failedDeletions(input)]),
  };
}

/** Returns the machines that keep a pool above `maxNodes`, or that block the pool's deletion. */
function surplusOf(pool: NodePool, { kept }: ScaleDownPlan): readonly string[] {
  const staying = machinesOf(pool).flatMap(({ name }) => (kept.has(name) ? [name] : []));
  return staying.length > poolSizeLimitsOf(pool).max ? staying : [];
}

function failedDeletions({ pools, outcomes }: ScalingInput): readonly (readonly [name: string, why: string])[] {
  return poolMachinesOf(pools).flatMap(({ machine: { name, state } }) => {
    const { verb, error } = outcomes.get(name) ?? {};
    const hasFailed = state === "Deleting" && verb === "delete" && error !== undefined;
    return hasFailed ? [[name, `the provider failed to delete it: ${error}`] as const] : [];
  });
}

/** Excludes pods with a nominated node, for which preemption has already freed capacity. */
export const isUnschedulable = ({ metadata, status }: Pod): boolean =>
  findCondition(status?.conditions, "PodScheduled")?.reason === "Unschedulable" &&
  !status?.nominatedNodeName &&
  !metadata.deletionTimestamp;

/** Returns the status after the plan's changes, with conditions that explain why machines are not deleted. */
export function planNodePoolStatus(pool: NodePool, plan: ScalingPlan, input: ScalingInput): NodePoolStatus {
  const status = nextNodePoolStatus(pool, plan.changes, input);
  const blocked = machinesOf(pool).filter(({ name }) => plan.blocked.has(name));
  const sentences = blocked.slice(0, blockedNamesMax).map(({ name }) => `${name}: ${plan.blocked.get(name)}`);
  if (blocked.length > blockedNamesMax)
    sentences.push(`${blocked.length - blockedNamesMax} more machines cannot be deleted`);
  const blockers = [
    { type: "Halted", reason: "TooManyNodesNotReady", message: plan.halts.get(pool.metadata.name) ?? "" },
    { type: "DeletionBlocked", reason: "MachineKept", message: sentences.join("; ") },
  ];
  const now = formatTime(input.nowMs);
  let { conditions } = status;
  for (const blocker of blockers) {
    const isPresent = blocker.message !== "";
    if (!isPresent && !findCondition(conditions, blocker.type)) continue;
    const state = isPresent ? { status: "True" } : { status: "False", reason: "Resolved" };
    conditions = setCondition<Condition>(conditions, { ...blocker, ...state, lastTransitionTime: now }, now);
  }
  return { ...status, conditions };
}

/** `all` contains the changes for all pools. */
export function nextNodePoolStatus(
  pool: NodePool,
  all: readonly MachineTransition[],
  input: Pick<ScalingInput, "nodes" | "nowMs">,
): NodePoolStatus {
  const { metadata, status = {} } = pool;
  const now = formatTime(input.nowMs);
  const changes = all.filter((each) => each.pool === metadata.name);
  const machines = new Map(machinesOf(pool).map((each) => [each.name, each]));
  const started = changes.find(
    ({ machine, to }) => to === "Running" && machines.get(machine.name)?.state === "Starting",
  );
  for (const { machine, to } of changes) {
    if (to === "Gone") machines.delete(machine.name);
    else machines.set(machine.name, { ...machine, state: to, lastTransitionTime: now });
  }
  // Discard what was learned about the pool when its spec changes.
  const known = status.observedGeneration === metadata.generation ? status : {};
  const failure = changes.find((each) => each.isFailure);
  const failures = (started ? 0 : (known.failures ?? 0)) + (failure ? 1 : 0);
  const waitMs = exactBackoffMs(backoff, failures - 1);
  const ready = failure
    ? { status: "False", reason: "ProviderFailed", message: `${failure.machine.name}: ${failure.why}` }
    : { status: "True", reason: "Ready", message: "" };
  const isSettled = failures > 0 && failure === undefined;
  return {
    observedGeneration: metadata.generation,
    nodes: [...machines.values()].filter(isMachineInService).length,
    machines: [...machines.values()],
    allocatable: started ? input.nodes.get(started.machine.name)?.status?.allocatable : known.allocatable,
    ...(failures > 0 && { failures, retryTime: failure ? formatTime(input.nowMs + waitMs) : known.retryTime }),
    lastScaleUpTime: started ? now : status.lastScaleUpTime,
    conditions: isSettled
      ? status.conditions
      : setCondition(status.conditions, { type: "Ready", ...ready, lastTransitionTime: now }, now),
  };
}

/** Returns the machine's Node with its pool's labels, and with the taint and cordon that its state requires. */
export function desiredNodeFor(pool: NodePool, { state }: Machine, node: Node): Node {
  const { taints = [], unschedulable } = node.spec ?? {};
  const isLeaving = (value: string | undefined): boolean => value === "Draining" || value === "Deleting";
  const others = taints.filter(({ key }) => key !== unneededTaint);
  const own =
    state === "Starting" || state === "Running"
      ? []
      : [{ key: unneededTaint, value: state, effect: "PreferNoSchedule" as const }];
  // Preserve a cordon that an administrator set.
  const wasLeaving = isLeaving(taints.find(({ key }) => key === unneededTaint)?.value);
  return {
    ...node,
    metadata: { ...node.metadata, labels: { ...node.metadata.labels, ...poolNodeLabelsOf(pool) } },
    spec: {
      ...node.spec,
      taints: [...others, ...own],
      unschedulable: isLeaving(state) || (!wasLeaving && unschedulable) || undefined,
    },
  };
}
