/** Tests IPAddress objects, additional Service CIDRs and mirrored Endpoints against the real API server. */
import { expect, test } from "bun:test";
import { type Draft, findCondition } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import type { Service, ServiceSpec } from "#api/types/core.v1.ts";
import { startCluster } from "./cluster.ts";

const { services, ipAddresses, serviceCidrs, endpoints, endpointSlices } = resourceReferences;

const newService = (name: string, spec: Partial<ServiceSpec> = {}): Draft<Service> => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name, namespace: "default" },
  spec: { ports: [{ port: 80 }], ...spec } as ServiceSpec,
});

test("each ClusterIP has an IPAddress, which is deleted with its Service and not before", async () => {
  await using cluster = await startCluster();
  const { client } = cluster;
  const created = await client.create(services, newService("web"));
  const name = created.spec.clusterIP!;
  const address = await client.get(ipAddresses, { name });
  expect(address.spec?.parentRef).toEqual({ resource: "services", namespace: "default", name: "web" });
  await expect(client.delete(ipAddresses, { name })).rejects.toThrow("the Service default/web uses the address");
  await client.delete(services, { namespace: "default", name: "web" });
  await expect(client.get(ipAddresses, { name })).rejects.toThrow("not found");
  const own = { apiVersion: "networking.k8s.io/v1", kind: "IPAddress", metadata: { name } };
  await client.create(ipAddresses, { ...own, spec: { parentRef: { resource: "gateways", name: "mine" } } });
  await expect(client.create(services, newService("web", { clusterIP: name }))).rejects.toThrow("already allocated");
  await client.delete(ipAddresses, { name });
});

test("an additional ServiceCIDR allocates addresses, and cannot be deleted while any is in use", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const ranges = cluster.informers.informer(serviceCidrs);
  const readiness = (name: string) => findCondition(ranges.get(name)?.status?.conditions, "Ready");
  await cluster.until(() => readiness("kubernetes")?.status === "True", ranges);
  const more = { apiVersion: "networking.k8s.io/v1", kind: "ServiceCIDR", metadata: { name: "more" } };
  await client.create(serviceCidrs, { ...more, spec: { cidrs: ["10.44.0.0/24"] } });
  await cluster.until(() => readiness("more")?.status === "True", ranges);
  await client.create(services, newService("web", { clusterIP: "10.44.0.7" }));
  for (const name of ["more", "kubernetes"]) {
    await client.delete(serviceCidrs, { name });
    await cluster.until(() => readiness(name)?.reason === "Terminating", ranges);
  }
  await expect(client.create(services, newService("late", { clusterIP: "10.44.0.8" }))).rejects.toThrow(
    "not in the valid range",
  );
});

test("a selectorless Service's Endpoints are mirrored to an EndpointSlice", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const slices = cluster.informers.informer(endpointSlices);
  const find = () =>
    [...slices.list()].find(({ metadata }) => metadata.labels?.["kubernetes.io/service-name"] === "db");
  const own = { apiVersion: "v1", kind: "Endpoints", metadata: { name: "db", namespace: "default" } };
  await client.create(endpoints, { ...own, subsets: [{ addresses: [{ ip: "192.0.2.1" }], ports: [{ port: 5432 }] }] });
  await client.create(services, newService("db"));
  const slice = await cluster.until(find, slices);
  expect(slice.endpoints).toMatchObject([{ addresses: ["192.0.2.1"], conditions: { ready: true } }]);
  const patch = { spec: { selector: { app: "db" } } };
  await client.patch(services, { namespace: "default", name: "db" }, patch, { type: "merge" });
  await cluster.until(() => slices.get(`default/${slice.metadata.name}`) === undefined, slices);
});
