import { expect, mock, test } from "bun:test";
import { unreachableTaint } from "#api/index.ts";
import type { Node, NodeSystemInfo, Service } from "#api/types/core.v1.ts";
import type { EndpointConditions, EndpointSlice } from "#api/types/discovery.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { notReady, service, slice, testNode } from "#test/netns/objects.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { Dataplane } from "./dataplane.ts";
import { pendingResetsMax, removalsMax, removalTtlMs } from "./lost-endpoints.ts";
import { createProxy } from "./proxy.ts";

const nodeWith = (status: "True" | "Unknown", effect?: "NoSchedule" | "NoExecute", bootID = "first"): Node => ({
  metadata: liveMeta({ name: "far" }),
  spec: { taints: effect ? [{ key: unreachableTaint, effect }] : [] },
  status: { conditions: [{ type: "Ready", status }], nodeInfo: { bootID } as NodeSystemInfo },
});

const sliceOf = (name: string, conditions?: EndpointConditions, suffix?: string) =>
  slice(name, [{ address: "10.42.1.5", nodeName: "far", conditions }], [{ port: 6379 }], { suffix });

const sliceWith = (address: string, nodeName: string, conditions?: EndpointConditions) =>
  slice("redis", [{ address, nodeName, conditions }], [{ port: 6379 }]);

const addressesOf = (length: number) =>
  Array.from({ length }, (_, i) => `10.${64 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}`);

const connection = {
  protocol: 6,
  original: { source: "10.42.0.9", sourcePort: 4000, destination: "10.43.0.80", destinationPort: 6379 },
  reply: { source: "10.42.1.5", sourcePort: 6379, destination: "10.42.0.9", destinationPort: 4000 },
  isReplied: true,
};

type Step = (informers: { nodes: MemoryInformer<Node>; slices: MemoryInformer<EndpointSlice> }) => unknown;

const steps = {
  "node unready": ({ nodes }) => nodes.put(nodeWith("Unknown", "NoSchedule")),
  "node lost": ({ nodes }) => nodes.put(nodeWith("Unknown", "NoExecute")),
  "node ready": ({ nodes }) => nodes.put(nodeWith("True")),
  "node rebooted": ({ nodes }) => nodes.put(nodeWith("True", undefined, "second")),
  "node deleted": ({ nodes }) => nodes.delete(nodeWith("True")),
  "pod unready": ({ slices }) => slices.put(sliceOf("redis", notReady)),
  "pod evicted": ({ slices }) => slices.put(sliceOf("redis", { ...notReady, terminating: true })),
  "pod removed": ({ slices }) => slices.delete(sliceOf("redis")),
  "pod has a new address": ({ slices }) => slices.put(sliceWith("10.42.1.6", "far")),
  "address on another node": ({ slices }) => slices.put(sliceWith("10.42.1.5", "other")),
  "address terminating on another node": ({ slices }) =>
    slices.put(sliceWith("10.42.1.5", "other", { ...notReady, terminating: true })),
  "pod in another slice": ({ slices }) => slices.delete(sliceOf("redis")).put(sliceOf("redis", notReady, "2")),
  "pod removed from another Service": ({ slices }) => slices.put(sliceOf("forged")).delete(sliceOf("forged")),
} satisfies Record<string, Step>;

async function start(resetConnections: NonNullable<Dataplane["resetConnections"]>) {
  const dataplane: Dataplane = {
    name: "nftables",
    family: "IPv4",
    description: "",
    isIntact: async () => true,
    replace: async () => {},
    update: async () => {},
    destroy: async () => {},
    close: () => {},
    resetConnections,
  };
  const world = createFakeWorld();
  const nodes = new MemoryInformer<Node>().put(nodeWith("True"), {
    ...nodeWith("True"),
    metadata: liveMeta({ name: "other" }),
  });
  const slices = new MemoryInformer<EndpointSlice>().put(sliceOf("redis"));
  const proxy = createProxy({
    world,
    services: new MemoryInformer<Service>().put(
      service("redis", "10.43.0.80", [{ port: 6379 }]),
      service("forged", "10.43.0.81", [{ port: 6379 }]),
    ),
    endpointSlices: slices,
    nodeName: testNode,
    dataplanes: [dataplane],
    reserved: { nodes, ports: [] },
  });
  proxy.start();
  await proxy.settled();
  return { world, nodes, slices, proxy };
}

test.each<[readonly (keyof typeof steps)[], boolean]>([
  [["node lost", "pod evicted"], true],
  [["pod evicted", "node lost"], true],
  [["node unready", "pod removed"], true],
  [["node deleted", "pod removed"], true],
  [["node rebooted"], true],
  [["node unready", "pod unready", "node rebooted"], true],
  [["node unready", "pod unready", "node ready"], false],
  [["pod removed", "node rebooted"], true],
  [["pod has a new address", "node rebooted"], true],
  [["pod evicted", "pod removed", "node rebooted"], false],
  [["pod removed", "address on another node", "node rebooted"], false],
  [["pod removed", "address on another node", "pod removed", "node rebooted"], false],
  [["pod removed", "address terminating on another node", "pod removed", "node rebooted"], false],
  [["pod removed"], false],
  [["node unready", "pod evicted"], false],
  [["node lost", "pod unready"], false],
  [["node lost", "pod in another slice"], false],
  [["node lost", "pod removed from another Service"], false],
])("after %j, a connection through the Service is reset: %p", async (names, expected) => {
  let isReset = false;
  const { world, nodes, slices, proxy } = await start((select) => Number((isReset ||= select(connection))));
  for (const name of names) {
    steps[name]({ nodes, slices });
    await world.advance(2_000);
  }
  await proxy.stop();
  expect(isReset).toBe(expected);
});

test("a reset that fails is a problem until a retry succeeds", async () => {
  const reset = mock((): number => {
    throw new Error("operation not permitted");
  });
  const { world, nodes, slices, proxy } = await start(reset);
  for (const name of ["node lost", "pod evicted"] as const) steps[name]({ nodes, slices });
  await world.advance(2_000);
  expect(proxy.problems).toMatchObject([{ code: "ServiceRulesFailed", detail: expect.stringContaining("permitted") }]);

  reset.mockReturnValue(1);
  await world.advance(15_000);
  expect([proxy.problems, reset.mock.calls.length]).toEqual([[], 2]);
  await proxy.stop();
});

test("while resets fail, only the newest endpoints are remembered", async () => {
  const reset = mock<NonNullable<Dataplane["resetConnections"]>>(() => {
    throw new Error("operation not permitted");
  });
  const { world, nodes, slices, proxy } = await start(reset);
  steps["node rebooted"]({ nodes, slices });
  const addresses = addressesOf(pendingResetsMax);
  slices.put({ ...sliceOf("redis"), endpoints: addresses.map((each) => ({ addresses: [each], nodeName: "far" })) });
  nodes.put(nodeWith("True", undefined, "third"));
  await world.advance(2_000);

  const [isLost] = reset.mock.lastCall!;
  const isReset = (source: string) => isLost({ ...connection, reply: { ...connection.reply, source } });
  expect([connection.reply.source, addresses[0]!, addresses.at(-1)!].map(isReset)).toEqual([false, true, true]);
  await proxy.stop();
});

test("a reboot does not reset an endpoint that was removed long ago", async () => {
  const reset = mock(() => 0);
  const { world, nodes, slices, proxy } = await start(reset);
  steps["pod removed"]({ nodes, slices });
  await world.advance(removalTtlMs);
  steps["node rebooted"]({ nodes, slices });
  await world.advance(2_000);
  await proxy.stop();
  expect(reset).not.toHaveBeenCalled();
});

test("a reboot resets only the most recently removed endpoints", async () => {
  const reset = mock<NonNullable<Dataplane["resetConnections"]>>(() => 0);
  const { world, nodes, slices, proxy } = await start(reset);
  const addresses = addressesOf(removalsMax);
  slices.put({ ...sliceOf("redis"), endpoints: addresses.map((each) => ({ addresses: [each], nodeName: "far" })) });
  for (const name of ["pod removed", "node rebooted"] as const) steps[name]({ nodes, slices });
  await world.advance(2_000);

  const [isLost] = reset.mock.lastCall!;
  const isReset = (source: string) => isLost({ ...connection, reply: { ...connection.reply, source } });
  expect([connection.reply.source, addresses[0]!, addresses.at(-1)!].map(isReset)).toEqual([false, true, true]);
  await proxy.stop();
});

test("a reset is repeated while the client's segment goes unanswered to a rebooted node's old address", async () => {
  let entry = { ...connection, isReplied: true };
  let resets = 0;
  const { world, nodes, slices, proxy } = await start((select) => {
    if (!select(entry)) return 0;
    entry = { ...connection, isReplied: ++resets === 3 };
    return 1;
  });
  steps["node rebooted"]({ nodes, slices });
  await proxy.settled();
  await world.advance(60_000);
  expect(resets).toBe(3);
});
