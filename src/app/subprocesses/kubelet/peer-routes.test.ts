import { expect, test } from "bun:test";
import type { InformerChange } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { PeerNode } from "#node/network/index.ts";
import { PeerRoutes, peersOf } from "./peer-routes.ts";

const node = (name: string, podCIDR?: string, address?: string): Node => ({
  metadata: { name },
  spec: podCIDR ? { podCIDR } : {},
  status: address ? { addresses: [{ type: "InternalIP", address }] } : {},
});

test("others with a range and an address that others reach", () => {
  const nodes = [
    node("own", "10.42.0.0/24", "10.0.0.1"),
    node("c", "10.42.2.0/24", "10.0.0.3"),
    node("b", "10.42.1.0/24", "10.0.0.2"),
    node("new", undefined, "10.0.0.4"),
    node("silent", "10.42.4.0/24"),
    node("here", "10.42.5.0/24", "127.0.0.2"),
  ];
  expect(peersOf(nodes, "own")).toEqual([
    { podCidr: "10.42.1.0/24", address: "10.0.0.2" },
    { podCidr: "10.42.2.0/24", address: "10.0.0.3" },
  ]);
});

test("each range is reached in its own IP family, or in the one that both machines have", () => {
  const dual = (name: string, number: number, ...addresses: readonly string[]): Node => ({
    metadata: { name },
    spec: { podCIDRs: [`10.42.${number}.0/24`, `fd00:42:0:${number}::/64`] },
    status: { addresses: addresses.map((address) => ({ type: "InternalIP", address })) },
  });
  // The machine c has no IPv6 address, and names that of its pod network.
  const nodes = [
    dual("a", 1, "10.0.0.1", "2001:db8::1"),
    dual("b", 2, "10.0.0.2", "2001:DB8::2"),
    dual("c", 3, "10.0.0.3", "fd00:42:0:3::1"),
  ];
  const waysFrom = (own: string) =>
    peersOf(nodes, own).map(({ podCidr, address, source = "any" }) => `${podCidr} at ${address} from ${source}`);
  expect(waysFrom("a")).toEqual([
    "10.42.2.0/24 at 10.0.0.2 from any",
    "10.42.3.0/24 at 10.0.0.3 from any",
    "fd00:42:0:2::/64 at 2001:db8::2 from 2001:db8::1",
    "fd00:42:0:3::/64 at 10.0.0.3 from any",
  ]);
  expect(waysFrom("c")).toContain("fd00:42:0:1::/64 at 10.0.0.1 from any");
});

test("are set when something has changed, and now and then, since others may take them away", async () => {
  const world = createFakeWorld();
  const nodes = new Map([["b", node("b", "10.42.1.0/24", "10.0.0.2")]]);
  let tell: (change: InformerChange<Node>) => void = () => undefined;
  const calls: string[] = [];
  let isBroken = true;
  const setPeers = (peers: readonly PeerNode[]): void => {
    calls.push(peers.map(({ podCidr }) => podCidr).join(" "));
    if (isBroken) throw new Error("no route to host");
  };
  const informer = {
    list: () => nodes.values(),
    subscribe: (handler: typeof tell) => {
      tell = handler;
      return () => undefined;
    },
    hasSynced: true,
  };
  const routes = new PeerRoutes({ world, nodes: informer as never, nodeName: "own", network: { setPeers } });
  await world.advance(100);
  expect(calls).toEqual(["10.42.1.0/24"]);
  isBroken = false;
  for (let i = 0; i < 5; i++) tell({ type: "updated", object: nodes.get("b")!, old: nodes.get("b")! });
  await world.advance(100);
  expect(calls).toHaveLength(1);
  nodes.set("c", node("c", "10.42.2.0/24", "10.0.0.3"));
  tell({ type: "added", object: nodes.get("c")! });
  await world.advance(100);
  expect(calls.at(-1)).toBe("10.42.1.0/24 10.42.2.0/24");
  await world.advance(10_000);
  expect(calls).toHaveLength(3);
  routes.stop();
  expect(world.pendingTimers).toBe(0);
});
