/** A pod's ResourceClaims: existing ones, and those generated from a ResourceClaimTemplate. */
import type { Draft } from "#api/meta/object.ts";
import type { Pod, PodResourceClaim } from "#api/types/core.v1.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";

/** Finalizer on claims with allocated devices. It is removed when the devices are released. */
export const deviceFinalizer = "resource.kubernetes.io/delete-protection";

export function hasResourceClaims({ spec, status }: Draft<Pod>): boolean {
  return Boolean(spec?.resourceClaims?.length) || status?.extendedResourceClaimStatus !== undefined;
}

const none: readonly string[] = [];

/** Returns the `namespace/name` of each existing claim of the pod. */
export function resourceClaimKeys(pod: Draft<Pod>): readonly string[] {
  // This runs for every pod, and most have no claims.
  if (!hasResourceClaims(pod)) return none;
  const named = (pod.spec?.resourceClaims ?? []).map((each) => resourceClaimName(pod, each));
  const names = [...named, pod.status?.extendedResourceClaimStatus?.resourceClaimName];
  return [...new Set(names)].flatMap((name) => (name ? [`${pod.metadata.namespace}/${name}`] : []));
}

/** Returns undefined if the claim has not been generated yet, or if the pod's status says that none is needed. */
export function resourceClaimName(pod: Draft<Pod>, claim: PodResourceClaim): string | undefined {
  return claim.resourceClaimName ?? statusOf(pod, claim)?.resourceClaimName;
}

/** Reports whether the claim still has to be generated from its template. */
export function needsClaimFromTemplate(pod: Draft<Pod>, claim: PodResourceClaim): boolean {
  return claim.resourceClaimTemplateName !== undefined && !statusOf(pod, claim);
}

export function isReservedFor({ status }: Draft<ResourceClaim>, { metadata }: Draft<Pod>): boolean {
  return status?.reservedFor?.some((each) => each.uid === metadata.uid) ?? false;
}

const statusOf = ({ status }: Draft<Pod>, { name }: PodResourceClaim) =>
  status?.resourceClaimStatuses?.find((each) => each.name === name);
