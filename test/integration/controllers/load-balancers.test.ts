/** Tests LoadBalancer Service addresses against the real API server. */
import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { Event, Service, ServiceSpec } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { addNode, newNode, startCluster, type TestCluster } from "./cluster.ts";

const resources = resourceReferences;
const loadBalancer = {
  cluster: [6443],
  nodePorts: { first: 30000, last: 32767 },
  networks: new Map([["the addresses of pods", "10.42.0.0/16"]]),
};

function balancer(name: string, port: number, spec: Partial<ServiceSpec> = {}): Draft<Service> {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace: "default" },
    spec: { type: "LoadBalancer", ports: [{ port }], ...spec } as ServiceSpec,
  };
}

async function addNodes(cluster: TestCluster, ...addresses: readonly string[]): Promise<void> {
  for (const [index, address] of addresses.entries()) {
    const node = newNode(`n${index + 1}`);
    await addNode(cluster, { ...node, status: { ...node.status, addresses: [{ type: "InternalIP", address }] } });
  }
}

test("LoadBalancer Services get the nodes' addresses, and the newer Service is pending after a port conflict", async () => {
  await using cluster = await startCluster({ controllers: true, controllerOptions: { loadBalancer } });
  const { client } = cluster;
  const services = cluster.informers.informer(resources.services);
  const events = cluster.informers.informer(resources.events);
  const addressesOf = (name: string) =>
    (services.get(`default/${name}`)?.status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip).join();
  const until = <T>(check: () => T | false | undefined) => cluster.until(check, services, events);
  await addNodes(cluster, "10.0.0.1", "10.0.0.2");

  await client.create(resources.services, balancer("first", 80));
  await until(() => addressesOf("first") === "10.0.0.1,10.0.0.2");
  await client.create(resources.services, balancer("second", 80));
  await client.create(resources.services, balancer("classed", 80, { loadBalancerClass: "example.com/other" }));
  const isAbout = ({ involvedObject, reason }: Event) =>
    involvedObject.name === "second" && reason === "SyncLoadBalancerFailed";
  const event = await until(() => [...events.list()].find(isAbout));
  expect(event.message).toEndWith("port 80/TCP of the nodes belongs to the Service default/first");
  expect(addressesOf("second")).toBe("");

  const change = { spec: { type: "ClusterIP" } };
  const first = { namespace: "default", name: "first" };
  await client.patch(resources.services, first, change, { type: "merge" });
  await until(() => addressesOf("first") === "" && addressesOf("second") !== "");
  await until(() => services.get("default/first")?.metadata.finalizers === undefined);

  await client.delete(resources.services, { namespace: "default", name: "second" });
  await until(() => services.get("default/second") === undefined);
  expect(services.get("default/classed")?.status).toEqual({ loadBalancer: {} });
  expect(services.get("default/classed")?.metadata.finalizers).toBeUndefined();
});
