/** What a ResourceClaim uses of a ResourceQuota. */
import type { Draft } from "#api/meta/object.ts";
import { deviceClassResourcePrefix, extendedClaimAnnotation } from "../kinds/core/v1/pod/device-resources.ts";
import { controllerOf } from "../meta/owners.ts";
import { parseQuantity, type Quantity } from "../meta/quantity.ts";
import type { Pod } from "../types/core.v1.ts";
import type { DeviceClass, ExactDeviceRequest, ResourceClaim } from "../types/resource.v1.ts";
import { addAmounts, type ResourceAmounts, positiveAmounts, subtractAmounts } from "./amounts.ts";
import { podUsage } from "./pod-usage.ts";

/** The objects that a claim's usage depends on. Claims and pods are those of its namespace. */
export interface DeviceLookup {
  classes(): readonly Draft<DeviceClass>[];
  claims(): readonly Draft<ResourceClaim>[];
  pod(name: string): Draft<Pod> | undefined;
}

export const deviceGroup = "resource.k8s.io";
export const deviceClassSuffix = `.deviceclass.${deviceGroup}/devices`;
/** Maximum number of devices for the allocation mode All. */
const devicesMax = 32;

/** Devices also count as the extended resources of their class, so that a claim cannot bypass a quota on those. */
export function deviceUsage(
  claim: Draft<ResourceClaim>,
  lookup: DeviceLookup | undefined,
  nowMs: number,
): ResourceAmounts {
  const counts = [...countDevices(claim)].map(([className, count]) => [className, parseQuantity(count)] as const);
  let usage: ResourceAmounts = new Map(counts.map(([className, count]) => [className + deviceClassSuffix, count]));
  if (lookup === undefined) return usage;
  for (const [className, count] of counts) usage = addAmounts(usage, extendedUsage(className, count, lookup));
  const pod = payingPod(claim, lookup);
  return pod ? positiveAmounts(subtractAmounts(usage, podUsage(pod, nowMs))) : usage;
}

/** Counts devices by class. If a request has alternatives, the one with the most devices counts. */
function countDevices({ spec }: Draft<ResourceClaim>): ReadonlyMap<string, number> {
  const totals = new Map<string, number>();
  for (const { exactly, firstAvailable = [] } of spec?.devices?.requests ?? []) {
    const options: readonly ExactDeviceRequest[] = exactly ? [exactly] : firstAvailable;
    for (const [className, alike] of Map.groupBy(options, (each) => each.deviceClassName)) {
      const counts = alike.map((each) => (each.allocationMode === "All" ? devicesMax : (each.count ?? 1)));
      totals.set(className, (totals.get(className) ?? 0) + Math.max(...counts.map(Number)));
    }
  }
  return totals;
}

function extendedUsage(className: string, count: Quantity, lookup: DeviceLookup): ResourceAmounts {
  const explicit = lookup.classes().find(({ metadata }) => metadata.name === className)?.spec?.extendedResourceName;
  return new Map(
    [deviceClassResourcePrefix + className, ...(explicit ? [explicit] : [])].map((name) => [`requests.${name}`, count]),
  );
}

/**
 * Returns the pod whose requests the claim was created for. Anyone can forge the annotation, so a pod pays for only one
 * claim.
 */
function payingPod(claim: Draft<ResourceClaim>, lookup: DeviceLookup): Draft<Pod> | undefined {
  const ownerOf = (each: Draft<ResourceClaim>) =>
    each.metadata.annotations?.[extendedClaimAnnotation] === "true" ? controllerOf(each) : undefined;
  const owner = ownerOf(claim);
  const pod = owner && lookup.pod(owner.name);
  if (pod === undefined || pod.metadata.uid !== owner!.uid) return undefined;
  const recorded = pod.status?.extendedResourceClaimStatus?.resourceClaimName;
  if (recorded !== undefined) return recorded === claim.metadata.name ? pod : undefined;
  const order = ({ metadata }: Draft<ResourceClaim>) => `${metadata.creationTimestamp} ${metadata.name}`;
  const hasOlder = lookup.claims().some((each) => ownerOf(each)?.uid === owner!.uid && order(each) < order(claim));
  return hasOlder ? undefined : pod;
}
