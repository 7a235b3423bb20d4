/** Builds a DaemonSet's pod for a node, and decides whether it may run there. Pure. */
import { type Draft, isTolerated, type Manifest, nodePredicateFromPod } from "#api/index.ts";
import type { ControllerRevision, DaemonSet } from "#api/types/apps.v1.ts";
import type { Node, NodeSelector, Pod, PodSpec, Taint, Toleration } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { hashOfRevision, podRevisionLabel, revisionTemplateOf } from "../shared/revision-plan.ts";
import { podFromTemplate } from "../shared/pod-control.ts";

const generationAnnotation = "deprecated.daemonset.template.generation";
const generationLabel = "pod-template-generation";

/** As upstream, daemon pods tolerate unhealthy and cordoned nodes. */
const everyTaint: readonly Toleration[] = [
  { key: "node.kubernetes.io/not-ready", operator: "Exists", effect: "NoExecute" },
  { key: "node.kubernetes.io/unreachable", operator: "Exists", effect: "NoExecute" },
  { key: "node.kubernetes.io/disk-pressure", operator: "Exists", effect: "NoSchedule" },
  { key: "node.kubernetes.io/memory-pressure", operator: "Exists", effect: "NoSchedule" },
  { key: "node.kubernetes.io/pid-pressure", operator: "Exists", effect: "NoSchedule" },
  { key: "node.kubernetes.io/unschedulable", operator: "Exists", effect: "NoSchedule" },
];
const hostNetworkTaint: Toleration = {
  key: "node.kubernetes.io/network-unavailable",
  operator: "Exists",
  effect: "NoSchedule",
};

/** Returns a pod that the scheduler can bind to this node only. */
export function newDaemonPod(
  daemonSet: DaemonSet,
  revision: Manifest<ControllerRevision>,
  nodeName: string,
): Draft<Pod> {
  const pod = podFromTemplate(daemonSet, resourceReferences.daemonSets, revisionTemplateOf(revision));
  const { affinity } = pod.spec!;
  const here: NodeSelector = {
    nodeSelectorTerms: [{ matchFields: [{ key: "metadata.name", operator: "In", values: [nodeName] }] }],
  };
  const nodeAffinity = { ...affinity?.nodeAffinity, requiredDuringSchedulingIgnoredDuringExecution: here };
  const generation = daemonSet.metadata.annotations?.[generationAnnotation];
  return {
    ...pod,
    metadata: {
      ...pod.metadata,
      labels: {
        ...pod.metadata.labels,
        [podRevisionLabel]: hashOfRevision(revision),
        ...(generation ? { [generationLabel]: generation } : {}),
      },
    },
    spec: { ...pod.spec!, affinity: { ...affinity, nodeAffinity }, tolerations: tolerationsOf(pod.spec!) },
  };
}

function tolerationsOf(spec: PodSpec): Toleration[] {
  const added = [...everyTaint, ...(spec.hostNetwork ? [hostNetworkTaint] : [])];
  const isAdded = (own: Toleration) =>
    own.operator === "Exists" && added.some((each) => each.key === own.key && each.effect === own.effect);
  return [...(spec.tolerations ?? []).filter((each) => !isAdded(each)), ...added];
}

/** Returns the pod's node, even if the pod is not bound yet. */
export function targetNodeOf({ spec }: Draft<Pod>): string | undefined {
  if (spec?.nodeName) return spec.nodeName;
  const terms = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  return terms[0]?.matchFields?.find((each) => each.key === "metadata.name")?.values?.[0];
}

export interface DaemonPodPlacement {
  /** The node should run a daemon pod. */
  readonly shouldRun: boolean;
  /** An existing pod may keep running. */
  readonly mayStay: boolean;
}

export function daemonPodPlacementOn(node: Node, daemonSet: DaemonSet): DaemonPodPlacement {
  const spec = daemonSet.spec?.template.spec;
  const pod = { metadata: {}, spec } as Draft<Pod>;
  const isWanted = nodePredicateFromPod(pod)?.(node) ?? true;
  if (!spec || !isWanted || (spec.nodeName && spec.nodeName !== node.metadata.name)) {
    return { shouldRun: false, mayStay: false };
  }
  const tolerations = tolerationsOf(spec);
  const keepsAway = (effect: Taint["effect"]) =>
    (node.spec?.taints ?? []).some((taint) => taint.effect === effect && !isTolerated(tolerations, taint));
  const mayStay = !keepsAway("NoExecute");
  return { shouldRun: mayStay && !keepsAway("NoSchedule"), mayStay };
}
