/** Gangs: pods of a PodGroup that are scheduled together or not at all (KEP-4671). Pure. */
import type { Pod } from "#api/types/core.v1.ts";
import type { PodGroup } from "#api/types/scheduling.v1beta1.ts";
import type { PluginName } from "../configuration/profile.ts";

export interface PodGroupLister {
  /** The key is `namespace/name`. */
  readonly group: (key: string) => PodGroup | undefined;
  /** Returns the pods that name the group and are not terminating. */
  readonly members: (key: string) => readonly Pod[];
  /** Returns whether the pod has a node, assumed pods included. */
  readonly isPlaced: (pod: Pod) => boolean;
}

/** A group with fewer placed pods than it needs. */
export interface Gang {
  readonly minCount: number;
  readonly placed: number;
  readonly waiting: readonly Pod[];
}

export const gangUnschedulablePlugins: ReadonlySet<PluginName> = new Set(["GangScheduling"]);

/**
 * The message for gang members that found a node but were rolled back, because too few of the other members found a
 * node.
 */
export const gangIncompleteMessage = "waiting for minCount pods from a gang to be scheduled";

/** Returns the `namespace/name` of the group that a pod belongs to. */
export function podGroupKey({ metadata, spec }: Pod): string | undefined {
  const name = spec?.schedulingGroup?.podGroupName;
  return name ? `${metadata.namespace}/${name}` : undefined;
}

/** Returns the keys of the groups that a pod counts for; terminating pods count for none. */
export function podGroupKeysOf(pod: Pod): readonly string[] {
  const key = pod.metadata.deletionTimestamp ? undefined : podGroupKey(pod);
  return key === undefined ? [] : [key];
}

/**
 * Returns the pod's gang, or a message if the pod must wait. Returns undefined if the pod can be scheduled
 * individually, because it has no gang or its gang already has enough placed pods.
 */
export function gangOf(pod: Pod, lister: PodGroupLister): Gang | string | undefined {
  const key = podGroupKey(pod);
  if (key === undefined) return undefined;
  const group = lister.group(key);
  if (!group) {
    const name = JSON.stringify(pod.spec.schedulingGroup!.podGroupName);
    return `waiting for pods's pod group ${name} to appear in scheduling queue`;
  }
  const { gang } = group.spec.schedulingPolicy;
  if (!gang) return undefined;
  const members = lister.members(key);
  if (members.length < gang.minCount) return "waiting for minCount pods from a gang to appear in scheduling queue";
  const waiting = members.filter((each) => !lister.isPlaced(each));
  const placed = members.length - waiting.length;
  return placed < gang.minCount ? { minCount: gang.minCount, placed, waiting } : undefined;
}
