/**
 * Deletes pods that no kubelet will clean up: pods on deleted or out-of-service nodes, terminating pods that were never
 * scheduled, and the oldest terminated pods.
 *
 * @see k8s.io/kubernetes/pkg/controller/podgc
 */
import type { Pod } from "#api/types/core.v1.ts";
import { resourceReferences, type ReconcileResult } from "#api/client/index.ts";
import {
  watchChanges,
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerImplementation,
  type Watch,
} from "../controller.ts";
import { disruptPod } from "../shared/disruption.ts";
import { byNodeName, indexPods, isPodTerminal } from "../shared/pods.ts";
import { deleteObject, undefinedIfNotFound, ignoreConflictOrNotFound } from "../shared/writes.ts";
import { isOutOfService, planPodGc } from "./plan.ts";

const { nodes: nodeResource, pods: podResource } = resourceReferences;
const periodMs = 20_000;
const defaultQuarantineMs = 40_000;
const defaultTerminatedMax = 12_500;
/** The only queue key. Each pass checks all candidate pods. */
const allPods = "cluster";
/** Index of terminated and terminating pods. */
const byEnd = "end";

export const podGarbageCollector: ControllerDescriptor = {
  name: "pod-garbage-collector",
  concurrency: 1,
  permissions: [
    { apiGroups: [""], resources: ["pods"], verbs: ["delete", "list", "watch"] },
    { apiGroups: [""], resources: ["pods/status"], verbs: ["patch", "update"] },
    { apiGroups: [""], resources: ["nodes"], verbs: ["get", "list"] },
  ],
  setUp,
};

function setUp({ client, world, informers, options }: ControllerContext): ControllerImplementation {
  const nodes = informers.informer(nodeResource);
  const pods = indexPods(informers.informer(podResource));
  pods.addIndex(byEnd, (pod) => (isPodTerminal(pod) || pod.metadata.deletionTimestamp ? ["ended"] : []));
  /** When each nonexistent node was first found to be missing. */
  const missingSince = new Map<string, number>();
  const noteMissing = (name = "") => {
    if (name !== "" && !nodes.get(name) && !missingSince.has(name)) missingSince.set(name, world.clock.monotonicMs());
  };
  // No need to unsubscribe, because the informers stop with the controllers.
  pods.subscribe((change) => {
    const nodeName = change.object.spec?.nodeName;
    // A pod never moves between nodes, and the subscription below handles node deletions.
    const isKnown = change.type === "updated" && change.old.spec?.nodeName === nodeName;
    if (change.type !== "deleted" && !isKnown) noteMissing(nodeName);
  });
  nodes.subscribe(({ type, object }) => {
    if (type === "deleted") noteMissing(object.metadata.name);
    else missingSince.delete(object.metadata.name);
  });

  async function reconcile(): Promise<ReconcileResult> {
    const nowMs = world.clock.monotonicMs();
    const candidates = new Set(pods.byIndex(byEnd, "ended"));
    for (const name of missingSince.keys()) {
      const left = nodes.get(name) ? [] : pods.byIndex(byNodeName, name);
      if (left.length === 0) missingSince.delete(name);
      for (const pod of left) candidates.add(pod);
    }
    const plan = planPodGc({
      pods: [...candidates],
      hasNode: (name) => nodes.get(name) !== undefined,
      isOutOfService: (name) => isOutOfService(nodes.get(name)),
      missingForMs: (name) => nowMs - (missingSince.get(name) ?? nowMs),
      quarantineMs: options.orphanedPodQuarantineMs ?? defaultQuarantineMs,
      terminatedMax: options.terminatedPodThreshold ?? defaultTerminatedMax,
    });
    const missing = await missingNodes(new Set(plan.orphaned.map((pod) => pod.spec.nodeName!)));
    const orphaned = plan.orphaned.filter((pod) => missing.has(pod.spec.nodeName!));
    for (const pod of new Set([...orphaned, ...plan.abandoned, ...plan.unscheduled, ...plan.surplus])) {
      const { namespace, name } = pod.metadata;
      // A webhook that protects one pod must not keep the others. The next pass tries again.
      await remove(pod, missing.has(pod.spec?.nodeName ?? "") ? "PodGC: node no longer exists" : undefined).catch(
        (error: unknown) => world.log.warn("failed to delete a pod", { namespace, pod: name, error }),
      );
    }
    return { requeueAfterMs: periodMs };
  }

  /** Confirms with the API server, because the informer may not have seen a new node yet. */
  async function missingNodes(names: ReadonlySet<string>): Promise<ReadonlySet<string>> {
    const missing = new Set<string>();
    for (const name of names) {
      if ((await undefinedIfNotFound(client.get(nodeResource, { name }))) === undefined) missing.add(name);
    }
    return missing;
  }

  function markFailed(pod: Pod, message: string | undefined): Promise<Pod> {
    const phase = "Failed";
    if (message)
      return disruptPod(client, pod, { reason: "DeletionByPodGC", message, nowMs: world.clock.now(), phase });
    return client.update(podResource, { ...pod, status: { ...pod.status, phase } }, { subresource: "status" });
  }

  async function remove(pod: Pod, disruption?: string): Promise<void> {
    // A Job may keep its finalizer on a pod until the phase is terminal.
    if (!isPodTerminal(pod) && (await ignoreConflictOrNotFound(markFailed(pod, disruption))) === undefined) return;
    await deleteObject(client, podResource, pod, { gracePeriodSeconds: 0, preconditions: { uid: pod.metadata.uid } });
  }

  // Ignore heartbeats. Only a node's existence and out-of-service taint matter here.
  const nodeChanges = watchChanges(nodes, ({ type, object }, enqueue) => {
    if (type !== "updated" || isOutOfService(object)) enqueue(allPods);
  });
  // A user who marked a node out of service is waiting for its pods to move, so do not wait for the next pass.
  const evictions = watchChanges(pods, ({ type, object: { metadata, spec } }, enqueue) => {
    if (type !== "deleted" && metadata.deletionTimestamp && isOutOfService(nodes.get(spec?.nodeName ?? ""))) {
      enqueue(allPods);
    }
  });
  return { watches: [nodeChanges, evictions, wakeOnce(pods.synced)], reconcile };
}

/** Triggers the first pass, even in a cluster without nodes. */
function wakeOnce(synced: Promise<void>): Watch {
  return {
    synced,
    start(enqueue) {
      enqueue(allPods);
      return () => undefined;
    },
  };
}
