/** Diagnoses a pod without a node from the scheduler's message in its PodScheduled condition. */
import { findCondition } from "#api/index.ts";
import type { RuleContext } from "#api/problems/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { type Cause, classify, type MessagePatterns } from "./cause.ts";

/** Reasons that apply to all nodes, or to nodes that have passed the pod's selector and tolerations. */
const obstacles: MessagePatterns = [
  [/persistentvolumeclaim "(?<claim>[^"]+)" not found/, "ClaimMissing"],
  [/unbound immediate PersistentVolumeClaims/, "PodWaitsForClaim"],
  [/didn't find available persistent volumes/, "NoMatchingVolume"],
  // The cordoned node, or the node with the pod's volume, may be the one that the pod needs.
  [/were unschedulable|PersistentVolume's node affinity/, "PodUnschedulable"],
  [/pods? (anti-)?affinity rules|topology spread constraints/, "PodAffinityUnsatisfied"],
  [/Insufficient (?<resource>[\w./-]*\w)/, "ResourcesInsufficient"],
  [/didn't have free ports/, "HostPortInUse"],
  [/available: \d+ node\(s\) didn't match Pod's node affinity\/selector\./, "NodeSelectorUnmatched"],
];

export function schedulingCause(pod: Pod, nodes: readonly Node[] | undefined, context: RuleContext): Cause | undefined {
  const { name, creationTimestamp: since } = pod.metadata;
  const scheduled = findCondition(pod.status?.conditions, "PodScheduled");
  if (scheduled?.reason === "SchedulingGated" || !context.isOverdue(since)) return undefined;

  const scheduler = pod.spec?.schedulerName ?? "default-scheduler";
  if (scheduled === undefined && scheduler !== "default-scheduler")
    return { code: "SchedulerMissing", since, parameters: { scheduler } };

  const onlyNode = nodes?.length === 1 ? nodes[0] : undefined;
  const node = onlyNode?.metadata.name ?? pinnedNodeOf(pod);
  const general: Cause = {
    code: "PodUnschedulable",
    since,
    node,
    detail: scheduled?.message,
    next: `plan pod/${name}`,
  };
  if (onlyNode?.spec?.unschedulable) return { ...general, next: `uncordon ${node}` };

  // The rest of the message explains why preemption does not help.
  const [reasons = ""] = scheduled?.message?.split("preemption:") ?? [];
  return { ...general, ...(classify(reasons, obstacles) ?? taintCause(reasons, nodes)) };
}

/** Never suggests tolerating a taint that the cluster has put on an unhealthy node. */
function taintCause(reasons: string, nodes: readonly Node[] = []): Cause | undefined {
  if (!/available: \d+ node\(s\) had untolerated taint[^,]*$/.test(reasons)) return undefined;

  const taints = nodes.flatMap(({ spec }) => spec?.taints ?? []);
  const isAutomatic = taints.some(({ key }) => /^(node\.(\w+\.)?kubernetes\.io|kubun\.dev)\//.test(key));
  return taints.length === 0 || isAutomatic ? undefined : { code: "TaintNotTolerated" };
}

export const hostnameLabel = "kubernetes.io/hostname";

/** Returns the only node that the pod's node selector or required affinity allows by name. */
export function pinnedNodeOf({ spec }: Pod): string | undefined {
  const terms = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  const requirements =
    terms.length === 1 ? [...(terms[0]!.matchExpressions ?? []), ...(terms[0]!.matchFields ?? [])] : [];
  const byName = requirements.find(
    ({ key, operator, values }) =>
      (key === hostnameLabel || key === "metadata.name") && operator === "In" && values?.length === 1,
  );
  return spec?.nodeSelector?.[hostnameLabel] ?? byName?.values![0];
}
