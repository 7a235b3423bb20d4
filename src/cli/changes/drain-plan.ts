/** Decides which pods `drain` evicts, skips or is blocked by. The messages match kubectl's. */
import { controllerOf, isEmptyDirOnDisk, isMirrorPod, keyOf, usesVolume, volumeGroupOf } from "#api/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { volumeDisplayName } from "#cluster/membership/index.ts";

export interface DrainOverrides {
  readonly ignoreDaemonsets?: boolean;
  readonly deleteEmptydirData?: boolean;
  readonly force?: boolean;
  readonly keepVolumes?: boolean;
}

/** What ties pods to the drained node, and whether they have somewhere else to go. */
export interface DrainConstraints {
  /** Why a pod cannot run on another node, if its workload says so. */
  readonly pins: ReadonlyMap<Pod, string>;
  /** The node's local volumes that may be moved. */
  readonly volumes: readonly PersistentVolume[];
  readonly isOnlyNode: boolean;
  readonly isReady: boolean;
  /** Whether a node that is not being drained can receive volumes. */
  readonly hasTarget: boolean;
}

export interface DrainPlan {
  readonly evicted: readonly Pod[];
  /** The pods that stay, so that the node will not be drained. */
  readonly skipped: readonly Pod[];
  /** The volumes that move with the evicted pods. */
  readonly volumes: readonly PersistentVolume[];
  readonly warnings: readonly string[];
  /** If this is not empty, no pod is evicted. */
  readonly refusals: readonly string[];
}

const hasEnded = ({ status }: Pod) => status?.phase === "Succeeded" || status?.phase === "Failed";
const isOfDaemonSet = (pod: Pod) => !hasEnded(pod) && controllerOf(pod)?.kind === "DaemonSet";

export function planDrain(
  pods: readonly Pod[],
  permissions: DrainOverrides,
  { pins, volumes: local, isOnlyNode, isReady, hasTarget }: DrainConstraints,
): DrainPlan {
  const evicted = pods.filter((pod) => !isOfDaemonSet(pod) && !isMirrorPod(pod));
  const running = evicted.filter((pod) => !hasEnded(pod));
  const blockers = [
    {
      pods: pods.filter(isOfDaemonSet),
      isAllowed: permissions.ignoreDaemonsets,
      warning: "ignoring DaemonSet-managed Pods",
      refusal: "cannot delete DaemonSet-managed Pods (use --ignore-daemonsets to ignore)",
    },
    {
      // Unlike kubectl, this ignores volumes in memory, which any reboot would erase too.
      pods: running.filter(({ spec }) => spec?.volumes?.some(({ emptyDir }) => isEmptyDirOnDisk(emptyDir))),
      isAllowed: permissions.deleteEmptydirData,
      warning: "deleting Pods with local storage",
      refusal: "cannot delete Pods with local storage (use --delete-emptydir-data to override)",
    },
    {
      pods: running.filter((pod) => !controllerOf(pod)),
      isAllowed: permissions.force,
      warning: "deleting Pods that declare no controller",
      refusal: "cannot delete Pods that declare no controller (use --force to override)",
    },
  ].filter((each) => each.pods.length > 0);
  const names = (of: readonly Pod[]) => of.map(keyOf).join(", ");
  const pinned = [
    ...new Set(running.filter((pod) => pins.has(pod)).map((pod) => `in ${pod.metadata.namespace}, ${pins.get(pod)}`)),
  ];
  const warnings = blockers.filter((each) => each.isAllowed).map((each) => `${each.warning}: ${names(each.pods)}`);
  const refusals = blockers.filter((each) => !each.isAllowed).map((each) => `${each.refusal}: ${names(each.pods)}`);
  if (permissions.keepVolumes || isOnlyNode) {
    warnings.push(...pinned.map((text) => `down until the node is uncordoned: ${text}`));
    return { evicted, skipped: [], volumes: [], warnings, refusals };
  }

  const volumesOf = (users: readonly Pod[]) => local.filter((volume) => users.some((pod) => usesVolume(pod, volume)));
  const pinnedPods = running.filter((pod) => pins.has(pod));
  // A move evicts all pods of its volumes.
  const companions = volumesOf(pinnedPods).flatMap((volume) => volumeGroupOf(volume, local, running).pods);
  const skipped = [...new Set([...pinnedPods, ...companions])];
  const leaving = evicted.filter((pod) => !skipped.includes(pod));
  const staying = volumesOf(skipped);
  const volumes = volumesOf(leaving).filter((volume) => !staying.includes(volume));
  const reason = isReady ? "no other node is ready and schedulable" : "the node is not ready";
  const stuck =
    isReady && hasTarget ? [] : volumes.map((volume) => `cannot move ${volumeDisplayName(volume)}: ${reason}`);
  if (permissions.force) warnings.push(...pinned.map((text) => `skipping pinned Pods: ${text}`));
  else if (pinned.length > 0) stuck.unshift(...pinned, "To skip the pinned pods and evict the others, pass --force.");
  if (stuck.length > 0)
    refusals.push(...stuck, "To evict these pods anyway and have them wait for this node, pass --keep-volumes.");
  return { evicted: leaving, skipped, volumes, warnings, refusals };
}
