import { expect, test } from "bun:test";
import type { Client } from "#api/client/index.ts";
import { announcersAnnotation } from "#api/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { startAnnouncer } from "./announcer.ts";
import type { NeighborPacket } from "./packets.ts";

const balancer = (name: string): Service => ({
  metadata: namespacedMeta({ name, namespace: "default", annotations: { [announcersAnnotation]: "n1" } }),
  spec: {},
  status: { loadBalancer: { ingress: [{ ip: "192.0.2.5" }] } },
});

function start(services: MemoryInformer<Service>, nodes = new MemoryInformer<Node>()) {
  const world = createFakeWorld();
  const sent: NeighborPacket[] = [];
  const listened = new Set<string>();
  const announcer = startAnnouncer({
    world,
    services,
    nodes,
    client: {} as Client,
    nodeName: "n1",
    deviceFor: () => "eth0",
    openDevice: () => ({
      hardwareAddress: new Uint8Array(6),
      listenFor: (address) => {
        listened.add(address);
        return () => void listened.delete(address);
      },
      send: (packet) => void sent.push(packet),
      receive: () => [],
      close: () => undefined,
    }),
  });
  return { announcer, listened, world, sent };
}

test("a node's own address is not announced, whatever a Service's annotation says", () => {
  const status = { loadBalancer: { ingress: [{ ip: "192.0.2.2", ports: [{ port: 80, protocol: "TCP" as const }] }] } };
  const { announcer, listened } = start(new MemoryInformer<Service>().put({ ...balancer("web"), status }));
  expect([...listened]).toEqual([]);
  announcer.stop();
});

test("an address is announced until the last Service that shares it is gone", () => {
  const services = new MemoryInformer<Service>().put(balancer("tcp"), balancer("udp"));
  const { announcer, listened } = start(services);
  services.delete(balancer("tcp"));
  expect([...listened]).toEqual(["192.0.2.5"]);
  services.delete(balancer("udp"));
  expect([...listened]).toEqual([]);
  announcer.stop();
});

test("a deputy asks for the announcer's address from its own, which is no conflict for a machine that boots", async () => {
  const nodeOf = (name: string, address: string): Node => ({
    metadata: liveMeta({ name }),
    spec: {},
    status: { addresses: [{ type: "InternalIP", address }] },
  });
  const service = balancer("web");
  service.metadata.annotations = { [announcersAnnotation]: "n2,n1" };
  const nodes = new MemoryInformer<Node>().put(nodeOf("n1", "192.0.2.1"), nodeOf("n2", "192.0.2.2"));
  const { announcer, world, sent } = start(new MemoryInformer<Service>().put(service), nodes);
  await world.advance(1_000);
  announcer.stop();
  expect(
    new Set(sent.filter(({ target }) => target.address === "192.0.2.2").map(({ sender }) => sender.address)),
  ).toEqual(new Set(["192.0.2.1"]));
});
