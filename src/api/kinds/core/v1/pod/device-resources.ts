/**
 * Extended resources backed by dynamic resource allocation (KEP-5004): `nvidia.com/gpu: 1` requests a device from a
 * DeviceClass. A ResourceClaim is created for the pod, and the pod's status maps its requests to that claim.
 */
import type { Draft } from "#api/meta/object.ts";
import { containersOf } from "#api/meta/workloads.ts";
import type { DeviceClass } from "#api/types/resource.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { compare } from "#lib/base/index.ts";
import { aggregateRequests, isHugePages, isNativeResource } from "./resources.ts";

/** The resource name of a DeviceClass without `extendedResourceName` has this prefix. */
export const deviceClassResourcePrefix = "deviceclass.resource.kubernetes.io/";

/** Marks the ResourceClaim that was created for a pod's extended resources. */
export const extendedClaimAnnotation = "resource.kubernetes.io/extended-resource-claim";

/** Returns the extended resources that the pod requests and that are not in its claim yet. */
export function deviceResources({ spec, status }: Draft<Pod>): readonly string[] {
  const containers = containersOf(spec);
  // This runs for every pod, and most request no such resource.
  if (!containers.some(({ resources }) => Object.keys(resources?.requests ?? {}).some(isDeviceResource))) return none;
  const met = status?.extendedResourceClaimStatus?.requestMappings.map(({ resourceName }) => resourceName) ?? [];
  const asked = [...aggregateRequests(spec!)].flatMap(([name, { nanos }]) => (nanos > 0n ? [name] : []));
  return asked.filter((name) => isDeviceResource(name) && !met.includes(name));
}

const none: readonly string[] = [];

export const isDeviceResource = (name: string): boolean =>
  name.startsWith(deviceClassResourcePrefix) || (!isNativeResource(name) && !isHugePages(name));

/** Returns the DeviceClass that provides an extended resource. If several do, the newest wins, as upstream. */
export function deviceClassForResource(name: string, classes: Iterable<DeviceClass>): DeviceClass | undefined {
  const own = name.startsWith(deviceClassResourcePrefix) ? name.slice(deviceClassResourcePrefix.length) : undefined;
  const named = [...classes].filter((each) => each.spec?.extendedResourceName === name || each.metadata.name === own);
  const age = ({ metadata }: DeviceClass) => metadata.creationTimestamp ?? "";
  return named.sort((a, b) =>
    age(a) === age(b) ? compare(a.metadata.name, b.metadata.name) : compare(age(b), age(a)),
  )[0];
}
