import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { type DeviceAssignment, deviceCandidatesOf, chooseDevices, deviceRequestsOf } from "./allocation-plan.ts";

const gpus = (name: string, count: number) => ({
  name,
  resources: { limits: { cpu: "1", "example.com/gpu": String(count) } },
});

function assign(pod: Pod, healthy: readonly string[]): Record<string, string> {
  const own: DeviceAssignment[] = [];
  for (const request of deviceRequestsOf(pod))
    own.push({
      ...request,
      ids: chooseDevices(deviceCandidatesOf(request, { healthy, own, taken: new Set(["a"]) }), [], request.count),
    });
  return Object.fromEntries(own.map(({ container, ids }) => [container, ids.join("")]));
}

test("an init container's devices are reused and a sidecar's are not, so the pod needs no more than the scheduler counted", () => {
  const initContainers = [gpus("first", 2), { ...gpus("sidecar", 1), restartPolicy: "Always" }, gpus("second", 1)];
  const pod = {
    metadata: liveMeta(),
    spec: { initContainers, containers: [gpus("one", 1), gpus("two", 1), gpus("none", 0)] },
  } as Pod;
  expect(assign(pod, [..."abcd"])).toEqual({ first: "bc", sidecar: "b", second: "c", one: "c", two: "d" });
});

test("a resource backed by a ResourceClaim is not requested from a device plugin", () => {
  const requestMappings = [{ containerName: "one", resourceName: "example.com/gpu", requestName: "r" }];
  const status = { extendedResourceClaimStatus: { resourceClaimName: "c", requestMappings } };
  expect(deviceRequestsOf({ metadata: namespacedMeta(), spec: { containers: [gpus("one", 1)] }, status })).toEqual([]);
});

test("a device plugin's preferred allocation cannot include in-use or duplicate devices", () => {
  expect(chooseDevices({ required: ["b"], available: [..."bcde"] }, [..."aee"], 3)).toEqual([..."bec"]);
});
