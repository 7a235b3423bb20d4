import { expect, test } from "bun:test";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { planExtendedClaim } from "./extended-plan.ts";

const gpu = "example.com/gpu";
const nic = "example.com/nic";
const asks = (name: string, requests: Record<string, string>, rest: Partial<Container> = {}): Container => ({
  name,
  image: "i",
  resources: { requests },
  ...rest,
});
const sidecar = { restartPolicy: "Always" as const };

/** Requests as `name: class × count`, and their containers. */
function planned(initContainers: readonly Container[], containers: readonly Container[]) {
  const pod: Pod = {
    metadata: { name: "p", namespace: "default", uid: "u" },
    spec: { initContainers: [...initContainers], containers: [...containers] },
  };
  const names = new Set(
    [...initContainers, ...containers].flatMap(({ resources }) => Object.keys(resources!.requests!)),
  );
  const classes = [gpu, nic].filter((each) => names.has(each)).map((each) => [each, each.split("/")[1]!] as const);
  const { claim, mappings } = planExtendedClaim(pod, new Map(classes));
  return {
    requests: claim.spec!.devices!.requests!.map(({ name, exactly }) => {
      return `${name}: ${exactly!.deviceClassName} × ${exactly!.count}`;
    }),
    uses: mappings.map(({ containerName, requestName }) => `${containerName}: ${requestName}`),
  };
}

test("creates one device request per container and extended resource, named by index", () => {
  expect(planned([], [asks("a", { cpu: "1", [nic]: "2", [gpu]: "1" }), asks("b", { [gpu]: "3" })])).toEqual({
    requests: ["container-0-request-1: gpu × 1", "container-0-request-2: nic × 2", "container-1-request-0: gpu × 3"],
    uses: ["a: container-0-request-1", "b: container-1-request-0", "a: container-0-request-2"],
  });
});

test("init containers reuse the devices of later containers, and share additional devices", () => {
  const init = [asks("first", { [gpu]: "3" }), asks("second", { [gpu]: "4" })];
  expect(planned(init, [asks("a", { [gpu]: "2" })])).toEqual({
    requests: ["container-1-request-0: gpu × 2", "container-2-request-0: gpu × 2"],
    uses: [
      "a: container-2-request-0",
      "first: container-2-request-0",
      "first: container-1-request-0",
      "second: container-2-request-0",
      "second: container-1-request-0",
    ],
  });
});

test("a sidecar's devices are not reused by other containers", () => {
  const init = [asks("first", { [gpu]: "1" }), asks("side", { [gpu]: "1" }, sidecar), asks("last", { [gpu]: "2" })];
  expect(planned(init, [asks("a", { [nic]: "1" })])).toEqual({
    requests: ["container-1-request-0: gpu × 1", "container-2-request-0: gpu × 2", "container-3-request-0: nic × 1"],
    uses: [
      "side: container-1-request-0",
      "first: container-1-request-0",
      "last: container-2-request-0",
      "a: container-3-request-0",
    ],
  });
});
