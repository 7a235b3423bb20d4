/** Checks whether a pod may use its ResourceClaims, and on which nodes. Pure. */
import {
  needsClaimFromTemplate,
  isControlledBy,
  isReservedFor,
  nodePredicateFromSelector,
  resourceClaimKeys,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { AllocationResult, DeviceRequest, ResourceClaim } from "#api/types/resource.v1.ts";
import { allocateDevices, type DeviceInput } from "./allocator.ts";
import type { DeviceChanges } from "./pools.ts";

/** Upstream's limit on pods per claim. */
const consumersMax = 256;

export interface DeviceLister extends DeviceInput {
  /** Finds a claim by `namespace/name`, with its pending allocation. */
  readonly resourceClaim: (key: string) => ResourceClaim | undefined;
  /** Returns the changes to devices, their users and device classes. */
  readonly changesSince: (mark: number) => DeviceChanges;
}

/** Returns whether the ResourceClaim controller has created all claims from templates. */
export function areResourceClaimsCreated(pod: Pod): boolean {
  return !pod.spec?.resourceClaims?.some((each) => needsClaimFromTemplate(pod, each));
}

export function resourceClaimsOf(pod: Pod, devices: DeviceLister): readonly ResourceClaim[] {
  return resourceClaimKeys(pod).flatMap((key) => devices.resourceClaim(key) ?? []);
}

/** Returns the reason that the pod's claims rule out every node, if any. */
export function resourceClaimBlockReason(pod: Pod, devices: DeviceLister): string | undefined {
  const { namespace, name: podName } = pod.metadata;
  if (!areResourceClaimsCreated(pod)) return `pod "${namespace}/${podName}": ResourceClaim not created yet`;
  for (const key of resourceClaimKeys(pod)) {
    const claim = devices.resourceClaim(key);
    const name = JSON.stringify(key.slice(key.indexOf("/") + 1));
    if (!claim) return `resourceclaim.resource.k8s.io ${name} not found`;
    if (claim.metadata.deletionTimestamp) return `resourceclaim ${name} is being deleted`;
    const isGenerated = !pod.spec?.resourceClaims?.some((each) => key === `${namespace}/${each.resourceClaimName}`);
    if (isGenerated && !isControlledBy(claim, pod)) {
      return `ResourceClaim ${key} was not created for pod ${namespace}/${podName} (pod is not owner)`;
    }
    if (claim.status?.allocation) {
      const users = claim.status.reservedFor ?? [];
      if (users.length >= consumersMax && !isReservedFor(claim, pod)) return "resourceclaim in use";
    } else {
      const missing = missingClass(claim.spec?.devices?.requests ?? [], devices);
      if (missing !== undefined) return missing;
    }
  }
  return undefined;
}

function missingClass(requests: readonly DeviceRequest[], { deviceClass }: DeviceLister): string | undefined {
  for (const { name, exactly, firstAvailable = [] } of requests) {
    const asked = exactly
      ? [[name, exactly.deviceClassName] as const]
      : firstAvailable.map((each) => [`${name}/${each.name}`, each.deviceClassName] as const);
    for (const [request, className] of asked) {
      if (!deviceClass(className)) return `request ${request}: device class ${className} does not exist`;
    }
  }
  return undefined;
}

export const claimNotOnNodeReason = "resourceclaim not available on the node";

/**
 * Returns each claim's allocation on a node, or the reason that the node does not fit. Already allocated claims keep
 * their allocation.
 */
export type NodeAllocator = (node: Node) => readonly AllocationResult[] | string;

/** Returns a function that can be called for many nodes. */
export function createNodeAllocator(claims: readonly ResourceClaim[], devices: DeviceLister): NodeAllocator {
  const waiting = claims.filter(({ status }) => !status?.allocation);
  const selectors = claims.flatMap(({ status }) => {
    const selector = status?.allocation?.nodeSelector;
    return selector ? [nodePredicateFromSelector(selector)] : [];
  });
  return (node) => {
    const found = waiting.length > 0 ? allocateDevices(waiting, node, devices) : [];
    if (typeof found === "string") return found;
    if (!selectors.every((isReachable) => isReachable(node))) return claimNotOnNodeReason;
    const next = found[Symbol.iterator]();
    return claims.map(({ status }) => status?.allocation ?? next.next().value!);
  };
}
