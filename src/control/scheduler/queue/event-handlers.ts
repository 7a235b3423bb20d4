/** Applies node and pod informer events to the cluster state and the queue. */
import { podGroupKey } from "../gangs/pod-groups.ts";
import { semanticallyEqual } from "#api/index.ts";
import type { InformerChange } from "#api/client/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { SchedulerContext } from "../cycle/context.ts";

type Context = Pick<SchedulerContext, "cluster" | "queue" | "loop" | "engines" | "onEvents"> & {
  /** Reports whether the pod is waiting for an extender call, and so is neither queued nor placed. */
  readonly isWithExtenders: (uid: string) => boolean;
};

export class EventHandlers {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  onNode(change: InformerChange<Node>): void {
    const { cluster, onEvents } = this.#context;
    if (change.type === "deleted") cluster.deleteNode(change.object.metadata.name);
    else onEvents(cluster.putNode(change.object));
  }

  onPod(change: InformerChange<Pod>): void {
    const { cluster, queue, engines, onEvents } = this.#context;
    const pod = change.object;
    const uid = pod.metadata.uid;
    if (change.type === "deleted") {
      queue.delete(uid);
      onEvents([...cluster.unnominate(uid), ...cluster.deletePod(uid)]);
    } else if (pod.spec?.nodeName) {
      queue.delete(uid);
      onEvents(cluster.putPod(pod));
    } else if (engines.has(pod)) {
      this.#onPendingPod(pod, change.type === "updated" ? change.old : undefined);
    } else {
      queue.delete(uid);
      onEvents(cluster.unnominate(uid));
    }
  }

  /** Retries the pod after a change that affects only this pod. */
  retry(pod: Pod): void {
    const { cluster, queue, loop } = this.#context;
    if (!queue.has(pod.metadata.uid)) return;
    queue.add(cluster.podInfo(pod));
    loop.wake();
  }

  #onPendingPod(pod: Pod, old: Pod | undefined): void {
    const { cluster, queue, loop, onEvents, isWithExtenders } = this.#context;
    const uid = pod.metadata.uid;
    // An assumed pod looks pending until its binding reaches the informer.
    if (cluster.isAssumed(uid) || isWithExtenders(uid)) return;
    const info = cluster.podInfo(pod);
    const nominated = pod.status?.nominatedNodeName;
    // Act only if `nominatedNodeName` has changed. If it has not, this event may be older than a nomination that the
    // scheduler is still writing, and must not overwrite that nomination.
    if (nominated !== old?.status?.nominatedNodeName) {
      if (nominated) cluster.nominate(info, nominated);
      else onEvents(cluster.unnominate(uid));
    }
    if (!old || mayFitAfterUpdate(old, pod) || !queue.has(uid)) queue.add(info);
    else queue.refresh(info);
    // Other group members may have been waiting for this pod.
    if (!old && podGroupKey(pod) !== undefined) onEvents([{ type: "podGroup" }]);
    loop.wake();
  }
}

function mayFitAfterUpdate(old: Pod, pod: Pod): boolean {
  return (
    !semanticallyEqual(old.spec, pod.spec) ||
    !semanticallyEqual(old.metadata.labels, pod.metadata.labels, "labels") ||
    !semanticallyEqual(old.status?.resourceClaimStatuses, pod.status?.resourceClaimStatuses) ||
    !semanticallyEqual(old.status?.extendedResourceClaimStatus, pod.status?.extendedResourceClaimStatus)
  );
}
