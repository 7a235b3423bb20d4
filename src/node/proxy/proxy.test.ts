import { expect, test } from "bun:test";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { service, slice, testNode } from "#test/netns/objects.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { Dataplane } from "./dataplane.ts";
import { createProxy } from "./proxy.ts";

const node = (name: string, address: string): Node => ({
  metadata: liveMeta({ name }),
  status: { addresses: [{ type: "InternalIP", address }] },
});

function recordingDataplane() {
  const inForce = new Set<string>();
  const dataplane: Dataplane = {
    name: "nftables",
    family: "IPv4",
    description: "",
    isIntact: async () => true,
    destroy: async () => {},
    close: () => {},
    async replace(frontends) {
      inForce.clear();
      for (const { key } of frontends) inForce.add(key);
    },
    async update(changes) {
      for (const { before, after } of changes) {
        if (before) inForce.delete(before.key);
        if (after) inForce.add(after.key);
      }
    },
  };
  return { dataplane, external: () => [...inForce].filter((key) => key.startsWith("192.")).sort() };
}

test("a listening host process takes precedence over a load balancer port, even for node-local clients", async () => {
  const { dataplane, external } = recordingDataplane();
  const port = { port: 53, protocol: "UDP" } as const;
  const dns = service("dns", "10.43.0.80", [port], { type: "LoadBalancer" });
  dns.status = { loadBalancer: { ingress: [{ ip: "192.0.2.1", ports: [port] }] } };
  const world = createFakeWorld();
  let address = "0.0.0.0";
  const proxy = createProxy({
    world,
    services: new MemoryInformer<Service>().put(dns),
    endpointSlices: new MemoryInformer<EndpointSlice>(),
    nodeName: testNode,
    dataplanes: [dataplane],
    reserved: { nodes: new MemoryInformer<Node>().put(node(testNode, "192.0.2.1")), ports: [] },
    listenersOf: (protocol) => (protocol === "UDP" ? [{ address, port: 53 }] : []),
  });
  proxy.start();
  await proxy.settled();
  expect([external(), proxy.problems]).toEqual([
    [],
    [expect.objectContaining({ detail: expect.stringContaining("53/UDP of the load balancer default/dns") })],
  ]);

  address = "127.0.0.53";
  await world.advance(11_000);
  expect([external(), proxy.problems]).toEqual([["192.0.2.1/UDP/53"], []]);

  address = "192.0.2.1";
  await world.advance(11_000);
  expect(external()).toEqual([]);
  await proxy.stop();
});

test.each([
  ["shop", []],
  ["default", ["192.0.2.1/TCP/9999"]],
])("with a host port in the namespace %s, a load balancer in default gets %j", async (namespace, served) => {
  const { dataplane, external } = recordingDataplane();
  const port = { port: 9999, protocol: "TCP" } as const;
  const web = service("web", "10.43.0.80", [port], { type: "LoadBalancer" });
  web.status = { loadBalancer: { ingress: [{ ip: "192.0.2.1", ports: [port] }] } };
  const proxy = createProxy({
    world: createFakeWorld(),
    services: new MemoryInformer<Service>().put(web),
    endpointSlices: new MemoryInformer<EndpointSlice>(),
    nodeName: testNode,
    dataplanes: [dataplane],
    reserved: { nodes: new MemoryInformer<Node>().put(node(testNode, "192.0.2.1")), ports: [] },
    listenersOf: () => [{ address: "::", port: 9999, namespace }],
  });
  proxy.start();
  await proxy.settled();
  expect(external()).toEqual(served);
  await proxy.stop();
});

test("a Service cannot take over node-to-node ports", async () => {
  const { dataplane, external } = recordingDataplane();
  const ports = [{ name: "raft", port: 2380 }, { name: "web" }];
  const externalIPs = ["192.0.2.1", "192.0.2.2"];
  const nodes = new MemoryInformer<Node>().put(node("a", "192.0.2.1"));
  const proxy = createProxy({
    world: createFakeWorld(),
    services: new MemoryInformer<Service>().put(service("greedy", "10.43.0.80", ports, { externalIPs })),
    endpointSlices: new MemoryInformer<EndpointSlice>().put(slice("greedy", ["10.42.0.5"], [{ port: 80 }])),
    nodeName: testNode,
    dataplanes: [dataplane],
    reserved: { nodes, ports: [2380, 10250] },
  });
  proxy.start();
  await proxy.settled();
  expect(external()).toEqual(["192.0.2.1/TCP/80", "192.0.2.2/TCP/2380", "192.0.2.2/TCP/80"]);

  nodes.put(node("b", "192.0.2.2"));
  await proxy.settled();
  expect(external()).toEqual(["192.0.2.1/TCP/80", "192.0.2.2/TCP/80"]);

  nodes.delete(node("a", "192.0.2.1"));
  await proxy.settled();
  expect(external()).toEqual(["192.0.2.1/TCP/2380", "192.0.2.1/TCP/80", "192.0.2.2/TCP/80"]);
  await proxy.stop();
});

test("a namespace's large Services share a budget, which leaves small Services and other namespaces alone", async () => {
  const { dataplane, external } = recordingDataplane();
  const services = new MemoryInformer<Service>();
  const endpointSlices = new MemoryInformer<EndpointSlice>();
  const addresses = Array.from({ length: 99 }, (_, index) => `10.42.0.${index + 2}`);
  const add = (namespace: string, id: number, portCount: number) => {
    const ports = Array.from({ length: portCount }, (_, index) => ({ name: `p${index}`, port: index + 1 }));
    const objects = [service(`s${id}`, `192.0.2.${id}`, ports), slice(`s${id}`, addresses, ports)] as const;
    for (const { metadata } of objects) metadata.namespace = namespace;
    services.put(objects[0]);
    endpointSlices.put(objects[1]);
  };
  for (let id = 1; id <= 11; id++) add("preview", id, 100);
  add("preview", 20, 1);
  add("shop", 30, 100);
  const world = createFakeWorld();
  const proxy = createProxy({ world, services, endpointSlices, nodeName: testNode, dataplanes: [dataplane] });
  proxy.start();
  const served = async () => {
    await world.advance(1_000);
    await proxy.settled();
    return [11, 20, 30].filter((id) => external().includes(`192.0.2.${id}/TCP/1`));
  };
  expect(await served()).toEqual([20, 30]);
  expect(proxy.problems).toMatchObject([
    { code: "TooManyPacketRules", detail: expect.stringContaining("preview/s11") },
  ]);

  add("preview", 1, 1);
  expect(await served()).toEqual([11, 20, 30]);
  expect(proxy.problems).toEqual([]);
  await proxy.stop();
});
