/**
 * A pinned pod can run only on its node. Its eviction would stop it and start it nowhere else, so it stays while the
 * node is silent or not ready (decision 0093).
 */
import { type InformerSet, resourceReferences } from "#api/client/index.ts";
import { fenceAfterMs, isDefaultToleration } from "#api/index.ts";
import type { Node, NodeSelector, NodeSelectorRequirement, Pod } from "#api/types/core.v1.ts";
import { watch, type Watch } from "../controller.ts";
import { isOutOfService } from "../pod-gc/plan.ts";

const hostnameLabel = "kubernetes.io/hostname";

/** Returns the node affinity of the volume that a claim is bound to. */
export type AffinityOfClaim = (namespace: string, claimName: string) => NodeSelector | undefined;

/**
 * Returns the pod with the tolerations that decide about its eviction: the default tolerations of a pinned pod do not
 * end. Those of its author, a fence and the taint `out-of-service` keep their effect. Pure.
 */
export function withEffectiveTolerations(pod: Pod, node: Node, affinityOfClaim: AffinityOfClaim): Pod {
  if (fenceAfterMs(pod) !== undefined || isOutOfService(node) || !isPinned(pod, node, affinityOfClaim)) return pod;
  const tolerations = pod.spec!.tolerations?.map((each) =>
    isDefaultToleration(pod, each) ? { ...each, tolerationSeconds: undefined } : each,
  );
  return { ...pod, spec: { ...pod.spec!, tolerations } };
}

/** Ephemeral volumes pin no pod, because its replacement gets new ones. */
function isPinned({ metadata, spec }: Pod, node: Node, affinityOfClaim: AffinityOfClaim): boolean {
  const { nodeSelector = {}, affinity, volumes = [] } = spec!;
  const selectors = [
    affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
    ...volumes.map(
      ({ persistentVolumeClaim: claim }) => claim && affinityOfClaim(metadata.namespace!, claim.claimName),
    ),
  ];
  return (
    Object.entries(nodeSelector).some(([key, value]) => namesOnly({ key, operator: "In", values: [value] }, node)) ||
    selectors.some((selector) => selectsOnly(selector, node))
  );
}

/** One matching term is enough for a node, so each term must exclude all other nodes. */
function selectsOnly(selector: NodeSelector | undefined, node: Node): boolean {
  const terms = selector?.nodeSelectorTerms ?? [];
  return (
    terms.length > 0 &&
    terms.every(({ matchExpressions = [], matchFields = [] }) =>
      [...matchExpressions, ...matchFields].some((requirement) => namesOnly(requirement, node)),
    )
  );
}

/** Drivers of local volumes have labels of their own, whose value is the name of the node. */
function namesOnly({ key, operator, values = [] }: NodeSelectorRequirement, { metadata }: Node): boolean {
  const name = key === hostnameLabel ? (metadata.labels?.[key] ?? metadata.name) : metadata.name;
  return operator === "In" && values.length > 0 && values.every((value) => value === name);
}

export interface ClaimAffinities {
  readonly affinityOfClaim: AffinityOfClaim;
  /** A controller with these watches starts only when claims and volumes are known. */
  readonly watches: readonly Watch[];
}

/** `nodesToWake` returns the nodes that are looked at again when a claim or a volume changes. */
export function followClaimAffinities(informers: InformerSet, nodesToWake: () => readonly string[]): ClaimAffinities {
  const claims = informers.informer(resourceReferences.persistentVolumeClaims);
  const volumes = informers.informer(resourceReferences.persistentVolumes);
  return {
    affinityOfClaim(namespace, claimName) {
      const volumeName = claims.get(`${namespace}/${claimName}`)?.spec?.volumeName;
      return volumeName ? volumes.get(volumeName)?.spec?.nodeAffinity?.required : undefined;
    },
    watches: [watch(claims, nodesToWake), watch(volumes, nodesToWake)],
  };
}
