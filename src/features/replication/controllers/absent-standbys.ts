/**
 * A node that stops being a standby while it is down may have writes that its primary has forgotten. The status keeps
 * the primary's lineage until that node has returned and compared its copy, even if no volume is left.
 */
import { findCondition, parseTime } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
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
  { nodes, world }: NodeContext,
  replication: VolumeReplication,
  next: VolumeReplicationStatus | undefined,
): readonly string[] | undefined {
  const needsTime = (name: string): boolean => {
    const since = findCondition(nodes.get(name)?.status?.conditions, "Ready")?.lastTransitionTime;
    return !isResponding(nodes.get(name)) || world.clock.now() - (parseTime(since) ?? 0) < checkMs;
  };
  const down = standbysOf(replication).filter((name) => !isResponding(nodes.get(name)));
  const staying = standbysOf({ status: next });
  const absent = [...new Set([...(replication.status?.absentStandbys ?? []), ...down])].filter(
    (name) => nodes.get(name) && !staying.includes(name) && needsTime(name),
  );
  return absent.length > 0 ? absent : undefined;
}

/** Returns a lineage that has every snapshot so far, if the primary knows them all. No cycle may be running. */
export async function readLineage(
  context: NodeContext,
  { metadata: { name }, spec }: VolumeReplication,
): Promise<Lineage | undefined> {
  const primary = context.nodes.get(spec.nodeName);
  if (!isResponding(primary) || !copiesSetsSeparately(primary)) return undefined;
  const state = await callKubelet(context, spec.nodeName, primaryRoutes.state, { name }).catch(() => undefined);
  return state?.poolFault === undefined ? state?.lineage : undefined;
}

/** For a replication without volumes. Returns undefined if it can be deleted. */
export async function awaitAbsentStandbys(
  context: NodeContext,
  replication: VolumeReplication,
): Promise<VolumeReplicationStatus | undefined> {
  const absentStandbys = absentStandbysOf(context, replication, undefined);
  if (absentStandbys === undefined) return undefined;
  const hasEnded = standbysOf(replication).length === 0;
  const lineage = hasEnded ? replication.status?.lineage : await readLineage(context, replication);
  const message = `the volumes have left, but ${absentStandbys.join(" and ")} may still have a copy`;
  return lineage && { phase: "Waiting", message, absentStandbys, lineage };
}
