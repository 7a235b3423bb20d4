/** Several API servers with one store. All of them serve the same custom resources. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mergePatch } from "../apiserver/fixtures.ts";
import { createFaultyStorage } from "../apiserver/faulty-storage.ts";
import { startServer, type TestServer } from "../apiserver/harness.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  createCrd,
  thingCrd,
  crdCollectionPath,
  specSchema,
  startCustomCluster,
  stringJsonSchema,
  thing,
  thingsPath,
  deleteCrd,
  crdVersion,
} from "./definitions.ts";

let cluster: TestCluster;
let other: TestServer;
let watches: ReturnType<typeof createFaultyStorage>["watches"];

beforeAll(async () => {
  cluster = await startCustomCluster();
  const { storage, ...faults } = createFaultyStorage(cluster.api.storage);
  watches = faults.watches;
  other = await startServer({ storage });
});
afterAll(async () => {
  await other.server.close();
  await cluster[Symbol.asyncDispose]();
});

const schema = (name: string) => specSchema({ [name]: stringJsonSchema });

test("other servers start and stop serving a kind at the same time", async () => {
  const group = "two.example.com";
  const { metadata } = await createCrd(cluster, thingCrd(group, [crdVersion("v1", schema("a"))]));
  const made = await other.call("POST", thingsPath(group), thing(group, "one", { spec: { a: "1", b: "2" } }));
  expect([made.code, made.body.spec]).toEqual([201, { a: "1" }]);
  expect((await cluster.api.call("GET", `${thingsPath(group)}/one`)).body).toEqual(made.body);

  const watch = await other.watch(thingsPath(group));
  expect(await watch.next()).toMatchObject({ type: "ADDED", object: { metadata: { name: "one" } } });
  const spec = { versions: [{ ...crdVersion("v1", schema("b")), storage: true }] };
  await cluster.api.call("PATCH", `${crdCollectionPath}/${metadata.name}`, { spec }, mergePatch);
  expect(await watch.next()).toBeUndefined();
  const changed = await other.call("POST", thingsPath(group), thing(group, "two", { spec: { a: "1", b: "2" } }));
  expect(changed.body.spec).toEqual({ b: "2" });

  const last = await other.watch(`${thingsPath(group)}?resourceVersion=${changed.body.metadata.resourceVersion}`);
  await deleteCrd(cluster, metadata.name);
  expect(await last.names(9)).toEqual(["DELETED one", "DELETED two"]);
  expect((await other.call("GET", thingsPath(group))).code).toBe(404);
});

test("a server catches up on CRD changes after reconnecting", async () => {
  const kept = "kept.example.com";
  const gone = "gone.example.com";
  const come = "come.example.com";
  await createCrd(cluster, thingCrd(kept, [crdVersion("v1", schema("a"))]));
  const { metadata } = await createCrd(cluster, thingCrd(gone, [crdVersion("v1", schema("a"))]));
  expect((await other.call("GET", thingsPath(gone))).code).toBe(200);
  watches.at(-1)!.fail();
  await deleteCrd(cluster, metadata.name);
  await createCrd(cluster, thingCrd(come, [crdVersion("v1", schema("a"))]));
  // Lists wait until the server is up to date. Earlier requests use the old state.
  await other.call("GET", "/api/v1/namespaces");
  const codes = [kept, gone, come].map(async (group) => (await other.call("GET", thingsPath(group))).code);
  expect(await Promise.all(codes)).toEqual([200, 404, 200]);
});

test("a server that starts later serves existing kinds at once", async () => {
  const group = "late.example.com";
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", schema("a"))]));
  await cluster.api.call("POST", thingsPath(group), thing(group, "one", { spec: { a: "1" } }));
  const late = await startServer({ storage: cluster.api.storage });
  expect((await late.call("GET", thingsPath(group))).body.items).toHaveLength(1);
  await late.server.close();
});
