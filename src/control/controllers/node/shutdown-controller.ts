/** Moves pods off nodes that shut down, regardless of disruption budgets, and deletes the pods that a shutdown has ended. */
import { createWriteTracker, type InformerSet, resourceReferences } from "#api/client/index.ts";
import { controllerOf, formatTime, isMirrorPod, isNodeReady, type KubeObject } from "#api/index.ts";
import { isShutDown, shutdownReason, terminatedReason } from "#api/kubun/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { defineController, eventPermission, watch, watchChanges } from "../controller.ts";
import { byNodeName, indexPods, isPodTerminal } from "../shared/pods.ts";
import { undefinedIfNotFound, ignoreConflictOrNotFound } from "../shared/writes.ts";
import { watchPvcNodeAffinities } from "./pinned-pods.ts";
import {
  isPodBeingEvicted,
  isPodReschedulable,
  mustStopBeforeReplacement,
  type ShutdownInput,
  type WorkloadSpec,
} from "./shutdown-plan.ts";
import { readinessTaint } from "./taints.ts";

const { nodes: nodeResource, pods: podResource } = resourceReferences;

/** Interval for checking again whether the remaining pods fit on another node. */
const recheckMs = 30_000;

export const nodeShutdownController = defineController({
  name: "node-shutdown-controller",
  identity: "node-controller",
  for: nodeResource,
  filter: isShutDown,
  concurrency: 1,
  permissions: [
    { apiGroups: [""], resources: ["pods"], verbs: ["delete", "get", "list", "watch"] },
    { apiGroups: [""], resources: ["pods/status"], verbs: ["patch", "update"] },
    eventPermission,
  ],
  setUp({ client, world, informers, recorder, options: { placeReplacements } }, nodes) {
    const pods = indexPods(informers.informer(podResource));
    const written = createWriteTracker(pods);
    const claims = watchPvcNodeAffinities(informers, () => []);
    const workloads = followWorkloads(informers);
    const input: ShutdownInput = { ...claims, workloadOf: workloads.specOf };
    const isDown = (name: string): boolean => nodes.get(name) !== undefined && isShutDown(nodes.get(name)!);

    /** The kubelet fails a pod that has the condition but is not deleted. Its controller then replaces it. */
    async function move(pod: Pod, nodeName: string): Promise<void> {
      const { name = "", namespace, uid } = pod.metadata;
      const cause = { reason: shutdownReason, message: `Node ${nodeName} is shutting down` };
      const lastTransitionTime = formatTime(world.clock.now());
      const conditions = [{ type: "DisruptionTarget", status: "True", ...cause, lastTransitionTime }];
      // A patch does not conflict with the statuses that the kubelet is writing.
      const patch = { metadata: { uid }, status: { conditions } };
      const marked = await client.patch(podResource, { name, namespace }, patch, {
        type: "strategic",
        subresource: "status",
      });
      written.wrote(nodeName, marked.metadata.resourceVersion);
      recorder.event(pod, { type: "Normal", ...cause });
      if (!mustStopBeforeReplacement(marked, input))
        await client.delete(podResource, { name, namespace }, { preconditions: { uid } });
    }

    return {
      watches: [
        ...claims.watches,
        ...workloads.watches,
        // The scheduler may bind a pod before it sees the shutdown.
        watchChanges(pods, (change, enqueue) => {
          const name = change.object.spec?.nodeName;
          if (name && change.type === "updated" && !change.old.spec?.nodeName && isDown(name)) enqueue(name);
        }),
      ],
      memories: [written],
      async reconcile(node, name) {
        // Without the taint, the scheduler could put the replacements on this node.
        const isTainted = node.spec?.taints?.some(({ key }) => key === readinessTaint(node));
        if (!isShutDown(node) || !isTainted || !placeReplacements) return undefined;
        const bound = pods.byIndex(byNodeName, name).filter((pod) => !isPodTerminal(pod));
        const movable = bound.filter((pod) => !isPodBeingEvicted(pod) && isPodReschedulable(pod, node, input));
        if (movable.length === 0) return undefined;
        const ready = new Set<string | undefined>(
          [...nodes.list()].filter(isNodeReady).map(({ metadata }) => metadata.name),
        );
        if (ready.size === 0) return { requeueAfterMs: recheckMs };
        movable.sort((a, b) => (b.spec?.priority ?? 0) - (a.spec?.priority ?? 0));
        // Reserve room for the pods that are already leaving, because their replacements may not exist yet.
        const placements = await placeReplacements([...bound.filter(isPodBeingEvicted), ...movable]);
        const moving = isDown(name) ? movable.filter((pod) => ready.has(placements.get(pod))) : [];
        await Promise.all(moving.map((pod) => undefinedIfNotFound(move(pod, name))));
        return { requeueAfterMs: recheckMs };
      },
    };
  },
});

function followWorkloads(informers: InformerSet) {
  const { deployments, replicaSets, statefulSets, jobs } = resourceReferences;
  type Workload = KubeObject & { readonly spec?: WorkloadSpec | undefined };
  const byKind = new Map(
    [deployments, replicaSets, statefulSets, jobs].map((each) => [each.kind, informers.informer<Workload>(each)]),
  );
  const ownerOf = (object: KubeObject): Workload | undefined => {
    const owner = controllerOf(object);
    return owner && byKind.get(owner.kind)?.get(`${object.metadata.namespace}/${owner.name}`);
  };
  return {
    watches: Array.from(byKind.values(), (informer) => watch(informer, () => [])),
    specOf(pod: Pod): WorkloadSpec | undefined {
      const owner = ownerOf(pod);
      return owner && (ownerOf(owner) ?? owner).spec;
    },
  };
}

/** A pod without a controller stays, so that its user can see what happened to it. */
const isLeftOver = (pod: Pod): boolean =>
  isPodTerminal(pod) &&
  pod.status?.reason === terminatedReason &&
  pod.metadata.deletionGracePeriodSeconds !== 0 &&
  controllerOf(pod) !== undefined &&
  !isMirrorPod(pod);

export const shutdownCleanupController = defineController({
  name: "node-shutdown-cleanup-controller",
  identity: "node-controller",
  for: podResource,
  filter: isLeftOver,
  concurrency: 4,
  permissions: [{ apiGroups: [""], resources: ["pods"], verbs: ["delete", "get", "list", "watch"] }],
  setUp: ({ client }) => ({
    async reconcile(pod) {
      const { name = "", namespace, uid } = pod.metadata;
      if (isLeftOver(pod))
        await ignoreConflictOrNotFound(
          client.delete(podResource, { name, namespace }, { gracePeriodSeconds: 0, preconditions: { uid } }),
        );
      return undefined;
    },
  }),
});
