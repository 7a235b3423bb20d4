import { expect, test } from "bun:test";
import type { ServiceSpec } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { adjustOfflineEndpoints } from "./endpoints.ts";
import type { LocalNodeView } from "./types.ts";

const sliceOn = (name: string): EndpointSlice => ({
  metadata: namespacedMeta({ name, namespace: "shop", labels: { "kubernetes.io/service-name": "web" } }),
  addressType: "IPv4",
  endpoints: [
    { addresses: [name], hostname: name, nodeName: name, targetRef: { kind: "Pod", namespace: "shop", name } },
  ],
});
const view = (isReady: boolean, ...reachable: string[]): LocalNodeView => ({
  pods: [{ name: "shop/here", status: "Running", isReady, addresses: ["fd00::9", "10.0.0.9"] }],
  reachable,
});

test.each<[string, LocalNodeView | undefined, ServiceSpec, string[]]>([
  ["a local pod has its present address", view(true), {}, ["10.0.0.9"]],
  ["a neighbor's endpoint is kept", view(true, "near"), {}, ["10.0.0.9", "near"]],
  ["a request fails at once while the local pod starts", view(false), {}, []],
  ["a Service may publish unready pods", view(false), { publishNotReadyAddresses: true }, ["10.0.0.9"]],
  ["pods keep their own names", view(true), { clusterIP: "None" }, ["10.0.0.9", "near", "far"]],
  ["all endpoints are tried if none is confirmed", { pods: [], reachable: [] }, {}, ["here", "near", "far"]],
  ["local pods are preferred before the kubelet has reported", undefined, {}, ["here"]],
])("in offline mode, %s", (_, local, spec, expected) => {
  const services = [{ metadata: namespacedMeta({ namespace: "shop", name: "web" }), spec }];
  const slices = adjustOfflineEndpoints(["here", "near", "far"].map(sliceOn), { nodeName: "here", services, local });
  const ready = slices
    .flatMap(({ endpoints }) => endpoints ?? [])
    .filter(({ conditions }) => conditions?.ready !== false);
  expect(ready.flatMap(({ addresses }) => addresses)).toEqual(expected);
});
