import { expect, test } from "bun:test";
import { createClient, resourceReferences } from "#api/client/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { agent } from "./agent.ts";
import { cluster, useCluster } from "./project.ts";

useCluster();

const { namespaces, networkPolicies, roleBindings } = resourceReferences;
const asTenant = (request: Request) => {
  request.headers.set("impersonate-user", "jane");
  return cluster.fetch(request);
};
const tenant = createClient({ transport: asTenant, userAgent: "test" });

async function up(name: string, web: object, { isTenant = false, exitCode = 0 } = {}): Promise<string> {
  const path = `${testDirectory()}/compose.yaml`;
  const file = { services: { web: { image: "endless", ...web } }, networks: { backend: { name: "backend" } } };
  await Bun.write(path, JSON.stringify(file));
  return agent(`compose -f ${path} -p ${name} up -d`, exitCode, isTenant ? { transport: asTenant } : {});
}

const addTenant = (namespace: string, role = "edit") =>
  cluster.client.create(roleBindings, {
    metadata: { namespace, name: "jane" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: role },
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
  expect(await up("second", web)).toContain("now shares the network backend with first");

  await up("staging", {});
  await addTenant("staging");
  const command = "label namespace staging network.compose.kubun.dev/backend=true --overwrite";
  expect(await up("staging", web, { isTenant: true })).toContain(command);
  expect(await peersOf("staging")).toEqual([own]);
  await agent(command);
  await up("staging", web, { isTenant: true });
  expect(await peersOf("staging")).toEqual(shared);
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
