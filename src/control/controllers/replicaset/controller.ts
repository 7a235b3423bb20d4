/**
 * Maintains the replica count and status of ReplicaSets and of their predecessor, ReplicationControllers.
 *
 * @see k8s.io/kubernetes/pkg/controller/replicaset
 * @see k8s.io/kubernetes/pkg/controller/replication
 */
import { controllerOf, type Draft } from "#api/index.ts";
import type { ReplicaSet, ReplicaSetStatus } from "#api/types/apps.v1.ts";
import type { Pod, ReplicationController, ReplicationControllerStatus } from "#api/types/core.v1.ts";
import { resourceReferences, type ResourceReference } from "#api/client/index.ts";
import { defineController, eventPermission, watch, type ControllerDescriptor } from "../controller.ts";
import { byControllerUid, childrenOf, controllerUidIndex, indexPods, isPodTerminal } from "../shared/pods.ts";
import { createOwnedPods } from "../shared/owned-pods.ts";
import { createPodControl, podFromTemplate } from "../shared/pod-control.ts";
import { Throttle, countThrottlePodsPerMs } from "../shared/throttle.ts";
import { writeStatus } from "../shared/writes.ts";
import { CordonedNodePods } from "./cordoned-pods.ts";
import { countPods, type PodCounts } from "./counts.ts";
import { StatusUpdateThrottle } from "./status-update-throttle.ts";
import { planReplicas, planReplicaSetStatus } from "./plan.ts";
import { PodCounter } from "./pod-counter.ts";

const { pods: podResource, replicaSets, replicationControllers } = resourceReferences;

type Replicated = ReplicaSet | ReplicationController;

interface ReplicatedKind<T extends Replicated> {
  readonly resource: ResourceReference<T>;
  /** Adapts the object to a ReplicaSet, which is the type that the planner works with. */
  readonly view: (object: T) => Draft<ReplicaSet>;
  readonly statusOf: (status: ReplicaSetStatus) => T["status"];
}

export const replicaSetController = replicatedController("replicaset-controller", {
  resource: replicaSets,
  view: (replicaSet) => replicaSet,
  statusOf: (status) => status,
});

export const replicationController = replicatedController("replication-controller", {
  resource: replicationControllers,
  view: (controller) => ({
    ...controller,
    spec: { ...controller.spec, selector: { matchLabels: controller.spec?.selector ?? {} } },
  }),
  statusOf: ({ terminatingReplicas: _unknown, ...status }) => status as ReplicationControllerStatus,
});

function replicatedController<T extends Replicated>(
  name: string,
  { resource, view, statusOf }: ReplicatedKind<T>,
): ControllerDescriptor {
  const { group, plural } = resource;
  return defineController<T>({
    name,
    for: resource,
    concurrency: 20,
    permissions: [
      { apiGroups: [group], resources: [plural], verbs: ["get", "list", "watch", "update"] },
      { apiGroups: [group], resources: [`${plural}/status`, `${plural}/finalizers`], verbs: ["update"] },
      { apiGroups: [""], resources: ["pods"], verbs: ["create", "delete", "get", "list", "patch", "watch"] },
      eventPermission,
    ],
    setUp({ client, world, informers, recorder }, owners) {
      const pods = indexPods(informers.informer(podResource));
      owners.addIndex(byControllerUid, controllerUidIndex);
      const podControl = createPodControl({ client, recorder, pods });
      const selectorOf = (owner: T) => view(owner).spec?.selector;
      const ownedPods = createOwnedPods({
        client,
        resource,
        owners,
        pods,
        podControl,
        selectorOf,
        ignores: isPodTerminal,
      });
      const podCounter = new PodCounter(pods, resource.kind);
      const cordoned = new CordonedNodePods({ owners, pods, nodes: informers.informer(resourceReferences.nodes) });
      const throttle = new Throttle(world.clock, countThrottlePodsPerMs);
      const crowding = new StatusUpdateThrottle();

      /**
       * Fast path that uses incremental counts. Returns undefined if the pods must be scanned: when some need to be
       * adopted or released, deletions are pending, or `minReadySeconds` is set.
       */
      function countsOf(owner: T, replicaSet: Draft<ReplicaSet>): PodCounts | undefined {
        if (replicaSet.spec?.minReadySeconds || podControl.hasPendingDeletions(owner) || ownedPods.hasOrphans(owner)) {
          return undefined;
        }
        return podCounter.countsOf(replicaSet);
      }

      function relatedTo(owner: T): Pod[] {
        const above = controllerOf(owner);
        const siblings = above ? childrenOf(owners, { namespace: owner.metadata.namespace, uid: above.uid }) : [owner];
        return siblings.flatMap((each) => childrenOf(pods, each.metadata));
      }

      return {
        watches: [watch(pods, ownedPods.keysFor), cordoned.watch],
        memories: [podControl.written, throttle],
        async reconcile(owner, key) {
          const isChanged = owner.status?.observedGeneration !== owner.metadata.generation;
          const waitMs = isChanged ? 0 : throttle.waitMs(key);
          if (waitMs > 0) return { requeueAfterMs: waitMs };

          const replicaSet = view(owner);
          const nowMs = world.clock.now();
          const known = countsOf(owner, replicaSet);
          const isSurplus = (known?.active ?? 0) > (replicaSet.spec?.replicas ?? 1);
          const owned = known && !isSurplus ? [] : await ownedPods.of(key, owner);
          const counts = known && !isSurplus ? known : countPods(replicaSet, owned, nowMs);
          const input = {
            replicaSet,
            counts,
            owned,
            related: () => relatedTo(owner),
            nowMs,
            leaving: cordoned.countOf(owner),
          };
          const plan = planReplicas(input);
          const isCounting = plan.create === 0 && plan.remove.length === 0;
          if (isCounting) throttle.ran(key, counts.active, crowding.delayMsAfter(key, world.clock.monotonicMs()));
          const wanted = Array.from({ length: plan.create }, () =>
            podFromTemplate(owner, resource, owner.spec?.template),
          );
          const failure =
            (await podControl.create(key, owner, wanted)) ?? (await podControl.delete(owner, plan.remove));
          // Skip the status write. The pods' watch events trigger another reconcile, which writes it.
          if (!isCounting && plan.isLast && !failure) return undefined;
          await writeStatus(client, resource, owner, statusOf(planReplicaSetStatus(input, failure)));
          if (failure) throw failure.error;
          return { requeueAfterMs: counts.nextAvailableInMs };
        },
      };
    },
  });
}
