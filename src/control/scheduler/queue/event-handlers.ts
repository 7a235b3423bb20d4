/** Brings the cluster state and the queue up to date with the nodes and pods of the API. */
import { groupKey } from "../gangs/pod-groups.ts";
import { semanticallyEqual } from "#api/index.ts";
import type { InformerChange } from "#api/client/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { SchedulerContext } from "../cycle/context.ts";

type Context = Pick<SchedulerContext, "cluster" | "queue" | "loop" | "engines" | "onEvents"> & {
  /** Returns whether the pod is neither in the queue nor placed, because extenders are being asked. */
  readonly isWithExtenders: (uid: string) => boolean;
};

export class EventHandlers {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  onNode(change: InformerChange<Node>): void {
    const { cluster, onEvents } = this.#context;
    if (change.type === "deleted") cluster.deleteNode(change.object.metadata.name!);
    else onEvents(cluster.putNode(change.object));
  }

  onPod(change: InformerChange<Pod>): void {
    const { cluster, queue, engines, onEvents } = this.#context;
    const pod = change.object;
    const uid = pod.metadata.uid!;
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

  /** Tries the pod again after a change that only this pod waits for. */
  retry(pod: Pod): void {
    const { cluster, queue, loop } = this.#context;
    if (!queue.has(pod.metadata.uid!)) return;
    queue.add(cluster.podInfo(pod));
    loop.wake();
  }

  #onPendingPod(pod: Pod, old: Pod | undefined): void {
    const { cluster, queue, loop, onEvents, isWithExtenders } = this.#context;
    const uid = pod.metadata.uid!;
    // The API does not show the binding of an assumed pod yet.
    if (cluster.isAssumed(uid) || isWithExtenders(uid)) return;
    const info = cluster.podInfo(pod);
    const nominated = pod.status?.nominatedNodeName;
    // An unchanged name may be older than a nomination whose write is under way.
    if (nominated !== old?.status?.nominatedNodeName) {
      if (nominated) cluster.nominate(info, nominated);
      else onEvents(cluster.unnominate(uid));
    }
    if (!old || mayFitAfterUpdate(old, pod) || !queue.has(uid)) queue.add(info);
    else queue.refresh(info);
    // Other members of the group may have waited for this one.
    if (!old && groupKey(pod) !== undefined) onEvents([{ type: "podGroup" }]);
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
