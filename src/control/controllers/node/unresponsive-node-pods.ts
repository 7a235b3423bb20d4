/**
 * Handles the pods of an unresponsive node. Marks them as not ready after a delay, and replaces those known not to be
 * running: fenced pods past their timeout, pods that never started, and deleted pods that a shutdown has stopped.
 */
import {
  createWriteTracker,
  resourceReferences,
  type Client,
  type EventRecorder,
  type Informer,
  type WriteTracker,
} from "#api/client/index.ts";
import {
  type PvcAffinityLookup,
  formatTime,
  isFenceable,
  singleWriterVolumesOf,
  type VolumeLookup,
} from "#api/index.ts";
import { isShutDown, isSuspended, hasKeepPodsLabel } from "#api/kubun/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { Clock } from "#lib/base/index.ts";
import { disruptPod, evictPod } from "../shared/disruption.ts";
import { byNodeName, isPodReady, isPodTerminal } from "../shared/pods.ts";
import { undefinedIfNotFound, ignoreConflictOrNotFound } from "../shared/writes.ts";
import { fencedPodDeletionInMs, withUnreachableNoExecute, unstartedPodDeletionInMs } from "./fence.ts";
import type { HeartbeatTracker } from "./heartbeats.ts";
import { withEffectiveTolerations } from "./pinned-pods.ts";

const podResource = resourceReferences.pods;

interface Dependencies {
  readonly client: Client;
  readonly clock: Clock;
  readonly recorder: EventRecorder;
  readonly pods: Informer<Pod>;
  readonly heartbeats: HeartbeatTracker;
  readonly affinityOfClaim: PvcAffinityLookup;
  readonly storage: VolumeLookup;
}

export class UnresponsiveNodePods {
  readonly #of: Dependencies;
  /** Keyed by node name. */
  readonly written: WriteTracker;

  constructor(of: Dependencies) {
    this.#of = of;
    this.written = createWriteTracker(of.pods);
  }

  /** Marks the pods as not ready, which removes them from Service endpoints, because their state is unknown. */
  async markNotReady(node: Node): Promise<void> {
    const pods = this.#of.pods.byIndex(byNodeName, node.metadata.name);
    const ready = pods.filter((pod) => isPodReady(pod) && !isPodTerminal(pod));
    await Promise.all(ready.map((pod) => this.#markOne(pod)));
  }

  async #markOne(pod: Pod): Promise<void> {
    const { client, clock, recorder } = this.#of;
    const at = formatTime(clock.now());
    const conditions = (pod.status?.conditions ?? []).map((each) =>
      each.type === "Ready" ? { ...each, status: "False" as const, lastTransitionTime: at } : each,
    );
    const next = { ...pod, status: { ...pod.status, conditions } };
    const marked = await ignoreConflictOrNotFound(client.update(podResource, next, { subresource: "status" }));
    if (!marked) return;
    this.written.wrote(pod.spec.nodeName!, marked.metadata.resourceVersion);
    recorder.event(pod, { type: "Warning", reason: "NodeNotReady", message: "Node is not ready" });
  }

  /**
   * Replaces pods known not to be running, whether or not the node has been declared lost. Returns the time until the
   * next pod can be replaced, if any.
   */
  async replaceIdle(
    node: Node,
    of: { readonly silentForMs: number; readonly isDisrupted: boolean; readonly replacesUnstarted: boolean },
  ): Promise<number | undefined> {
    if (hasKeepPodsLabel(node)) return undefined;
    const nowMs = this.#of.clock.now();
    const present = node.spec?.taints ?? [];
    const taints = of.isDisrupted ? present : withUnreachableNoExecute(present);
    const idle = this.#of.pods.byIndex(byNodeName, node.metadata.name).flatMap((pod) => {
      // The grace period is 0 if only finalizers remain.
      if (pod.metadata.deletionGracePeriodSeconds && isShutDown(node) && isSuspended(pod))
        return [{ inMs: 0, replace: () => this.#finishDeletion(node, pod) }];
      if (isPodTerminal(pod)) return [];
      const effective = withEffectiveTolerations(pod, node, this.#of.affinityOfClaim);
      const fencedMs = fencedPodDeletionInMs({ pod: effective, taints, silentForMs: of.silentForMs, nowMs });
      if (fencedMs !== undefined) return [{ inMs: fencedMs, replace: () => this.#replaceFenced(node, pod) }];
      if (!of.replacesUnstarted) return [];
      const unstartedMs = unstartedPodDeletionInMs({ pod: effective, taints, nowMs });
      return unstartedMs === undefined ? [] : [{ inMs: unstartedMs, replace: () => this.#replaceUnstarted(node, pod) }];
    });
    await Promise.all(idle.filter(({ inMs }) => inMs === 0).map(({ replace }) => undefinedIfNotFound(replace())));
    const later = idle.map(({ inMs }) => inMs).filter((inMs) => inMs > 0);
    return later.length > 0 ? Math.min(...later) : undefined;
  }

  async #replaceUnstarted(node: Node, pod: Pod): Promise<void> {
    const { client, clock, recorder, heartbeats } = this.#of;
    const { name = "" } = node.metadata;
    if (!(await heartbeats.isStillSilent(node))) return;
    const message = `Node ${name} is unreachable and has not started the pod`;
    recorder.event(pod, { type: "Normal", reason: "TaintManagerEviction", message });
    const disruption = { reason: "DeletionByTaintManager", message, nowMs: clock.now() };
    this.written.wrote(name, await evictPod(client, pod, disruption));
  }

  /**
   * Replaces a fenced pod, which its node stops after losing contact with the servers. The node can return at any
   * moment, so the pod is first marked for deletion, which keeps any kubelet from restarting it. The pod is
   * force-deleted only if the node is still unresponsive after that, and if fencing also protects the pod's volumes.
   */
  async #replaceFenced(node: Node, pod: Pod): Promise<void> {
    const { client, clock, recorder, heartbeats } = this.#of;
    const { name = "", namespace, uid, deletionTimestamp } = pod.metadata;
    const preconditions = { uid };
    if (!deletionTimestamp) {
      if (!(await heartbeats.isStillSilent(node))) return;
      const message = `Node ${node.metadata.name} is unreachable and has stopped the pod because its fence timeout expired`;
      recorder.event(pod, { type: "Warning", reason: "Fenced", message });
      await disruptPod(client, pod, { reason: "DeletionByTaintManager", message, nowMs: clock.now() });
      await client.delete(podResource, { name, namespace }, { preconditions });
    }
    await this.#finishDeletion(node, pod);
  }

  /**
   * Removes a stopped pod that is marked for deletion, unless its node has returned and may have restarted it, or may
   * still have its disk mounted.
   */
  async #finishDeletion(node: Node, pod: Pod): Promise<void> {
    const { name = "", namespace, uid } = pod.metadata;
    if (!singleWriterVolumesOf(pod, this.#of.storage).every(isFenceable)) return;
    if (!(await this.#of.heartbeats.isStillSilent(node))) return;
    await this.#of.client.delete(podResource, { name, namespace }, { gracePeriodSeconds: 0, preconditions: { uid } });
  }
}
