import { expect, test } from "bun:test";
import { createClient, ensureNamespace, resourceReferences } from "#api/client/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { startServer } from "../apiserver/harness.ts";
import { agent } from "./agent.ts";
import { cluster, useCluster } from "./project.ts";

useCluster();

const { configMaps, namespaces, networkPolicies, resourceQuotas, roleBindings, services } = resourceReferences;
const asTenant = (request: Request) => {
  request.headers.set("impersonate-user", "jane");
  return cluster.fetch(request);
};
const tenant = createClient({ transport: asTenant, userAgent: "test" });

async function up(name: string, web: object, { isTenant = false, exitCode = 0, flag = "-d" } = {}): Promise<string> {
  const path = `${testDirectory()}/compose.yaml`;
  const networks = { backend: { name: "backend" }, older: { name: "older" } };
  const file = { services: { web: { image: "endless", ...web } }, networks };
  await Bun.write(path, JSON.stringify(file));
  return agent(`compose -f ${path} -p ${name} up ${flag}`, exitCode, isTenant ? { transport: asTenant } : {});
}

const addTenant = (namespace: string) =>
  cluster.client.create(roleBindings, {
    metadata: { namespace, name: "jane" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "edit" },
    subjects: [{ kind: "User", name: "jane" }],
  });

const labelsOf = async (name: string) => (await cluster.client.get(namespaces, { name })).metadata.labels;
const grant = { "network.compose.kubun.dev/backend": "true" };

test("a named network admits only the namespaces that an administrator has added", async () => {
  const web = { networks: ["backend"] };
  const peersOf = async (namespace: string) =>
    (await cluster.client.get(networkPolicies, { namespace, name: "network-backend" })).spec!.ingress![0]!.from;
  const own = { podSelector: { matchLabels: grant } };
  const shared = [own, { ...own, namespaceSelector: { matchLabels: grant } }];

  await up("first", web);
  expect(await peersOf("first")).toEqual(shared);
  expect(await up("second", web, { flag: "--dry-run" })).toContain("would share the network backend with first");
  expect(await up("second", web)).toContain("now shares the network backend with first");

  await up("staging", {});
  await addTenant("staging");
  const command = "label namespace staging network.compose.kubun.dev/backend=true --overwrite";
  for (const isTenant of [true, false]) expect(await up("staging", web, { isTenant })).toContain(command);
  expect(await peersOf("staging")).toEqual([own]);
  await agent(command);
  await up("staging", web, { isTenant: true });
  expect(await peersOf("staging")).toEqual(shared);

  expect(await up("later", web)).toContain("former users of staging");
  expect(await peersOf("later")).toEqual([own]);
  expect(await agent("user add bob --role edit -n first", "any")).toContain("network backend in second, staging");
});

test("a namespace's pods can outlive its tenant, so its networks are not shared without an administrator", async () => {
  const web = { networks: ["older"] };
  await up("abandoned", web);
  await ensureNamespace({ client: cluster.client, namespace: "abandoned", warn: () => undefined, isForTenant: true });
  expect(await up("production", web)).toContain("the network older is closed");
});

test("permission to write a namespace does not include its grants", async () => {
  await agent("create clusterrole previews --verb create,patch --resource namespaces,namespaces/status");
  await agent("create clusterrolebinding previews --clusterrole previews --user jane");
  await cluster.client.create(namespaces, { metadata: { name: "granted", labels: grant } });
  const refusal = "only an administrator";
  const patch = (name: string, labels: object, subresource?: string) =>
    tenant.patch(namespaces, { name }, { metadata: { labels } }, { type: "merge", subresource });

  await expect(tenant.create(namespaces, { metadata: { name: "own", labels: grant } })).rejects.toThrow(refusal);
  await tenant.create(namespaces, { metadata: { name: "own" } });
  await expect(patch("own", grant)).rejects.toThrow(refusal);
  await expect(patch("own", grant, "status")).rejects.toThrow(refusal);
  await expect(patch("granted", { "network.compose.kubun.dev/backend": null })).rejects.toThrow(refusal);
  await patch("granted", { team: "a" });
  expect(await labelsOf("granted")).toMatchObject(grant);
  await agent("delete clusterrolebinding previews");
});

const levelOf = async (name: string) => (await labelsOf(name))!["pod-security.kubernetes.io/enforce"];

test("a new namespace has quotas, and is baseline until an administrator's file needs more", async () => {
  await up("plain", {});
  expect(await levelOf("plain")).toBe("baseline");
  const { status } = await cluster.client.get(resourceQuotas, { namespace: "plain", name: "kubun" });
  expect(status!.used).toMatchObject({ pods: "1" });
  expect(await up("plain", { privileged: true }, { flag: "--dry-run" })).toContain("would make plain privileged");
  await up("plain", { privileged: true });
  expect(await levelOf("plain")).toBe("privileged");

  await agent("create namespace manual");
  await up("manual", { privileged: true });
  expect(await levelOf("manual")).toBeUndefined();
});

test("a namespace with a tenant gets neither a weaker level nor loopback ports", async () => {
  const isOnLoopback = async () => {
    await up("team", { ports: ["8080:80"] });
    const { metadata } = await cluster.client.get(services, { namespace: "team", name: "web-ports" });
    return metadata.annotations!["kubun.dev/publish-on-loopback"];
  };
  expect(await isOnLoopback()).toBe("true");
  await addTenant("team");
  expect(await isOnLoopback()).toBe("false");
  for (const isTenant of [true, false])
    expect(await up("team", { privileged: true }, { isTenant, exitCode: 1 })).toContain("agent label namespace team");
  expect(await levelOf("team")).toBe("baseline");
});

test("a former user's namespace is not weakened either, because the user may have left workloads", async () => {
  await up("left", {});
  // The simulated cluster issues no certificates, so the command binds no role.
  await agent("user add bob --role edit -n left", "any");
  await up("left", { privileged: true }, { exitCode: 1 });
});

test("a namespace cannot exceed its share of the store, but can still clean up", async () => {
  await using api = await startServer({ limits: { storeBytesMax: 1_000_000 } });
  const { client } = api;
  await ensureNamespace({ client, namespace: "full", warn: () => undefined });
  const create = (namespace: string, bytes: number) =>
    client.create(configMaps, { metadata: { namespace, generateName: "x" }, data: { a: "a".repeat(bytes) } });
  const fill = async (bytes: number) => {
    for (let count = 0; count < 60; count++) await create("full", bytes);
  };
  const { metadata } = await create("full", 50_000);
  for (const bytes of [5_000, 0]) await expect(fill(bytes)).rejects.toThrow("its share of the store");
  await create("default", 200_000);

  await client.delete(configMaps, metadata);
  await create("full", 40_000);
});

test("a tenant's pods neither preempt nor repel those of other namespaces, and leave room for them", async () => {
  await up("guest", {});
  await agent("user add bob --role edit -n guest", "any");
  const create = (spec: object) =>
    cluster.client.create(resourceReferences.pods, {
      metadata: { namespace: "guest", generateName: "x" },
      spec: { containers: [{ name: "a", image: "endless" }], nodeSelector: { a: "b" }, ...spec },
    });
  const terms = [{ namespaces: ["shop"], labelSelector: {}, topologyKey: "kubernetes.io/hostname" }];
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } };
  await expect(create({ priorityClassName: "system-node-critical" })).rejects.toThrow("kubun-system-priority");
  await expect(create({ affinity })).rejects.toThrow("this namespace forbids pod affinity with namespaceSelector");
  terms[0]!.namespaces = ["guest"];
  await create({ affinity });
  for (let count = 2; count < 73; count++) await create({});
  await expect(create({})).rejects.toThrow("exceeded quota: kubun,");
});

test.each([
  ["store-quota", "100Mi", "25"],
  ["image-quota", "2Gi", "2 GB"],
  ["deletion-retention", "3d", "never"],
])("a namespace's %s takes %s, and refuses %s", async (name, valid, invalid) => {
  const annotate = (text: string) =>
    cluster.client.patch(
      resourceReferences.namespaces,
      { name },
      { metadata: { annotations: { [`kubun.dev/${name}`]: text } } },
      { type: "merge" },
    );
  await agent(`create namespace ${name}`);
  await expect(annotate(invalid)).rejects.toThrow(`the annotation kubun.dev/${name} must be`);
  await annotate(valid);
  await agent(`create configmap fits -n ${name}`);
});
