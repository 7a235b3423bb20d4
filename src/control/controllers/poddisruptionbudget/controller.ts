/** Maintains the status of PodDisruptionBudgets, which limits how many pods can be evicted or preempted. */
import { controllerOf, selectorFromLabelSelector } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import { createOwnWrites, resourceReferences } from "#api/client/index.ts";
import { getKey } from "#lib/base/index.ts";
import { defineController, watch } from "../controller.ts";
import { indexPods } from "../shared/pods.ts";
import { Throttle, podsPerMsCounted } from "../shared/throttle.ts";
import { createPodSelections } from "../shared/pod-selections.ts";
import { writeStatus } from "../shared/writes.ts";
import { planBudget } from "./plan.ts";

const { podDisruptionBudgets: budgetResource, pods: podResource } = resourceReferences;

export const disruptionController = defineController({
  name: "disruption-controller",
  for: budgetResource,
  concurrency: 2,
  permissions: [
    { apiGroups: ["policy"], resources: ["poddisruptionbudgets"], verbs: ["get", "list", "watch"] },
    { apiGroups: ["policy"], resources: ["poddisruptionbudgets/status"], verbs: ["update"] },
  ],
  setUp({ client, world, informers }, budgets) {
    const pods = indexPods(informers.informer(podResource));
    const selections = createPodSelections(budgets, pods, selectorOf);
    const throttle = new Throttle(world.clock, podsPerMsCounted);
    const scalable = {
      ReplicaSet: informers.informer(resourceReferences.replicaSets),
      ReplicationController: informers.informer(resourceReferences.replicationControllers),
      StatefulSet: informers.informer(resourceReferences.statefulSets),
    };
    const deployments = informers.informer(resourceReferences.deployments);
    const written = createOwnWrites(budgets);

    /**
     * Returns the total `spec.replicas` of the pods' controllers. A pod that has no controller, or an unknown
     * controller, counts as one replica.
     */
    function wantedBy(selected: readonly Pod[]): number {
      const wanted = new Map<string, number>();
      let others = 0;
      for (const pod of selected) {
        const owner = controllerOf(pod);
        const { namespace } = pod.metadata;
        const known = owner && getKey(scalable, owner.kind)?.get(`${namespace}/${owner.name}`);
        if (!known) {
          others += 1;
          continue;
        }
        // Prefer the Deployment's replica count, because during a rollout the counts of its ReplicaSets add up to more
        // than that.
        const above = controllerOf(known);
        const deployment = above?.kind === "Deployment" ? deployments.get(`${namespace}/${above.name}`) : undefined;
        const { metadata, spec } = deployment ?? known;
        wanted.set(metadata.uid!, spec?.replicas ?? 1);
      }
      return others + [...wanted.values()].reduce((sum, each) => sum + each, 0);
    }

    return {
      watches: [watch(pods, selections.keysFor)],
      // Evictions also write the status. Planning from a stale status would allow the same disruption twice.
      memories: [written, throttle],
      async reconcile(budget, key) {
        const waitMs = throttle.waitMs(key);
        if (waitMs > 0) return { requeueAfterMs: waitMs };
        const selected = selections.podsOf(key);
        throttle.ran(key, selected.length);
        const facts = { budget, pods: selected, wanted: wantedBy(selected), nowMs: world.clock.now() };
        const { status, requeueAfterMs } = planBudget(facts);
        written.wrote(key, (await writeStatus(client, budgetResource, budget, status))?.metadata.resourceVersion);
        return { requeueAfterMs };
      },
    };
  },
});

/** Without a selector, the budget selects no pod. An empty selector selects all (policy/v1). */
const selectorOf = ({ spec }: PodDisruptionBudget) => spec?.selector && selectorFromLabelSelector(spec.selector);
