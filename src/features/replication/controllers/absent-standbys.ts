/**
 * A node that stops being a standby while it is down may have writes that its primary has forgotten. The status keeps
 * the primary's lineage until that node has returned and compared its copy, even if no volume is left.
 */
import { findCondition, parseTime } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import {
  type Lineage,
  primaryRoutes,
  standbysOf,
  type VolumeReplication,
  type VolumeReplicationStatus,
} from "../api/index.ts";
import type { NodeContext } from "./context.ts";
import { copiesSetsSeparately } from "./cycles.ts";
import { isResponding } from "./plan.ts";

/** A kubelet checks and deletes an unused copy within a minute. */
const checkMs = 2 * 60_000;

export function absentStandbysOf(
  context: NodeContext,
  replication: VolumeReplication,
  next: VolumeReplicationStatus | undefined,
): readonly string[] | undefined {
  const { nodes, world } = context;
  const isRecent = (time: string | undefined): boolean => world.clock.now() - (parseTime(time) ?? 0) < checkMs;
  const needsTime = (node: Node | undefined): boolean =>
    !isResponding(node) ||
    isRecent(findCondition(node.status?.conditions, "Ready")?.lastTransitionTime) ||
    isRecent(replication.status?.lastTransitionTime);
  const staying = standbysOf({ status: next });
  const absent = uncomparedOf(context, replication).filter(
    (name) => !staying.includes(name) && needsTime(nodes.get(name)),
  );
  return absent.length > 0 ? absent : undefined;
}

/** Returns the standbys that are down, and those that were. */
function uncomparedOf({ nodes }: NodeContext, replication: VolumeReplication): readonly string[] {
  const down = standbysOf(replication).filter((name) => !isResponding(nodes.get(name)));
  return [...new Set([...(replication.status?.absentStandbys ?? []), ...down])].filter((name) => nodes.get(name));
}

/**
 * Reads a lineage that has every snapshot so far, or returns undefined if the primary cannot tell now. A primary that
 * was removed, or is of 6773f193d, has no lineage. No cycle may be running.
 */
export async function readLineage(
  context: NodeContext,
  { metadata: { name }, spec }: VolumeReplication,
): Promise<{ readonly lineage?: Lineage } | undefined> {
  const primary = context.nodes.get(spec.nodeName);
  if (!copiesSetsSeparately(primary)) return {};
  if (!isResponding(primary)) return undefined;
  const state = await callKubelet(context, spec.nodeName, primaryRoutes.state, { name }).catch(() => undefined);
  return state?.lineage && { lineage: state.lineage };
}

/** For a replication without volumes. Returns undefined if it can be deleted. */
export async function awaitAbsentStandbys(
  context: NodeContext,
  replication: VolumeReplication,
): Promise<VolumeReplicationStatus | undefined> {
  const { spec, status } = replication;
  const hasEnded = standbysOf(replication).length === 0;
  const absentStandbys = hasEnded
    ? absentStandbysOf(context, replication, undefined)
    : uncomparedOf(context, replication);
  if (!absentStandbys?.length) return undefined;
  const message = `the volumes have left, but ${absentStandbys.join(" and ")} may still have a copy`;
  const known = hasEnded ? status : await readLineage(context, replication);
  if (known) return known.lineage && { phase: "Waiting", message, absentStandbys, lineage: known.lineage };
  // A standby keeps its copy for as long as the status names it.
  const { standby, formerStandby, otherFormerStandbys, lineage } = status!;
  const reason = `${message}, which cannot be compared until ${spec.nodeName} and its pool work`;
  return {
    phase: "Unprotected",
    message: reason,
    standby,
    formerStandby,
    otherFormerStandbys,
    absentStandbys,
    lineage,
  };
}
