/**
 * Runs one pod of each DaemonSet on every node that matches it.
 *
 * @see k8s.io/kubernetes/pkg/controller/daemon
 */
import { keyOf, semanticallyEqual } from "#api/index.ts";
import type { DaemonSet } from "#api/types/apps.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController, eventPermission, watch, watchChanges } from "../controller.ts";
import { createOwnedPods } from "../shared/owned-pods.ts";
import { createPodControl } from "../shared/pod-control.ts";
import { indexPods } from "../shared/pods.ts";
import { createRevisionHistory, revisionPermission } from "../shared/revision-history.ts";
import { hashOfRevision, podRevisionLabel } from "../shared/revision-plan.ts";
import { writeStatus } from "../shared/writes.ts";
import { daemonPodPlacementOn, targetNodeOf } from "./daemon-pod.ts";
import { FailedPodBackoff } from "./failed-pod-backoff.ts";
import { planDaemonSet } from "./plan.ts";

const { daemonSets: daemonSetResource, pods: podResource, nodes: nodeResource } = resourceReferences;

export const daemonSetController = defineController({
  name: "daemon-set-controller",
  for: daemonSetResource,
  concurrency: 2,
  permissions: [
    { apiGroups: ["apps"], resources: ["daemonsets"], verbs: ["get", "list", "watch"] },
    { apiGroups: ["apps"], resources: ["daemonsets/status", "daemonsets/finalizers"], verbs: ["update"] },
    revisionPermission,
    { apiGroups: [""], resources: ["nodes"], verbs: ["list", "watch"] },
    { apiGroups: [""], resources: ["pods"], verbs: ["create", "delete", "get", "list", "patch", "watch"] },
    eventPermission,
  ],
  setUp({ client, world, informers, recorder }, daemonSets) {
    const nodes = informers.informer(nodeResource);
    const pods = indexPods(informers.informer(podResource));
    const podControl = createPodControl({ client, recorder, pods });
    const selectorOf = ({ spec }: DaemonSet) => spec?.selector;
    const ownedPods = createOwnedPods({
      client,
      resource: daemonSetResource,
      owners: daemonSets,
      pods,
      podControl,
      selectorOf,
    });
    const history = createRevisionHistory({ client, informers, resource: daemonSetResource });
    const failures = new FailedPodBackoff(world.clock);

    function reportEnded(key: string, daemonSet: DaemonSet, pod: Pod): void {
      const { namespace, name } = pod.metadata;
      const nodeName = targetNodeOf(pod) ?? "";
      if (pod.status?.phase === "Succeeded") {
        const message = `Found succeeded daemon pod ${namespace}/${name} on node ${nodeName}, will try to delete it`;
        return recorder.event(daemonSet, { type: "Normal", reason: "SucceededDaemonPod", message });
      }
      failures.failed(key, nodeName);
      const message = `Found failed daemon pod ${namespace}/${name} on node ${nodeName}, will try to kill it`;
      recorder.event(daemonSet, { type: "Warning", reason: "FailedDaemonPod", message });
    }

    /** Heartbeats update nodes constantly but rarely affect DaemonSet placement, so other updates are filtered out. */
    const nodeChanges = watchChanges(nodes, (change, enqueue) => {
      const before = change.type === "updated" ? change.old : undefined;
      for (const daemonSet of daemonSets.list()) {
        if (!before || !hasSamePlacement(before, change.object, daemonSet)) enqueue(keyOf(daemonSet));
      }
    });

    return {
      watches: [watch(pods, ownedPods.keysFor), nodeChanges, history.watch],
      memories: [podControl.written, history, failures],
      async reconcile(daemonSet, key) {
        if (daemonSet.metadata.deletionTimestamp || podControl.hasPendingDeletions(daemonSet)) return undefined;
        // The change may have fixed what made the pods fail.
        if (daemonSet.status?.observedGeneration !== daemonSet.metadata.generation) failures.forget(key);
        const members = await ownedPods.of(key, daemonSet);
        const revisions = await history.revisionsOf(key, daemonSet);
        if (!revisions) return undefined;
        const { update, all } = revisions;
        const plan = planDaemonSet({
          daemonSet,
          nodes: [...nodes.list()],
          pods: members,
          update,
          nowMs: world.clock.now(),
          mayReplace: (nodeName) => failures.isOver(key, nodeName),
        });
        for (const pod of plan.ended) reportEnded(key, daemonSet, pod);
        const failedDelete = await podControl.delete(daemonSet, plan.remove);
        const failure = (await podControl.create(key, daemonSet, plan.create)) ?? failedDelete;
        await writeStatus(client, daemonSetResource, daemonSet, plan.status);
        if (failure) throw failure.error;
        const hashes = new Set(members.map(({ metadata }) => metadata.labels?.[podRevisionLabel]));
        const inUse = all.filter((each) => each === update || hashes.has(hashOfRevision(each)));
        await history.truncate(daemonSet, all, new Set(inUse.map(({ metadata }) => metadata.name)));
        const waits = [plan.requeueAfterMs, failures.nextMs(key)].filter((each) => each !== undefined);
        return waits.length > 0 ? { requeueAfterMs: Math.min(...waits) } : undefined;
      },
    };
  },
});

function hasSamePlacement(before: Node, after: Node, daemonSet: DaemonSet): boolean {
  if (before.metadata.labels === after.metadata.labels && before.spec === after.spec) return true;
  return semanticallyEqual(daemonPodPlacementOn(before, daemonSet), daemonPodPlacementOn(after, daemonSet));
}
