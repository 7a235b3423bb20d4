import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { type Assignment, candidatesOf, chooseDevices, deviceRequestsOf } from "./allocation-plan.ts";

const gpus = (name: string, count: number) => ({
  name,
  resources: { limits: { cpu: "1", "example.com/gpu": String(count) } },
});

function assign(pod: Pod, healthy: readonly string[]): Record<string, string> {
  const own: Assignment[] = [];
  for (const request of deviceRequestsOf(pod))
    own.push({
      ...request,
      ids: chooseDevices(candidatesOf(request, { healthy, own, taken: new Set(["a"]) }), [], request.count),
    });
  return Object.fromEntries(own.map(({ container, ids }) => [container, ids.join("")]));
}

test("an init container passes its devices on, and a sidecar keeps them, so the pod needs no more than the scheduler has counted", () => {
  const initContainers = [gpus("first", 2), { ...gpus("sidecar", 1), restartPolicy: "Always" }, gpus("second", 1)];
  const pod = {
    metadata: {},
    spec: { initContainers, containers: [gpus("one", 1), gpus("two", 1), gpus("none", 0)] },
  } as Pod;
  expect(assign(pod, [..."abcd"])).toEqual({ first: "bc", sidecar: "b", second: "c", one: "c", two: "d" });
});

test("a resource that has become a claim is not asked of a plugin", () => {
  const requestMappings = [{ containerName: "one", resourceName: "example.com/gpu", requestName: "r" }];
  const status = { extendedResourceClaimStatus: { resourceClaimName: "c", requestMappings } };
  expect(deviceRequestsOf({ metadata: {}, spec: { containers: [gpus("one", 1)] }, status })).toEqual([]);
});

test("a plugin cannot prefer a device that is taken, nor one twice", () => {
  expect(chooseDevices({ required: ["b"], available: [..."bcde"] }, [..."aee"], 3)).toEqual([..."bec"]);
});
