/** Detects pinned pods: pods that, like their replacements, can run on only one node. */
import type { Draft } from "#api/meta/object.ts";
import type { Node, NodeSelector, NodeSelectorRequirement, Pod } from "#api/types/core.v1.ts";

const hostnameLabel = "kubernetes.io/hostname";

/**
 * On a workload: why its pods can run on only one node, and how to change that, in the terms of the tool that created
 * it. `agent drain` and `agent status` show the text. It is not on the pods, because an edit would then replace them.
 */
export const pinnedByAnnotation = "kubun.dev/pinned-by";

/** Returns the node affinity of the volume that a claim is bound to. */
export type PvcAffinityLookup = (namespace: string, claimName: string) => NodeSelector | undefined;

/** Ephemeral volumes do not pin a pod, because its replacement gets new ones. */
export function isPinnedToNode(
  { metadata, spec }: Pod,
  node: Draft<Node>,
  affinityOfClaim: PvcAffinityLookup,
): boolean {
  const { nodeSelector = {}, affinity, volumes = [] } = spec;
  const selectors = [
    affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
    ...volumes.map(({ persistentVolumeClaim: claim }) => claim && affinityOfClaim(metadata.namespace, claim.claimName)),
  ];
  return (
    Object.entries(nodeSelector).some(([key, value]) => namesOnly({ key, operator: "In", values: [value] }, node)) ||
    selectors.some((selector) => selectsOnly(selector, node))
  );
}

/** Terms are ORed, so every term must exclude all other nodes. */
function selectsOnly(selector: NodeSelector | undefined, node: Draft<Node>): boolean {
  const terms = selector?.nodeSelectorTerms ?? [];
  return (
    terms.length > 0 &&
    terms.every(({ matchExpressions = [], matchFields = [] }) =>
      [...matchExpressions, ...matchFields].some((requirement) => namesOnly(requirement, node)),
    )
  );
}

/** Local volume drivers use their own labels, whose value is the node name. */
function namesOnly({ key, operator, values = [] }: NodeSelectorRequirement, { metadata }: Draft<Node>): boolean {
  const name = key === hostnameLabel ? (metadata.labels?.[key] ?? metadata.name) : metadata.name;
  return operator === "In" && values.length > 0 && values.every((value) => value === name);
}
