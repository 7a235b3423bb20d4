/**
 * The Deployment controller. Executes the plan from plan.ts in an order that is safe to interrupt.
 *
 * @see k8s.io/kubernetes/pkg/controller/deployment
 */
import { workloadPredecessorsOf } from "#api/application/index.ts";
import { controllerOf, isControlledBy, keyOf, cachedSelectorOf, selectorMatches } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { adoptAndRelease } from "../shared/adoption.ts";
import { claimChildren } from "../shared/claim.ts";
import {
  byControllerUid,
  byNamespace,
  childrenOf,
  controllerUidIndex,
  indexPods,
  namespaceIndex,
  orphansByNamespace,
  orphansIndex,
  watchPodTerminations,
} from "../shared/pods.ts";
import { ignoreConflictOrNotFound, writeStatus } from "../shared/writes.ts";
import { planDeployment, type DeploymentPlan } from "./plan.ts";
import { ReplicaSetWriter } from "./replicaset-writer.ts";
import { revisionAnnotation } from "./revisions.ts";
import { isRollingUpdate } from "./sizes.ts";

const { deployments: deploymentResource, replicaSets: replicaSetResource, pods: podResource } = resourceReferences;

export const deploymentController = defineController({
  name: "deployment-controller",
  for: deploymentResource,
  // Each reconcile makes several sequential writes. High concurrency lets writes from many reconciles share one fsync.
  concurrency: 50,
  permissions: [
    { apiGroups: ["apps"], resources: ["deployments"], verbs: ["get", "list", "watch", "update", "patch"] },
    { apiGroups: ["apps"], resources: ["deployments/status", "deployments/finalizers"], verbs: ["update"] },
    {
      apiGroups: ["apps"],
      resources: ["replicasets"],
      verbs: ["create", "delete", "get", "list", "patch", "update", "watch"],
    },
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list", "watch"] },
    eventPermission,
  ],
  setUp({ client, world, informers, recorder }, deployments) {
    const replicaSets = informers.informer(replicaSetResource);
    const pods = indexPods(informers.informer(podResource));
    deployments.addIndex(byNamespace, namespaceIndex);
    replicaSets.addIndex(byControllerUid, controllerUidIndex);
    replicaSets.addIndex(orphansByNamespace, orphansIndex);
    const written = createWriteTracker(replicaSets);
    const writer = new ReplicaSetWriter({ client, world, recorder, written });

    /** Adopts the orphans that the selector matches, and releases the ReplicaSets that it no longer matches. */
    async function replicaSetsOf(key: string, deployment: Deployment): Promise<readonly ReplicaSet[]> {
      const { uid, namespace } = deployment.metadata;
      const claim = claimChildren(deployment, cachedSelectorOf(deployment.spec?.selector), [
        ...childrenOf(replicaSets, { namespace, uid }),
        ...replicaSets.byIndex(orphansByNamespace, namespace),
      ]);
      const changed = await adoptAndRelease({
        client,
        claim,
        owner: deployment,
        ownerResource: deploymentResource,
        childResource: replicaSetResource,
      });
      for (const each of changed) written.wrote(key, each.metadata.resourceVersion);
      return [...claim.owned, ...changed.filter((each) => isControlledBy(each, deployment))];
    }

    /** Writes the revision annotation through the status subresource, which leaves the generation alone. */
    function writeResult(deployment: Deployment, { revision, status }: DeploymentPlan): Promise<unknown> {
      if (revision === undefined) return writeStatus(client, deploymentResource, deployment, status);
      const annotations = { ...deployment.metadata.annotations, [revisionAnnotation]: revision };
      const next = { ...deployment, metadata: { ...deployment.metadata, annotations }, status };
      return ignoreConflictOrNotFound(client.update(deploymentResource, next, { subresource: "status" }));
    }

    function keysForReplicaSet(replicaSet: ReplicaSet): string[] {
      const controller = controllerOf(replicaSet);
      const namespace = replicaSet.metadata.namespace;
      if (controller) return controller.kind === "Deployment" ? [`${namespace}/${controller.name}`] : [];
      return deployments
        .byIndex(byNamespace, namespace)
        .filter((each) => selectorMatches(cachedSelectorOf(each.spec?.selector), replicaSet.metadata.labels))
        .map(keyOf);
    }

    /**
     * With the Recreate strategy, new pods start only after the last old pod has terminated. The ReplicaSet status does
     * not report that, so pod changes also enqueue the Deployment.
     */
    function keysForPod(pod: Pod): string[] {
      const controller = controllerOf(pod);
      if (controller?.kind !== "ReplicaSet") return [];
      const namespace = pod.metadata.namespace;
      const replicaSet = replicaSets.get(`${namespace}/${controller.name}`);
      const owner = replicaSet && controllerOf(replicaSet);
      const key = `${namespace}/${owner?.name}`;
      const deployment = deployments.get(key);
      const waits = deployment && (!isRollingUpdate(deployment) || workloadPredecessorsOf(deployment).length > 0);
      return waits ? [key] : [];
    }

    return {
      watches: [watch(replicaSets, keysForReplicaSet), watchPodTerminations(pods, keysForPod)],
      memories: [written],
      async reconcile(deployment, key) {
        const plan = planDeployment({
          deployment,
          replicaSets: await replicaSetsOf(key, deployment),
          podsOf: (uid) => childrenOf(pods, { namespace: deployment.metadata.namespace, uid }),
          nowMs: world.clock.now(),
        });
        if (plan.create && !(await writer.create(key, deployment, plan.create))) return;
        for (const update of plan.update) await writer.update(key, deployment, update);
        for (const each of plan.remove) await writer.remove(each);
        await writeResult(deployment, plan);
        return { requeueAfterMs: plan.requeueAfterMs };
      },
    };
  },
});
