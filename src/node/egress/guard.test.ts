import { expect, test } from "bun:test";
import { sourceRangesAnnotation } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { cidrOf } from "#lib/base/index.ts";
import { EgressGuard } from "./guard.ts";

function refusalFor({ metadata, spec }: Partial<Service>): string | undefined {
  const service: Service = {
    metadata: { namespace: "shop", name: "web", ...metadata },
    spec: { selector: { app: "web" }, clusterIPs: ["10.43.0.5"], ports: [{ port: 80 }], ...spec },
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
  return guard.checkFor({ namespace: "tenant" })("10.43.0.5", 80);
}

test("source ranges protect a Service from other namespaces, as a field and as an annotation", () => {
  expect(refusalFor({})).toBeUndefined();
  expect(refusalFor({ spec: { loadBalancerSourceRanges: ["192.0.2.0/24"] } })).toContain("source ranges");
  const annotations = { [sourceRangesAnnotation]: "192.0.2.0/24" };
  expect(refusalFor({ metadata: { annotations } })).toContain("source ranges");
});
