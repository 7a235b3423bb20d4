import { expect, test } from "bun:test";
import { podNetworkAnnotation } from "#api/kubun/index.ts";
import { cidrsOf } from "#lib/base/index.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { meshMemberOf } from "./members.ts";
import { explainExposedPaths } from "./path-reports.ts";

const record = { mode: "auto", segment: "", mtu: 1500, probeKey: `${"A".repeat(43)}=`, routes: {}, tunnels: {} };

const member = (name: string, address: string) =>
  meshMemberOf(
    {
      metadata: liveMeta({ name, annotations: { [podNetworkAnnotation]: JSON.stringify(record) } }),
      spec: { podCIDR: "10.42.1.0/24" },
      status: { addresses: [{ type: "InternalIP", address }] },
    },
    cidrsOf("10.42.0.0/16"),
  )!;

test.each([
  ["vxlan", "203.0.113.1", ["The traffic to node server is not encrypted."]],
  ["wireguard", "203.0.113.1", []],
  ["vxlan", "10.0.0.9", []],
] as const)("paths that are relayed with %s through %s", (encapsulation, address, details) => {
  const hop = { encapsulation, mtu: 1400, state: "open" } as const;
  const relay = member("server", address);
  const paths = [member("b", "10.0.0.2"), member("c", "10.0.0.3")].map(
    (peer) => ({ peer, relay, hops: [hop, hop], routes: [] }) as const,
  );
  expect(explainExposedPaths(member("a", "10.0.0.1"), paths).map(({ detail }) => detail)).toEqual([...details]);
});
