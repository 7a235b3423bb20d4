/** CRDs that a user installs must replace the bundled third-party placeholders. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { isPlaceholderCrd, type Manifest, snapshotCrds } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { ensurePlaceholderCrds } from "#control/controllers/shared/placeholders.ts";
import { gatewayDefinitions } from "#features/ingress/api/index.ts";
import { mergePatch } from "../apiserver/fixtures.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  preserveUnknownSchema,
  createCrd,
  thingCrd,
  crdCollectionPath,
  startCustomCluster,
  thing,
  thingsPath,
  crdVersion,
} from "./definitions.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCustomCluster();
});
afterAll(() => cluster[Symbol.asyncDispose]());

function release(
  group: string,
  annotations: Record<string, string>,
  served = "v1",
): Manifest<CustomResourceDefinition> {
  const made = thingCrd(group, [crdVersion(served, preserveUnknownSchema)]);
  return { ...made, metadata: { ...made.metadata, annotations } };
}

const placeholder = (group: string, number = "1") =>
  release(group, { channel: "standard", "kubun.dev/placeholder": number });
const older = (group: string, channel = "standard") => release(group, { channel }, "v1alpha1");
const pathOf = (group: string) => `${crdCollectionPath}/things.${group}`;
const keep = (...bundled: Manifest<CustomResourceDefinition>[]) =>
  ensurePlaceholderCrds(cluster.client, bundled, cluster.api.options.world.log);
const stored = async (group: string) => (await cluster.api.call("GET", pathOf(group))).body;

const create = (sent: Manifest<CustomResourceDefinition>) =>
  cluster.api.call("POST", `${crdCollectionPath}?fieldManager=user`, sent);
const patch = (sent: Manifest<CustomResourceDefinition>) =>
  cluster.api.call("PATCH", `${pathOf(sent.spec.group)}?fieldManager=user`, sent, mergePatch);
const apply = (sent: Manifest<CustomResourceDefinition>, query = "") =>
  cluster.api.call("PATCH", `${pathOf(sent.spec.group)}?fieldManager=user${query}`, sent, {
    headers: { "content-type": "application/apply-patch+yaml" },
  });

test("all preinstalled third-party CRDs are placeholders", () => {
  expect([...gatewayDefinitions(), ...snapshotCrds()].filter((each) => !isPlaceholderCrd(each))).toEqual([]);
});

test.each(Object.entries({ create, patch, apply }))(
  "%s installs an older CRD release, which is not overwritten",
  async (method, install) => {
    const group = `${method}.example.com`;
    const { metadata } = await createCrd(cluster, placeholder(group));
    await cluster.api.call("POST", thingsPath(group), thing(group, "kept", { spec: { size: 1 } }));
    const { body, headers } = await install(older(group));
    expect(body).toMatchObject({ metadata: { uid: metadata.uid }, status: { storedVersions: ["v1alpha1"] } });
    expect(headers.get("warning")).toContain("kubun ignores each Thing");
    await keep(placeholder(group, "2"));
    expect((await stored(group)).metadata.annotations).toEqual({ channel: "standard" });
    expect((await cluster.api.call("GET", thingsPath(group, "v1alpha1"))).body.items).toMatchObject([
      { spec: { size: 1 } },
    ]);
    expect((await create(older(group))).body.reason).toBe("AlreadyExists");
  },
);

test("after a client-side apply, the cluster's field manager owns no CRD field", async () => {
  const group = "owners.example.com";
  await createCrd(cluster, placeholder(group));
  await patch(older(group));
  expect((await apply(older(group, "experimental"))).code).toBe(200);
});

test("a placeholder CRD survives a label change, a dry run, and CRDs that cannot replace it", async () => {
  const group = "lasting.example.com";
  await createCrd(cluster, placeholder(group));
  const sent = older(group);
  const answers = [
    await cluster.api.call("PATCH", pathOf(group), { metadata: { labels: { team: "a" } } }, mergePatch),
    await apply(sent, "&dryRun=All"),
    await create({ ...sent, spec: { ...sent.spec, scope: "Cluster" } }),
    await create(placeholder(group)),
  ];
  expect(answers.map(({ code }) => code)).toEqual([200, 201, 422, 409]);
  await keep(placeholder(group, "2"));
  expect((await stored(group)).metadata).toMatchObject({ ...placeholder(group, "2").metadata, labels: { team: "a" } });
});

test("permission to create CRDs does not allow replacing a placeholder", async () => {
  const group = "rights.example.com";
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  const metadata = { name: "creator" };
  const rules = [{ apiGroups: ["*"], resources: ["customresourcedefinitions"], verbs: ["create"] }];
  const binding = { roleRef: { kind: "ClusterRole", ...metadata }, subjects: [{ kind: "User", ...metadata }] };
  await cluster.api.call("POST", `${rbac}/clusterroles`, { metadata, rules });
  await cluster.api.call("POST", `${rbac}/clusterrolebindings`, { metadata, ...binding });
  await createCrd(cluster, placeholder(group));
  const user = { username: "creator", groups: [] };
  expect((await cluster.api.call("POST", crdCollectionPath, older(group), { user })).body.reason).toBe("AlreadyExists");
});

test("Helm can neither find nor delete a placeholder", async () => {
  const group = "helm.example.com";
  const helm = async (method: string) =>
    (await cluster.api.call(method, pathOf(group), undefined, { headers: { "user-agent": "Helm/4.2.0" } })).code;
  await createCrd(cluster, placeholder(group));
  expect([await helm("GET"), await helm("DELETE")]).toEqual([404, 404]);
  await create(older(group));
  expect([await helm("GET"), await helm("DELETE")]).toEqual([200, 200]);
});

test("a rejected placeholder CRD does not block other placeholders", async () => {
  await keep(placeholder("unapproved.k8s.io"), placeholder("next.example.com"));
  expect((await stored("unapproved.k8s.io")).reason).toBe("NotFound");
  expect(isPlaceholderCrd(await stored("next.example.com"))).toBe(true);
});
