import { afterEach, expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";
import { inflateSync } from "fflate";
import { resourceReferences as resources } from "#api/client/index.ts";
import {
  clusterImageNameOf,
  clusterImages,
  deletedClaims,
  deletedNamespaces,
  savedObjectsSecretType,
} from "#api/index.ts";
import * as limits from "#control/controllers/namespace/deleted-namespaces.ts";
import { claimOf, type Site, startSite, statefulSet } from "./harness.ts";

setDefaultTimeout(120_000);
afterEach(() => mock.restore());

const password = btoa("correct horse");
const secret = { apiVersion: "v1", kind: "Secret", metadata: { name: "db" }, data: { password } };
const digest = `sha256:${"a".repeat(64)}`;
const reference = "kubun.local/ns/shop/web:1";

const bindingOf = (user: string, role: string) => ({
  apiVersion: "rbac.authorization.k8s.io/v1",
  kind: "RoleBinding",
  metadata: { name: user },
  roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: role },
  subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: user }],
});

/** Has a StatefulSet, a pod without a controller, a claim that no pod has used, a Secret and an image. */
async function startShop(): Promise<Site> {
  const site = await startSite();
  await site.until(() => site.cluster.apply([statefulSet, secret, claimOf("unused")], { namespace: "shop" }));
  (await site.container("shop/db-0")).writeFile("/data/rows", "orders");
  await site.fill("shop", claimOf("uploads"), "pictures");
  await site.client.create(clusterImages, {
    metadata: { name: clusterImageNameOf(reference, "amd64") },
    spec: { reference, architecture: "amd64", id: digest, digest, sizeBytes: 1, nodeName: "m1", nodeRole: "server" },
  });
  return site;
}

const imagesOf = async ({ client }: Site) =>
  (await client.list(clusterImages, {})).items.map(({ spec }) => spec.reference);

const savedSecretsOf = async ({ client }: Site) =>
  (await client.list(resources.secrets, { namespace: "kube-system" })).items.filter(
    ({ type }) => type === savedObjectsSecretType,
  );

async function expectNoRecords(site: Site): Promise<void> {
  await site.until(async () => (await savedSecretsOf(site)).length + (await site.records()).length === 0);
  await site.until(async () => (await imagesOf(site)).every((each) => each === reference));
  expect((await site.client.list(deletedNamespaces, {})).items).toEqual([]);
}

async function expectShop(site: Site): Promise<void> {
  expect([await site.rowsOf("shop/db-0"), await site.rowsOf("shop/uploads")]).toEqual(["orders", "pictures"]);
  expect((await site.client.get(resources.secrets, { namespace: "shop", name: "db" })).data).toEqual({ password });
  expect(await imagesOf(site)).toContain(reference);
}

test("one command brings back a namespace with its objects, files and images", async () => {
  await using site = await startShop();
  await site.must("label namespace shop team=a");
  expect((await site.run("delete namespace shop")).errors).toContain("agent undelete namespace shop\n");
  expect(site.running.size).toBe(0);
  expect(await imagesOf(site)).not.toContain(reference);
  expect(await site.must("undelete")).toMatch(/namespace\/shop +Kept/);
  expect(await site.must("undelete ns shop --dry-run")).toContain("the files of 2 of its 2 claims");
  expect((await site.run("undelete pvc uploads -n shop")).errors).toContain('"agent undelete namespace shop"');

  expect(await site.must("undelete namespace shop")).toMatch(
    /^namespace\/shop is back, with \d+ objects and the files of 2 claims\n$/,
  );
  await expectShop(site);
  expect((await site.client.get(resources.namespaces, { name: "shop" })).metadata.labels?.["team"]).toBe("a");
  expect(await site.readClaim("unused")).toBeUndefined();
  await expectNoRecords(site);
  expect(await site.must("undelete namespace shop")).toContain("is back already");

  await site.must("delete namespace shop --no-wait");
  await site.must("undelete namespace shop");
  await expectShop(site);
});

test("an undelete that is interrupted at any write finishes when it is repeated", async () => {
  await using site = await startShop();
  for (let allowed = 0; ; allowed++) {
    await site.must("delete namespace shop");
    let writes = 0;
    const before = ({ method }: Request) => {
      if (method !== "GET") writes++;
      if (writes > allowed) throw new Error("the connection is lost");
    };
    const { code } = await site.run("undelete namespace shop", { before });
    if (code !== 0) await site.must("undelete namespace shop");
    await expectShop(site);
    if (code === 0) return expect(allowed).toBeGreaterThan(8);
  }
}, 600_000);

test("a later namespace of the same name gets nothing, and its users can bring nothing back", async () => {
  await using site = await startShop();
  await site.must("delete namespace shop");
  await site.cluster.clock.advance("5s");
  await site.addNamespace("shop");
  await site.cluster.apply(bindingOf("newcomer", "admin"), { namespace: "shop" });
  await site.fill("shop", claimOf("uploads"), "later");
  await site.cluster.apply(statefulSet, { namespace: "shop" });
  expect(await site.rowsOf("shop/db-0")).toBeUndefined();

  for (const line of [
    "undelete",
    "undelete pvc data-db-0 -n shop",
    "undelete namespace shop",
    "erase namespace shop --yes",
  ])
    expect((await site.run(line, { as: "newcomer" })).errors).toContain("only a cluster administrator");
  expect((await site.run("undelete pvc data-db-0 -n shop")).errors).toContain("belonged to an earlier namespace");
  const { errors } = await site.run("undelete namespace shop");
  expect(errors).toContain("another namespace is named shop now");
  expect((await site.client.list(resources.secrets, { namespace: "shop" })).items).toEqual([]);

  await site.must("delete namespace shop");
  await site.must(/"agent (undelete [^"]+)"/.exec(errors)![1]!);
  await expectShop(site);
  expect((await site.client.list(resources.roleBindings, { namespace: "shop" })).items).toEqual([]);
});

test("the Secrets of kube-system neither reveal the saved objects, nor can they be changed unnoticed", async () => {
  await using site = await startShop();
  await site.must("delete namespace shop");
  const [{ metadata, data, type }] = (await savedSecretsOf(site)) as [
    Awaited<ReturnType<typeof savedSecretsOf>>[number],
  ];
  const bytes = Uint8Array.fromBase64(data!["objects"]!);
  expect(Buffer.from(bytes).includes(password)).toBe(false);
  expect(() => JSON.parse(new TextDecoder().decode(inflateSync(bytes)))).toThrow();

  const { name, namespace } = metadata;
  await site.client.delete(resources.secrets, { name, namespace });
  const objects = bytes.with(-1, bytes.at(-1)! ^ 1).toBase64();
  await site.client.create(resources.secrets, { metadata: { name, namespace }, type, data: { ...data, objects } });
  expect((await site.run("undelete namespace shop")).errors).toContain("failed to read the saved objects");
});

test("objects that span several Secrets come back whole", async () => {
  await using site = await startSite();
  const data = { text: "가".repeat(300_000) };
  for (const name of ["a", "b", "c"])
    await site.client.create(resources.configMaps, { metadata: { namespace: "shop", name }, data });
  await site.must("delete namespace shop");
  expect(await savedSecretsOf(site)).toHaveLength(3);
  await site.must("undelete namespace shop");
  const { items } = await site.client.list(resources.configMaps, { namespace: "shop" });
  expect(items.filter((each) => each.data?.["text"] === data.text)).toHaveLength(3);
});

test("a claim whose files are gone is named, and its pod does not start on an empty volume", async () => {
  await using site = await startShop();
  await site.must("delete namespace shop");
  const record = await site.until(async () =>
    (await site.records()).find(({ spec }) => spec.claim.metadata.name === "data-db-0"),
  );
  await site.must(`volume delete ${record.spec.directories[0]} --yes`);
  const { code, out, errors } = await site.run("undelete namespace shop");
  expect([code, out]).toEqual([1, expect.stringContaining("is partly back")]);
  expect(errors).toContain("the files of the claim data-db-0 are no longer on the node m2");
  expect(await site.rowsOf("shop/uploads")).toBe("pictures");
  await site.cluster.clock.advance("30s");
  expect(site.running.has("shop/db-0")).toBe(false);
});

test("a claim that was deleted before its namespace stays deleted, and can follow it", async () => {
  await using site = await startShop();
  await site.deleteClaim("uploads");
  await site.cluster.clock.advance("5s");
  await site.must("delete namespace shop");
  const { errors } = await site.run("undelete namespace shop");
  expect(await site.must("get pvc -n shop")).not.toContain("uploads");
  await site.must(/: agent (undelete .*)/.exec(errors)![1]!);
  expect(await site.readClaim("uploads")).toBe("pictures");
});

test("a claim that is deleted together with its namespace comes back with it", async () => {
  await using site = await startShop();
  await site.must("delete pvc uploads -n shop --no-wait");
  await site.must("delete namespace shop");
  await site.must("undelete namespace shop");
  await expectShop(site);
});

test.each(["expires", "is erased"])("nothing is left of a namespace that %s", async (how) => {
  await using site = await startShop();
  if (how === "expires") await site.setRetention("1m");
  await site.must("delete namespace shop");
  await site.until(async () => (await site.client.list(deletedClaims, {})).items.length === 2);
  if (how === "is erased") await site.must("erase namespace shop --yes");
  await expectNoRecords(site);
  expect([await imagesOf(site), await site.directories()]).toEqual([[], []]);
  expect((await site.run("undelete namespace shop")).errors).toContain("no objects are kept");
});

test("a namespace that is too large to save is deleted all the same, and its files are kept", async () => {
  spyOn(limits, "savedBytesMaxOf").mockReturnValue(100);
  await using site = await startShop();
  expect((await site.run("delete namespace shop")).errors).toStartWith(
    "Warning: the objects of shop could not be saved",
  );
  expect(await savedSecretsOf(site)).toEqual([]);
  expect((await site.run("undelete namespace shop")).errors).toContain("even when compressed");

  await site.addNamespace("shop");
  const { errors } = await site.run("undelete pvc uploads -n shop");
  await site.must(/"agent (volume restore [^"]+)"/.exec(errors)![1]!.replace("NAMESPACE/CLAIM", "shop/uploads"));
  expect(await site.readClaim("uploads")).toBe("pictures");
});

test("with retention off, nothing of a namespace is saved", async () => {
  await using site = await startShop();
  await site.setRetention("off");
  expect((await site.run("delete namespace shop")).errors).toBe("");
  expect([await savedSecretsOf(site), await imagesOf(site)]).toEqual([[], []]);
});

test("a user of the namespace is told whom to ask", async () => {
  await using site = await startShop();
  await site.cluster.apply(bindingOf("editor", "edit"), { namespace: "shop" });
  const { errors } = await site.run("delete pod/uploads pvc/uploads -n shop", { as: "editor" });
  expect(errors).toBe(
    "If this was a mistake, ask an administrator soon to run:\n  agent undelete pvc uploads -n shop\n",
  );
});
