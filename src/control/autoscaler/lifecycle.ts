/**
 * The changes of machines that follow from providers and Nodes, whatever the pods need. Pure.
 *
 *   Starting ──► Running ◄──► Unneeded ──► Draining ──► Deleting ──► (gone)
 *      │            ▲───────────────────────────┘           ▲
 *      └── the provider fails, or no Node is ready in time ─┘     From each state, also when the Node is lost.
 */
import { findCondition } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type Change, changeOf, type PoolMachine, type ScalingFacts, secondsSince } from "./facts.ts";

export function planLifecycle(poolMachine: PoolMachine, facts: ScalingFacts): Change | undefined {
  const { pool, machine } = poolMachine;
  const { nodes, outcomes, nodesWithVolumes, nowMs } = facts;
  const node = nodes.get(machine.name);
  const outcome = outcomes.get(machine.name);
  const timeout = pool.spec.startTimeoutSeconds;
  if (machine.state === "Deleting") {
    const isDeleted = outcome?.verb === "delete" && outcome.error === undefined;
    return isDeleted ? changeOf(poolMachine, "Gone", "the provider has deleted the machine") : undefined;
  }
  if (machine.state === "Starting") {
    const failed = (why: string): Change => ({ ...changeOf(poolMachine, "Deleting", why), isFailure: true });
    if (node && takesPods(node)) return changeOf(poolMachine, "Running", "the node is ready");
    if (outcome?.error !== undefined) return failed(`the provider has failed: ${outcome.error}`);
    if (secondsSince(machine.since, nowMs) > timeout) return failed(`no node was ready within ${timeout} seconds`);
    return pool.metadata.deletionTimestamp ? changeOf(poolMachine, "Deleting", "the pool is deleted") : undefined;
  }
  if (node === undefined) return changeOf(poolMachine, "Deleting", "its Node was deleted");
  const ready = findCondition(node.status?.conditions, "Ready");
  const isLost = ready?.status !== "True" && secondsSince(ready?.lastTransitionTime, nowMs) > timeout;
  if (!isLost || nodesWithVolumes.has(machine.name)) return undefined;
  return changeOf(poolMachine, "Deleting", `the node has not been ready for ${timeout} seconds`);
}

/** The node controller removes the taint a moment after the kubelet reports. */
const takesPods = ({ spec, status }: Node): boolean =>
  findCondition(status?.conditions, "Ready")?.status === "True" &&
  !spec?.taints?.some(({ key }) => key === "node.kubernetes.io/not-ready");
