import { expect, test } from "bun:test";
import { serverPathsAnnotation } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { reachableApiServerSlices } from "./api-endpoints.ts";

/** A node is named after its InternalIP. */
const nodeOf = (address: string): Node => ({
  metadata: liveMeta(),
  status: { addresses: [{ type: "InternalIP", address }] },
});
const slice: EndpointSlice = {
  metadata: namespacedMeta(),
  addressType: "IPv4",
  ports: [{ name: "https", port: 6443 }],
  endpoints: ["10.0.0.1", "10.0.0.2"].map((address) => ({ addresses: [address] })),
};

function endpointsFor(own: string, ...paths: readonly object[]): string {
  const text = JSON.stringify(paths.map((path) => ({ observedAddress: own, port: 6443, ...path })));
  const node = { ...nodeOf(own), metadata: liveMeta({ annotations: { [serverPathsAnnotation]: text } }) };
  return reachableApiServerSlices([slice], { own: node, nodeOf })
    .flatMap(({ endpoints, ports }) => endpoints!.map(({ addresses }) => `${addresses[0]}:${ports![0]!.port}`))
    .join(" ");
}

test("pods reach the API server at the address that their node uses", () => {
  const forwarded = { server: "10.0.0.1", address: "203.0.113.1", port: 16443 };
  expect({
    nothingMeasured: endpointsFor("10.0.0.9"),
    sameSite: endpointsFor("10.0.0.9", { server: "10.0.0.1", address: "10.0.0.1" }),
    oneForwardedPort: endpointsFor("192.168.1.1", forwarded),
    serverOfAnotherSite: endpointsFor("10.0.0.2", forwarded),
    onlyOneIsPublic: endpointsFor("192.168.1.1", {
      server: "10.0.0.1",
      address: "10.0.0.1",
      observedAddress: "203.0.113.9",
    }),
  }).toEqual({
    nothingMeasured: "10.0.0.1:6443 10.0.0.2:6443",
    sameSite: "10.0.0.1:6443 10.0.0.2:6443",
    oneForwardedPort: "203.0.113.1:16443",
    serverOfAnotherSite: "203.0.113.1:16443 10.0.0.2:6443",
    onlyOneIsPublic: "10.0.0.1:6443",
  });
});
