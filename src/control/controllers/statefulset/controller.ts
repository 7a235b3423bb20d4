/**
 * The StatefulSet controller, which maintains pods with stable names and their own PersistentVolumeClaims.
 *
 * @see k8s.io/kubernetes/pkg/controller/statefulset
 */
import { type Draft, keyOf } from "#api/index.ts";
import type { StatefulSet } from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { createOwnedPods } from "../shared/owned-pods.ts";
import { createPodControl, type PodEventText } from "../shared/pod-control.ts";
import { byNamespace, indexPods } from "../shared/pods.ts";
import { createRevisionHistory, revisionPermission } from "../shared/revision-history.ts";
import { podRevisionLabel } from "../shared/revision-plan.ts";
import { slowStartBatch } from "../shared/slow-start.ts";
import { writeStatus } from "../shared/writes.ts";
import { StatefulSetPvcWriter } from "./stateful-set-pvc-writer.ts";
import { identityLabels, isCondemnedPod, ordinalOf, usesClaim } from "./members.ts";
import { planStatefulSet, type StatefulSetPlan } from "./plan.ts";

const {
  statefulSets: statefulSetResource,
  pods: podResource,
  persistentVolumeClaims: claimResource,
} = resourceReferences;

const eventText: PodEventText = ({ verb, owner, name, error }) => {
  const what = `${verb === "create" ? "Create" : "Delete"} Pod ${name} in StatefulSet ${owner.metadata.name}`;
  return error ? `${what} failed error: ${error}` : `${what} successful`;
};

export const statefulSetController = defineController({
  name: "statefulset-controller",
  for: statefulSetResource,
  concurrency: 5,
  permissions: [
    { apiGroups: ["apps"], resources: ["statefulsets"], verbs: ["get", "list", "watch"] },
    { apiGroups: ["apps"], resources: ["statefulsets/status", "statefulsets/finalizers"], verbs: ["update"] },
    revisionPermission,
    { apiGroups: [""], resources: ["pods"], verbs: ["create", "delete", "get", "list", "patch", "watch"] },
    { apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: ["create", "get", "list", "patch", "watch"] },
    eventPermission,
  ],
  setUp({ client, world, informers, recorder }, statefulSets) {
    const pods = indexPods(informers.informer(podResource));
    const podControl = createPodControl({ client, recorder, pods, eventText });
    const ownedPods = createOwnedPods({
      client,
      resource: statefulSetResource,
      owners: statefulSets,
      pods,
      podControl,
      selectorOf: ({ spec }) => spec?.selector,
      accepts: (statefulSet, pod) => ordinalOf(statefulSet, pod) !== undefined,
    });
    const history = createRevisionHistory({ client, informers, resource: statefulSetResource });
    const claims = new StatefulSetPvcWriter({ client, recorder, informers });
    // The stored status decides which revision a recreated pod gets.
    const writtenStatuses = createWriteTracker(statefulSets);

    /** Adds what an adopted pod may be missing: its name and ordinal labels, and its PVCs. */
    async function completeMember(key: string, statefulSet: StatefulSet, pod: Pod): Promise<void> {
      const { name = "", namespace, labels } = pod.metadata;
      if (pod.metadata.deletionTimestamp || isCondemnedPod(statefulSet, pod)) return;
      const identity = identityLabels(name, ordinalOf(statefulSet, pod)!);
      if (Object.entries(identity).some(([label, value]) => labels?.[label] !== value)) {
        const patch = { metadata: { labels: identity } };
        const changed = await client.patch(podResource, { name, namespace }, patch, { type: "merge" });
        podControl.written.wrote(key, changed.metadata.resourceVersion);
      }
      if (pod.status?.phase === "Pending") await claims.create(statefulSet, pod);
    }

    async function execute(key: string, statefulSet: StatefulSet, members: readonly Pod[], plan: StatefulSetPlan) {
      if (statefulSet.metadata.deletionTimestamp) return;
      // Include terminating pods: a scale-down can be undone until the pod is gone, which must save its PVCs.
      await Promise.all(members.map((pod) => claims.updateOwners(statefulSet, pod, plan.isScaleDownBlocked)));
      await Promise.all(members.map((pod) => completeMember(key, statefulSet, pod)));
      const withClaims = new Set<Draft<Pod>>();
      const failedClaim = await slowStartBatch(plan.create, async (pod) => {
        if (await claims.create(statefulSet, pod)) withClaims.add(pod);
      });
      const create = plan.create.filter((pod) => withClaims.has(pod));
      const failure =
        (await podControl.create(key, statefulSet, create)) ??
        failedClaim ??
        (await podControl.delete(statefulSet, plan.remove));
      if (failure) throw failure.error;
    }

    const keysForClaim = (claim: PersistentVolumeClaim): string[] =>
      statefulSets
        .byIndex(byNamespace, claim.metadata.namespace)
        .filter((each) => usesClaim(each, claim))
        .map(keyOf);

    return {
      watches: [watch(pods, ownedPods.keysFor), watch(informers.informer(claimResource), keysForClaim), history.watch],
      memories: [podControl.written, history, writtenStatuses],
      async reconcile(statefulSet, key) {
        if (podControl.hasPendingDeletions(statefulSet)) return undefined;
        const members = await ownedPods.of(key, statefulSet);
        const revisions = await history.revisionsOf(key, statefulSet);
        if (!revisions) return undefined;
        const { update, all } = revisions;
        const current = all.find(({ metadata }) => metadata.name === statefulSet.status?.currentRevision) ?? update;
        const plan = planStatefulSet({ statefulSet, pods: members, current, update, nowMs: world.clock.now() });

        try {
          await execute(key, statefulSet, members, plan);
        } finally {
          const written = await writeStatus(client, statefulSetResource, statefulSet, plan.status);
          writtenStatuses.wrote(key, written?.metadata.resourceVersion);
        }
        const inUse = members.map(({ metadata }) => metadata.labels?.[podRevisionLabel] ?? "");
        await history.truncate(statefulSet, all, new Set([...inUse, current.metadata.name, update.metadata.name]));
        return { requeueAfterMs: plan.requeueAfterMs };
      },
    };
  },
});
