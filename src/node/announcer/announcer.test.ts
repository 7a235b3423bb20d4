import { expect, test } from "bun:test";
import type { Client } from "#api/client/index.ts";
import { announcersAnnotation } from "#api/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { startAnnouncer } from "./announcer.ts";

const balancer = (name: string): Service => ({
  metadata: namespacedMeta({ name, namespace: "default", annotations: { [announcersAnnotation]: "n1" } }),
  spec: {},
  status: { loadBalancer: { ingress: [{ ip: "192.0.2.5" }] } },
});

function start(services: MemoryInformer<Service>) {
  const listened = new Set<string>();
  const announcer = startAnnouncer({
    world: createFakeWorld(),
    services,
    nodes: new MemoryInformer<Node>(),
    client: {} as Client,
    nodeName: "n1",
    deviceFor: () => "eth0",
    openDevice: () => ({
      hardwareAddress: new Uint8Array(6),
      listenFor: (address) => {
        listened.add(address);
        return () => void listened.delete(address);
      },
      send: () => undefined,
      receive: () => [],
      close: () => undefined,
    }),
  });
  return { announcer, listened };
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
