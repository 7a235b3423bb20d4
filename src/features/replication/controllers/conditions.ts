/** Derives a VolumeReplication's status from the state of each set of volumes. Pure. */
import { equalJson } from "#lib/base/index.ts";
import type { ReplicationCondition, VolumeCopy, VolumeReplicationStatus } from "../api/index.ts";
import type { ReplicationGroup } from "../api/group.ts";

/** The standby's copy of a set. It is as old as its oldest volume, and `ageMs` is undefined if that is unknown. */
export type SetCopy = Pick<VolumeCopy, "copyTime" | "ageMs" | "isDamaged">;

/** Returns undefined unless the standby has every volume. */
export function setCopyOf(copies: readonly (VolumeCopy | undefined)[]): SetCopy | undefined {
  if (!copies.every((each) => each !== undefined)) return undefined;
  const ageMs = Math.max(...copies.map((each) => each.ageMs ?? Infinity));
  return {
    copyTime: copies.map(({ copyTime }) => copyTime).toSorted()[0]!,
    ageMs: Number.isFinite(ageMs) ? ageMs : undefined,
    isDamaged: copies.some(({ isDamaged }) => isDamaged),
  };
}

export const isCurrent = (copy: SetCopy | undefined, maxLagMs: number): boolean =>
  copy?.ageMs !== undefined && copy.ageMs <= maxLagMs && !copy.isDamaged;

/** Returns the condition of a set that has no current copy. */
export function laggingConditionOf(copy: SetCopy | undefined, failure: string | undefined): ReplicationCondition {
  const failover = "Manual";
  if (copy?.isDamaged)
    return { phase: "Unprotected", failover, message: failure ?? "the copy is damaged, and is being sent again" };
  if (copy) return { phase: "Behind", failover, message: failure, copyTime: copy.copyTime };
  return { phase: failure === undefined ? "Seeding" : "Unprotected", failover, message: failure };
}

const worstFirst = ["Unprotected", "Waiting", "Behind", "Seeding", "Current"];

const rankOf = ({ phase, message, failover }: ReplicationCondition): number =>
  4 * worstFirst.indexOf(phase) + (failover === "Automatic" ? 2 : 0) + (message === undefined ? 1 : 0);

/** The status has the worst condition, and lists the volumes that have another. */
export function statusOf(
  sets: readonly ReplicationGroup[],
  conditionOf: (set: ReplicationGroup) => ReplicationCondition,
): VolumeReplicationStatus {
  const all = sets.flatMap((set) => {
    const condition = conditionOf(set);
    return set.members.map(({ volume }) => ({ name: volume.metadata.name, condition }));
  });
  const worst = all.map(({ condition }) => condition).reduce((a, b) => (rankOf(b) < rankOf(a) ? b : a));
  const volumes = all.flatMap(({ name, condition }) => (equalJson(condition, worst) ? [] : { name, ...condition }));
  return { ...worst, volumes: volumes.length > 0 ? volumes : undefined };
}

/** A message can differ in each cycle. Returns `next` with the old messages of the conditions that have not changed otherwise. */
export function withOldMessages(
  next: VolumeReplicationStatus,
  old: VolumeReplicationStatus | undefined,
): VolumeReplicationStatus {
  const keep = <T extends ReplicationCondition>(now: T, before: ReplicationCondition | undefined): T => {
    const isSame = now.phase === before?.phase && now.failover === before.failover && now.phase !== "Waiting";
    return isSame && now.message && before.message ? { ...now, message: before.message } : now;
  };
  const listed = new Map(old?.volumes?.map((each) => [each.name, each]));
  // The status's own message belongs to the volumes that are not listed.
  const hasSameVolumes =
    listed.size === (next.volumes?.length ?? 0) && next.volumes?.every(({ name }) => listed.has(name));
  return {
    ...(hasSameVolumes === false ? next : keep(next, old)),
    volumes: next.volumes?.map((each) => keep(each, listed.get(each.name))),
  };
}
