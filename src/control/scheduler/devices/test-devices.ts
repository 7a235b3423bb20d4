/** Slices, classes and claims for the scheduler's tests. */
import type {
  Device,
  DeviceClass,
  DeviceClaim,
  DeviceRequest,
  ExactDeviceRequest,
  ResourceClaim,
  ResourceSlice,
  ResourceSliceSpec,
} from "#api/types/resource.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { ResourceClaimCache } from "./claim-cache.ts";
import type { DeviceLister } from "./claims.ts";
import { DevicePools } from "./pools.ts";

export const testDriver = "gpu.example.com";

/** Returns a slice that is a complete pool, unless `spec` says otherwise. */
export function testSlice(
  name: string,
  devices: readonly Device[],
  spec: Partial<ResourceSliceSpec> = {},
): ResourceSlice {
  const pool = { name, generation: 1, resourceSliceCount: 1 };
  return { metadata: { name, uid: name }, spec: { driver: testDriver, pool, devices: [...devices], ...spec } };
}

export function testClass(name: string, spec: DeviceClass["spec"] = {}): DeviceClass {
  return { metadata: liveMeta({ name }), spec };
}

/** Returns a request for one device of the class `gpu`, unless `exactly` says otherwise. */
export function testRequest(name: string, exactly: Partial<ExactDeviceRequest> = {}): DeviceRequest {
  return { name, exactly: { deviceClassName: "gpu", allocationMode: "ExactCount", count: 1, ...exactly } };
}

export function testClaim(name: string, devices: DeviceClaim = { requests: [testRequest("gpu")] }): ResourceClaim {
  return { metadata: { name, namespace: "default", uid: `claim-${name}`, resourceVersion: "1" }, spec: { devices } };
}

export interface TestDevices {
  readonly lister: DeviceLister;
  readonly cache: ResourceClaimCache;
  readonly pools: DevicePools;
}

export function testDevices(
  slices: readonly ResourceSlice[],
  classes: readonly DeviceClass[] = [testClass("gpu")],
  claims: readonly ResourceClaim[] = [],
): TestDevices {
  const pools = new DevicePools();
  const cache = new ResourceClaimCache((device) => pools.touch(device));
  for (const each of slices) pools.put(each);
  for (const each of claims) cache.put(each);
  const lister: DeviceLister = {
    resourceClaim: (key) => cache.claim(key),
    deviceClass: (name) => classes.find(({ metadata }) => metadata.name === name),
    poolsAt: (node) => pools.at(node),
    usageOf: (device) => cache.usageOf(device),
    changesSince: (mark) => pools.changesSince(mark),
  };
  return { lister, cache, pools };
}
