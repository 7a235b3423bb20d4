/** The StatefulSet controller, which maintains pods with stable names and their own PersistentVolumeClaims. */
import type { StatefulSet } from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { createOwnedPods } from "../shared/owned-pods.ts";
import { createPodControl, type PodEventText } from "../shared/pod-control.ts";
import { indexPods } from "../shared/pods.ts";
import { createRevisionHistory, revisionPermission } from "../shared/revision-history.ts";
import { podRevisionLabel } from "../shared/revision-plan.ts";
import { writeStatus } from "../shared/writes.ts";
import { ClaimWriter } from "./claim-writer.ts";
import { identityLabels, ordinalOf } from "./members.ts";
import { planStatefulSet } from "./plan.ts";

const {
  statefulSets: statefulSetResource,
  pods: podResource,
  persistentVolumeClaims: claimResource,
} = resourceReferences;

/** Polling interval while a PVC that was deleted with an earlier pod blocks the creation of its replacement. */
const claimWaitMs = 500;

const eventText: PodEventText = ({ verb, owner, name, error }) => {
  const what = `${verb} Pod ${name} in StatefulSet ${owner.metadata.name}`;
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
    const claims = new ClaimWriter({ client, recorder, informers });

    /** Adds what an adopted pod may be missing: its name and ordinal labels, and its PVCs. */
    async function completeMember(key: string, statefulSet: StatefulSet, pod: Pod): Promise<void> {
      const { name = "", namespace, labels } = pod.metadata;
      if (statefulSet.metadata.deletionTimestamp) return;
      // A scale-down can be undone until the pod is gone, which must save its PVCs.
      await claims.updateOwners(statefulSet, pod);
      if (pod.metadata.deletionTimestamp) return;
      const identity = identityLabels(name, ordinalOf(statefulSet, pod)!);
      if (Object.entries(identity).some(([label, value]) => labels?.[label] !== value)) {
        const patch = { metadata: { labels: identity } };
        const changed = await client.patch(podResource, { name, namespace }, patch, { type: "merge" });
        podControl.written.wrote(key, changed.metadata.resourceVersion);
      }
      if (pod.status?.phase === "Pending" && !pod.spec?.nodeName) await claims.create(statefulSet, pod);
    }

    /** The scale-down may have been undone before the informer saw that a pod owns the PVC. */
    const keysForClaim = ({ metadata: { namespace, ownerReferences = [] } }: PersistentVolumeClaim): string[] =>
      ownerReferences
        .filter(({ kind }) => kind === "Pod")
        .map(({ name }) => `${namespace}/${name.replace(/-\d+$/, "")}`);

    return {
      watches: [watch(pods, ownedPods.keysFor), watch(informers.informer(claimResource), keysForClaim)],
      memories: [podControl.written, history],
      async reconcile(statefulSet, key) {
        const members = await ownedPods.of(key, statefulSet);
        const revisions = await history.revisionsOf(key, statefulSet);
        if (!revisions) return undefined;
        const { update, all } = revisions;
        const current = all.find(({ metadata }) => metadata.name === statefulSet.status?.currentRevision) ?? update;
        const plan = planStatefulSet({ statefulSet, pods: members, current, update, nowMs: world.clock.now() });

        await Promise.all(members.map((pod) => completeMember(key, statefulSet, pod)));
        const hasClaims = await Promise.all(plan.create.map((pod) => claims.create(statefulSet, pod)));
        const create = plan.create.filter((_, index) => hasClaims[index]);
        const failure =
          (await podControl.create(key, statefulSet, create)) ?? (await podControl.delete(statefulSet, plan.remove));
        await writeStatus(client, statefulSetResource, statefulSet, plan.status);
        if (failure) throw failure.error;
        const inUse = members.map(({ metadata }) => metadata.labels?.[podRevisionLabel] ?? "");
        await history.truncate(statefulSet, all, new Set([...inUse, current.metadata.name!, update.metadata.name!]));
        return { requeueAfterMs: create.length < plan.create.length ? claimWaitMs : plan.requeueAfterMs };
      },
    };
  },
});
