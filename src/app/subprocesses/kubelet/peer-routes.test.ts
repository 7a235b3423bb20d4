import { expect, test } from "bun:test";
import { podNetworkAnnotation, serverPathsAnnotation } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { cidrsOf } from "#lib/base/index.ts";
import { type MeshMember, inSameSite } from "#node/network/index.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { meshMemberOf } from "./members.ts";
import { PeerRoutes } from "./peer-routes.ts";

const clusterCidrs = cidrsOf("10.42.0.0/16");
const record = {
  mode: "auto",
  segment: "",
  mtu: 1500,
  probeKey: `${"A".repeat(43)}=`,
  routes: {},
  tunnels: {},
} as const;

const node = (name: string, address: string, annotations = {}): Node => ({
  metadata: liveMeta({ name, annotations }),
  spec: { podCIDR: "10.42.1.0/24" },
  status: { addresses: [{ type: "InternalIP", address }] },
});

test("a node needs a pod CIDR, and an address that is neither loopback nor in the pod network", () => {
  const nodes = [
    node("a", "10.0.0.1"),
    node("b", "127.0.0.2"),
    node("c", "10.42.7.2"),
    node("d", "x"),
    { ...node("e", "10.0.0.5"), spec: {} },
  ];
  expect(nodes.flatMap((each) => meshMemberOf(each, clusterCidrs)?.name ?? [])).toEqual(["a"]);
});

test("a peer's network record is read from a Node annotation", () => {
  const annotations = { [podNetworkAnnotation]: JSON.stringify(record) };
  expect(meshMemberOf(node("a", "10.0.0.1", annotations), clusterCidrs)!.record).toEqual(record);
  expect(meshMemberOf(node("a", "10.0.0.1"), clusterCidrs)!.record).toBeUndefined();
});

test("nodes are at the same site if a server observes the same source address for them", () => {
  const [home, ...others] = ["192.0.2.1", "192.0.2.1", "192.0.2.2", "10.0.0.1"].map((observedAddress) => {
    const paths = JSON.stringify([{ server: "s", address: "192.0.2.9", port: 6443, observedAddress }]);
    return meshMemberOf(node("a", "10.0.0.1", { [serverPathsAnnotation]: paths }), clusterCidrs)!;
  });
  expect(others.map((other) => inSameSite(home!, other))).toEqual([true, false, false]);
});

test("routes are applied on change and periodically, even while the API rejects writes", async () => {
  const world = createFakeWorld();
  const nodes = new MemoryInformer<Node>().put(node("own", "10.0.0.1"));
  const calls: string[] = [];
  const apply = async (members: readonly MeshMember[]) => void calls.push(members.map(({ name }) => name).join());
  const routes = new PeerRoutes({
    world,
    client: { patch: () => new Promise(() => undefined) },
    nodes,
    nodeName: "own",
    clusterCidrs,
    createMesh: () => ({
      apply,
      record: () => record,
      replaceKeys: () => undefined,
      segments: () => [],
      paths: new Map(),
      problem: undefined,
      async stop() {},
    }),
    removeRoutes: () => void calls.push("alone"),
  });
  for (const name of ["own", "b", "b", "c"]) {
    await world.advance(100);
    nodes.put(node(name, "10.0.0.1"));
  }
  await world.advance(10_000);
  expect(calls.slice(calls.lastIndexOf("alone"))).toEqual(["alone", "b,own", "b,c,own", "b,c,own"]);
  await world.advance(30_000);
  expect(routes.problems).toEqual([
    { code: "NodeUpdateFailed", detail: expect.stringContaining("the API server did not respond") },
  ]);
  await routes.stop();
  expect(world.pendingTimers).toBe(0);
});
