/**
 * Machine state transitions that are driven by providers and Nodes, independent of pod demand. Pure.
 *
 *   Starting ──► Running ◄──► Unneeded ──► Draining ──► Deleting ──► (gone)
 *      │            ▲───────────────────────────┘           ▲
 *      └── the provider fails, or no Node is ready in time ─┘     Also from any state if the Node is deleted.
 *
 * A protected machine never enters `Deleting`, and leaves that state for `Running` unless it is too late.
 */
import { isNodeReady, notReadyTaint } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { ScaleDownGuards } from "./scale-down-guards.ts";
import {
  type MachineTransition,
  machineTransitionOf,
  type PoolMachine,
  type ScalingInput,
  secondsSince,
} from "./input.ts";
import { podsToMove } from "./scale-down.ts";

export function planMachineLifecycle(
  poolMachine: PoolMachine,
  input: ScalingInput,
  brakes: ScaleDownGuards,
): MachineTransition | undefined {
  const { machine } = poolMachine;
  const outcome = input.outcomes.get(machine.name);
  const protection = brakes.protections.get(machine.name);
  if (outcome?.verb === "delete" && outcome.error === undefined) {
    return machineTransitionOf(poolMachine, "Gone", "the provider deleted the machine");
  }
  if (machine.state === "Deleting") {
    return protection === undefined ? undefined : machineTransitionOf(poolMachine, "Running", protection);
  }
  if (machine.state === "Starting") return planStart(poolMachine, input, protection);
  if (input.nodes.has(machine.name) || protection !== undefined) return undefined;
  return machineTransitionOf(poolMachine, "Deleting", "its Node was deleted");
}

function planStart(
  poolMachine: PoolMachine,
  input: ScalingInput,
  protection: string | undefined,
): MachineTransition | undefined {
  const { machine } = poolMachine;
  const node = input.nodes.get(machine.name);
  if (node && takesPods(node)) return machineTransitionOf(poolMachine, "Running", "the node is ready");
  const deletion = abortedStart(poolMachine, input);
  if (deletion === undefined) return undefined;
  // The node may have been ready and in use while no autoscaler was running.
  const use = protection ?? (node && podsToMove(machine.name, input).length > 0 ? "it has pods" : undefined);
  return use === undefined ? deletion : machineTransitionOf(poolMachine, "Running", use);
}

function abortedStart(poolMachine: PoolMachine, { outcomes, nowMs }: ScalingInput): MachineTransition | undefined {
  const { pool, machine } = poolMachine;
  const timeout = pool.spec.startTimeoutSeconds;
  const error = outcomes.get(machine.name)?.error;
  const failed = (why: string): MachineTransition => ({
    ...machineTransitionOf(poolMachine, "Deleting", why),
    isFailure: true,
  });
  if (error !== undefined) return failed(`the provider failed: ${error}`);
  if (secondsSince(machine.lastTransitionTime, nowMs) > timeout)
    return failed(`no node was ready within ${timeout} seconds`);
  return pool.metadata.deletionTimestamp
    ? machineTransitionOf(poolMachine, "Deleting", "the pool is being deleted")
    : undefined;
}

/** Also checks the not-ready taint, which the node controller removes shortly after the kubelet reports ready. */
const takesPods = (node: Node): boolean =>
  isNodeReady(node) && !node.spec?.taints?.some(({ key }) => key === notReadyTaint);
