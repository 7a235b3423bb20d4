/**
 * Clears the `DisruptionTarget` condition of a pod whose eviction never happened. A Job's failure policy would otherwise
 * blame the pod's own failure on that disruption.
 *
 * @see k8s.io/kubernetes/pkg/controller/disruption
 */
import { resourceReferences } from "#api/client/index.ts";
import { findCondition, formatTime, parseTime } from "#api/index.ts";
import { shutdownReason } from "#api/kubun/index.ts";
import type { Pod, PodCondition } from "#api/types/core.v1.ts";
import { defineController } from "../controller.ts";
import { isPodActive } from "../shared/pods.ts";
import { writeStatus } from "../shared/writes.ts";

const { pods } = resourceReferences;
const staleMs = 2 * 60_000;
/** The kubelet ends these pods without deleting them, and takes as long as their grace period. */
const kubeletReasons: readonly (string | undefined)[] = ["TerminationByKubelet", shutdownReason];

export const staleDisruptionController = defineController({
  name: "stale-disruption-controller",
  identity: "disruption-controller",
  for: pods,
  filter: (pod) => pendingDisruptionOf(pod) !== undefined,
  concurrency: 1,
  permissions: [{ apiGroups: [""], resources: ["pods/status"], verbs: ["update"] }],
  setUp: ({ client, world }) => ({
    async reconcile(pod) {
      const pending = pendingDisruptionOf(pod);
      if (!pending) return undefined;
      const nowMs = world.clock.now();
      const leftMs = (parseTime(pending.lastTransitionTime) ?? 0) + staleMs - nowMs;
      if (leftMs > 0) return { requeueAfterMs: leftMs };
      const cleared = { type: pending.type, status: "False", lastTransitionTime: formatTime(nowMs) } as const;
      const conditions = pod.status!.conditions!.map((each) => (each === pending ? cleared : each));
      await writeStatus(client, pods, pod, { ...pod.status, conditions });
      return undefined;
    },
  }),
});

function pendingDisruptionOf(pod: Pod): PodCondition | undefined {
  const condition = findCondition(pod.status?.conditions, "DisruptionTarget");
  const isPending = condition?.status === "True" && !kubeletReasons.includes(condition.reason) && isPodActive(pod);
  return isPending ? condition : undefined;
}
