/** Pod state predicates and indexes shared by several controllers. */
import { controllerOf, findCondition, isConditionTrue, type KubeObject, parseTime } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Informer } from "#api/client/index.ts";
import type { Watch } from "../controller.ts";

/** An active pod is neither finished nor being deleted. */
export function isPodActive(pod: Pod): boolean {
  return !isPodTerminal(pod) && !pod.metadata.deletionTimestamp;
}

export function isPodTerminal(pod: Pod): boolean {
  return pod.status?.phase === "Succeeded" || pod.status?.phase === "Failed";
}

/** A terminating pod is being deleted, and its containers may still be running. */
export function isPodTerminating(pod: Pod): boolean {
  return pod.metadata.deletionTimestamp !== undefined && !isPodTerminal(pod);
}

export function isPodReady(pod: Pod): boolean {
  return isConditionTrue(pod.status?.conditions, "Ready");
}

export function readySinceMs(pod: Pod): number | undefined {
  return isPodReady(pod) ? parseTime(findCondition(pod.status?.conditions, "Ready")?.lastTransitionTime) : undefined;
}

/** Returns the time until a ready pod is available: 0 if it is available now, undefined if it is not ready. */
export function availableInMs(pod: Pod, minReadySeconds: number, nowMs: number): number | undefined {
  if (!isPodReady(pod)) return undefined;
  const sinceMs = readySinceMs(pod);
  if (minReadySeconds === 0) return 0;
  return sinceMs === undefined ? undefined : Math.max(0, sinceMs + minReadySeconds * 1000 - nowMs);
}

/** Enqueues keys when a pod terminates or is deleted. */
export function watchPodTerminations(pods: Informer<Pod>, keysOf: (pod: Pod) => readonly string[]): Watch {
  return {
    synced: pods.synced,
    start: (enqueue) =>
      pods.subscribe((change) => {
        const hasEnded = change.type === "updated" && isPodTerminal(change.object) && !isPodTerminal(change.old);
        if (change.type === "deleted" || hasEnded) for (const key of keysOf(change.object)) enqueue(key);
      }),
  };
}

export const byControllerUid = "controllerUid";
export const orphansByNamespace = "orphansByNamespace";
export const byNamespace = "namespace";
export const byNodeName = "nodeName";

interface Owned {
  readonly metadata: Pod["metadata"];
}

export const controllerUidIndex = (object: Owned): readonly string[] => {
  const controller = controllerOf(object);
  return controller ? [controller.uid] : [];
};

/**
 * Returns the objects that an owner controls, from an informer with the `byControllerUid` index. Ignores other
 * namespaces, because a user there can put any UID in an owner reference.
 */
export function childrenOf<T extends KubeObject>(
  objects: Informer<T>,
  { namespace, uid }: Pick<KubeObject["metadata"], "namespace" | "uid">,
): readonly T[] {
  return objects.byIndex(byControllerUid, uid!).filter(({ metadata }) => metadata.namespace === namespace);
}

export const orphansIndex = (object: Owned): readonly string[] =>
  controllerOf(object) ? [] : [object.metadata.namespace ?? ""];

export const namespaceIndex = (object: Owned): readonly string[] => [object.metadata.namespace ?? ""];

export const nodeNameIndex = (pod: Pod): readonly string[] => (pod.spec?.nodeName ? [pod.spec.nodeName] : []);

/** Adds the pod indexes that controllers use. Idempotent. */
export function indexPods(pods: Informer<Pod>): Informer<Pod> {
  pods.addIndex(byControllerUid, controllerUidIndex);
  pods.addIndex(orphansByNamespace, orphansIndex);
  pods.addIndex(byNamespace, namespaceIndex);
  pods.addIndex(byNodeName, nodeNameIndex);
  return pods;
}

/** Name of the pod index built with `pvcKeysOf`. */
export const byPvcKey = "claim";
