import { expect, test } from "bun:test";
import type { Pod, Service } from "#api/types/core.v1.ts";
import { endpointPortsOf } from "./service-endpoints.ts";

test("resolving a pod's endpoint ports does not take quadratic time", () => {
  let reads = 0;
  const offered = Array.from({ length: 100 }, (_, index) => ({
    containerPort: index + 1,
    get name() {
      reads++;
      return `c${index}`;
    },
  }));
  const ports = Array.from({ length: 2_000 }, (_, index) => ({ port: index + 1, targetPort: "c99" }));
  const service = { metadata: {}, spec: { ports } } as Service;
  const pod = { metadata: {}, spec: { containers: [{ name: "c", ports: offered }] } } as Pod;
  const found = endpointPortsOf(service, pod)!;
  expect(reads).toBeLessThan(1_000);
  expect(found).toHaveLength(1_000);
  expect(found[0]!.port).toBe(100);
});
