import type { PodTemplateSpec } from "../types/core.v1.ts";

/** With the value `true`, the pods of a ReplicaSet that no PodDisruptionBudget selects are evicted one at a time. */
export const evictOneAtATimeAnnotation = "kubun.dev/evict-one-at-a-time";

/**
 * Makes a Deployment's replicas prefer different nodes, and leave a drained node one at a time. This does not depend on
 * the replica count, so scaling replaces no pod. Replicas that share a claim are left alone, because they move together.
 */
export function withResilientReplicas(template: PodTemplateSpec, matchLabels: Record<string, string>): PodTemplateSpec {
  const { metadata, spec } = template;
  if (spec!.volumes?.some(({ persistentVolumeClaim }) => persistentVolumeClaim)) return template;
  const spread = {
    maxSkew: 1,
    topologyKey: "kubernetes.io/hostname",
    whenUnsatisfiable: "ScheduleAnyway" as const,
    labelSelector: { matchLabels },
    // Otherwise a rollout would avoid the nodes of the pods that it is about to delete.
    matchLabelKeys: ["pod-template-hash"],
  };
  return {
    metadata: { ...metadata, annotations: { [evictOneAtATimeAnnotation]: "true", ...metadata?.annotations } },
    spec: { ...spec!, topologySpreadConstraints: [spread] },
  };
}
