/**
 * Maintains the status of PodDisruptionBudgets, which limits how many pods can be evicted or preempted.
 *
 * @see k8s.io/kubernetes/pkg/controller/disruption
 */
import { controllerOf, selectorFromLabelSelector } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { indexPods } from "../shared/pods.ts";
import { Throttle, countThrottlePodsPerMs } from "../shared/throttle.ts";
import { createPodSelectorIndex } from "../shared/pod-selector-index.ts";
import { writeStatus } from "../shared/writes.ts";
import { createScaleReader } from "./desired-scale.ts";
import { type PdbPlan, needsControllerScale, planPdbStatus, planPdbFailSafe } from "./plan.ts";

const { podDisruptionBudgets: budgetResource, pods: podResource } = resourceReferences;

export const disruptionController = defineController({
  name: "disruption-controller",
  for: budgetResource,
  concurrency: 2,
  permissions: [
    { apiGroups: ["policy"], resources: ["poddisruptionbudgets"], verbs: ["get", "list", "watch"] },
    { apiGroups: ["policy"], resources: ["poddisruptionbudgets/status"], verbs: ["update"] },
    { apiGroups: ["*"], resources: ["*/scale"], verbs: ["get"] },
    eventPermission,
  ],
  setUp(context, budgets) {
    const { client, world, informers, recorder } = context;
    const pods = indexPods(informers.informer(podResource));
    const selections = createPodSelectorIndex(budgets, pods, selectorOf);
    const throttle = new Throttle(world.clock, countThrottlePodsPerMs);
    const readScale = createScaleReader(context);
    const written = createWriteTracker(budgets);

    async function plan(budget: PodDisruptionBudget, selected: readonly Pod[]): Promise<PdbPlan> {
      const input = { budget, pods: selected, nowMs: world.clock.now() };
      if (selected.length === 0)
        recorder.event(budget, { type: "Normal", reason: "NoPods", message: "No matching pods found" });
      if (!needsControllerScale(budget)) return planPdbStatus({ ...input, wanted: 0 });
      const warn = (reason: string, message: string) => recorder.event(budget, { type: "Warning", reason, message });
      if (selected.some((pod) => !controllerOf(pod))) {
        warn("UnmanagedPods", "Some selected pods have no controller. Set minAvailable to an integer to count them.");
      }
      try {
        return planPdbStatus({ ...input, wanted: await readScale(budget.metadata.namespace, selected) });
      } catch (error) {
        warn("CalculateExpectedPodCountFailed", errorMessage(error));
        return planPdbFailSafe(input, errorMessage(error));
      }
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
        const { status, requeueAfterMs } = await plan(budget, selected);
        written.wrote(key, (await writeStatus(client, budgetResource, budget, status))?.metadata.resourceVersion);
        return { requeueAfterMs };
      },
    };
  },
});

/** Without a selector, the budget selects no pod. An empty selector selects all (policy/v1). */
const selectorOf = ({ spec }: PodDisruptionBudget) => spec?.selector && selectorFromLabelSelector(spec.selector);
