/**
 * Replaces machines whose nodes are not ready, one at a time per pool. Pure.
 *
 *   not ready for startTimeoutSeconds ──► an extra machine starts, if minNodes needs it ──► no machine of the pool is
 *   starting or being deleted ──► the machine is deleted
 */
import { findCondition, isNodeReady } from "#api/index.ts";
import type { Machine, NodePool } from "../api/node-pool.ts";
import type { ScaleDownGuards } from "./scale-down-guards.ts";
import {
  type MachineTransition,
  machineTransitionOf,
  isBackingOff,
  isMachineInService,
  poolSizeLimitsOf,
  machinesOf,
  poolMachinesOf,
  type ScalingInput,
  secondsSince,
} from "./input.ts";
import { podsToMove, drainBlockReason } from "./scale-down.ts";

export interface MachineReplacementPlan {
  readonly changes: readonly MachineTransition[];
  /** Why a machine without a ready node is kept, by machine name. */
  readonly kept: ReadonlyMap<string, string>;
  /** The kept machines that need action from an administrator. */
  readonly blocked: readonly string[];
  /** True if the pool must first grow to `minNodes` + 1 before a machine can be deleted. */
  readonly needsSurge: boolean;
}

/** The status of `pool` must already include the plan's other changes. */
export function planMachineReplacement(
  pool: NodePool,
  input: ScalingInput,
  brakes: ScaleDownGuards,
): MachineReplacementPlan {
  const { nodes, nowMs } = input;
  const inService = machinesOf(pool).filter(isMachineInService);
  const changes: MachineTransition[] = [];
  const kept = new Map<string, string>();
  const blocked: string[] = [];
  const lost: Machine[] = [];
  for (const machine of inService.filter(({ name }) => !isNodeReady(nodes.get(name)))) {
    const { name, state } = machine;
    const delay = nodes.has(name) ? delayOf(pool, machine, input, brakes) : undefined;
    const protection = brakes.protections.get(name) ?? drainBlockReason(podsToMove(name, input));
    if (state !== "Running") changes.push(machineTransitionOf({ pool, machine }, "Running", "its node is not ready"));
    else if (delay !== undefined) kept.set(name, delay);
    else if (protection === undefined) lost.push(machine);
    else {
      kept.set(name, `${nodes.has(name) ? "its node is not ready" : "its Node was deleted"}, but ${protection}`);
      blocked.push(name);
    }
  }
  const [first, ...others] = lost;
  if (first === undefined) return { changes, kept, blocked, needsSurge: false };

  for (const { name } of others) kept.set(name, `${first.name} is replaced first`);
  const { min } = poolSizeLimitsOf(pool);
  const needsSurge = inService.filter(({ name }) => nodes.has(name)).length <= min;
  const busy = machinesOf(pool).find((machine) => !isMachineInService(machine));
  if (busy) {
    kept.set(first.name, `waiting until ${busy.name} is ${busy.state === "Starting" ? "ready" : "deleted"}`);
  } else if (isBackingOff(pool, nowMs)) {
    kept.set(first.name, "its node is not ready, but the provider failed to create another machine");
    blocked.push(first.name);
  } else if (needsSurge) {
    kept.set(
      first.name,
      `its node is not ready, but minNodes is ${min}, and the pool has no capacity for a replacement`,
    );
    blocked.push(first.name);
  } else {
    const why = `the node has not been ready for ${pool.spec.startTimeoutSeconds} seconds`;
    changes.push(machineTransitionOf({ pool, machine: first }, "Deleting", why));
  }
  return { changes, kept, blocked, needsSurge };
}

/** Returns why it is too early to replace the node, if it is. */
function delayOf(
  pool: NodePool,
  machine: Machine,
  { pools, nodes, nowMs }: ScalingInput,
  brakes: ScaleDownGuards,
): string | undefined {
  const halt = brakes.halts.get(pool.metadata.name);
  if (halt !== undefined) return halt;
  // The halt check did not count a machine that enters service in this plan.
  const before = poolMachinesOf(pools).find((each) => each.machine.name === machine.name);
  if (!isMachineInService(before!.machine)) return "its node has only just entered service";
  const timeout = pool.spec.startTimeoutSeconds;
  const ready = findCondition(nodes.get(machine.name)?.status?.conditions, "Ready");
  if (secondsSince(ready?.lastTransitionTime ?? machine.lastTransitionTime, nowMs) <= timeout) {
    return `its node has ${timeout} seconds to become ready`;
  }
  // After an outage, nodes come back one by one. The first nodes to return end the pool's halt, and the rest need time
  // to follow.
  const halted = findCondition(pool.status?.conditions, "Halted");
  const isRecent = halted && (halted.status === "True" || secondsSince(halted.lastTransitionTime, nowMs) <= timeout);
  return isRecent ? `its node has ${timeout} seconds after the pool resumes to become ready` : undefined;
}
