import { expect, test } from "bun:test";
import { sourceRangesAnnotation } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { cidrOf } from "#lib/base/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { EgressGuard } from "./guard.ts";

function refusalFor({ metadata, spec, status = {} }: Partial<Service>, address = "10.43.0.5"): string | undefined {
  const service: Service = {
    metadata: namespacedMeta({ namespace: "shop", name: "web", ...metadata }),
    spec: { selector: { app: "web" }, clusterIPs: ["10.43.0.5"], ports: [{ port: 80 }], ...spec },
    status,
  };
  const guard = new EgressGuard({
    clock: { monotonicMs: () => 0 },
    lookup: async () => [],
    clusterRanges: [cidrOf("10.43.0.0/16")],
    webPorts: [],
    localAddresses: () => [],
    nodes: () => [],
    services: () => [service],
    hasNetworkPolicies: () => false,
  });
  return guard.checkFor({ namespace: "tenant" })(address, 80);
}

test("loadBalancerSourceRanges, as a field or annotation, restricts access from other namespaces", () => {
  expect(refusalFor({})).toBeUndefined();
  expect(refusalFor({ spec: { loadBalancerSourceRanges: ["192.0.2.0/24"] } })).toContain("source ranges");
  const annotations = { [sourceRangesAnnotation]: "192.0.2.0/24" };
  expect(refusalFor({ metadata: namespacedMeta({ annotations }) })).toContain("source ranges");
});

test("loadBalancerSourceRanges also applies to an address assigned by another controller", () => {
  const status = {
    loadBalancer: { ingress: [{ ip: "203.0.113.1", ports: [{ port: 80, protocol: "TCP" as const }] }] },
  };
  const spec = { loadBalancerSourceRanges: ["192.0.2.0/24"] };
  expect(refusalFor({ spec, status }, "203.0.113.1")).toContain("source ranges");
});
