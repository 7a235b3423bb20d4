/** Tests in-process clients, which share the objects in events and lists with the API server. */
import { expect, test } from "bun:test";
import type { ApiError } from "#api/index.ts";
import { resourceReferences, type WatchEvent } from "#api/client/index.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { clearCaches } from "#lib/cache/index.ts";
import { until } from "../../support/eventually.ts";
import { configMap, defaultConfigMapsPath, defaultPodsPath, mergePatch, pod, serviceAccount } from "./fixtures.ts";
import { createLocalClient } from "#api/client/io.ts";
import { createFaultyStorage } from "./faulty-storage.ts";
import { admin, startServer } from "./harness.ts";

const { configMaps: resource } = resourceReferences;

async function take(events: AsyncIterable<WatchEvent<ConfigMap>>, count: number): Promise<WatchEvent<ConfigMap>[]> {
  const taken: WatchEvent<ConfigMap>[] = [];
  for await (const event of events) if (taken.push(event) === count) break;
  return taken;
}

test("a watch event is decoded once for all in-process clients, and matches what remote clients receive", async () => {
  await using api = await startServer();
  const { client } = api;
  await api.call("POST", defaultConfigMapsPath, configMap("before"));
  const { resourceVersion } = (await client.list(resource)).metadata;
  const abort = new AbortController();
  const watches = [0, 1].map(() => take(client.watch(resource, { resourceVersion, signal: abort.signal }), 3));
  const selected = take(client.watch(resource, { resourceVersion, labelSelector: "new=yes", signal: abort.signal }), 2);
  const elsewhere = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${resourceVersion}`);
  await api.call("POST", defaultConfigMapsPath, configMap("new", { labels: { new: "yes" } }));
  await api.call("PATCH", `${defaultConfigMapsPath}/new`, { metadata: { labels: { new: "no" } } }, mergePatch);
  await api.call("DELETE", `${defaultConfigMapsPath}/new`);
  const [first, second] = await Promise.all(watches);
  expect(first!.map(({ type }) => type)).toEqual(["ADDED", "MODIFIED", "DELETED"]);
  expect(first![1]!.object).toBe(second![1]!.object);
  for (const { type, object } of first!) {
    // managedFields would only use memory here.
    expect(object.metadata.managedFields).toBeUndefined();
    const said = (await elsewhere.next())!;
    delete said.object.metadata.managedFields;
    expect(said).toEqual({ type, object });
  }
  // When an object stops matching the selector, the watch gets DELETED with the new resourceVersion.
  const [, gone] = await selected;
  expect([gone!.type, gone!.object.metadata.labels]).toEqual(["DELETED", { new: "yes" }]);
  expect(gone!.object.metadata.resourceVersion).toBe(first![1]!.object.metadata.resourceVersion);
  abort.abort();
});

test("a metadata-only event matches what remote clients receive", async () => {
  await using api = await startServer();
  const { client } = api;
  const { resourceVersion } = (await client.list(resource)).metadata;
  const taking = take(client.watch(resource, { resourceVersion, metadataOnly: true }), 2);
  const accept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
  const elsewhere = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${resourceVersion}`, {
    headers: { accept },
  });
  await api.call("POST", defaultConfigMapsPath, configMap("new"));
  await api.call("DELETE", `${defaultConfigMapsPath}/new`);
  for (const event of await taking) {
    const said = (await elsewhere.next())!;
    delete said.object.metadata.managedFields;
    expect([event.object.kind, event]).toEqual(["PartialObjectMetadata", said as never]);
  }
});

test("lists and watch events share objects for read-only clients", async () => {
  await using api = await startServer();
  const { client } = api;
  const watch = take(client.watch(resource, {}), 1);
  await api.call("POST", defaultConfigMapsPath, configMap("a"));
  const [event] = await watch;
  const shared = await client.list(resource, { isShared: true });
  expect(shared.items).toHaveLength(1);
  expect(shared.items[0]).toBe(event!.object);
  const own = await client.list(resource);
  expect(own.items[0]).not.toBe(event!.object);
  expect<unknown>(own.metadata).toEqual(shared.metadata);
  const names = await client.list(resource, { isShared: true, metadataOnly: true });
  expect<unknown>(names.items[0]).toEqual({
    kind: "PartialObjectMetadata",
    apiVersion: "meta.k8s.io/v1",
    metadata: event!.object.metadata,
  });
});

test("a client can shorten its request timeout", async () => {
  const { storage, faults } = createFaultyStorage();
  await using api = await startServer({ storage });
  const txn = storage.txn;
  faults.txn = (request) =>
    request.compare.some(({ key }) => key.endsWith("/stuck")) ? new Promise(() => {}) : txn(request);
  const codeWith = async (timeout: string) =>
    (await api.call("POST", `${defaultConfigMapsPath}?timeout=${timeout}`, configMap("stuck"))).code;
  expect([await codeWith("10ms"), await codeWith("soon")]).toEqual([504, 400]);
});

test("each batched write completes or times out independently", async () => {
  const { storage, faults } = createFaultyStorage();
  const txn = storage.txn;
  const world = createFakeWorld();
  await using api = await startServer({ world, storage, limits: { requestTimeoutMs: 200 } });
  const transport = (request: Request) => api.server.handle(request, admin);
  const client = createLocalClient({ transport, userAgent: "test" });
  const release = Promise.withResolvers<void>();
  faults.txn = (request) =>
    request.compare.some(({ key }) => key.endsWith("/stuck")) ? release.promise.then(() => txn(request)) : txn(request);
  const sent = ["a", "stuck", "b"].map((name) => configMap(name, { namespace: "default", labels: undefined }));
  const before = structuredClone(sent);
  const [a, stuck, b] = sent.map((each) => client.create(resource, each as ConfigMap));
  const code = stuck!.catch((error: unknown) => (error as ApiError).code);
  for (const name of ["a", "b"])
    await until(async () => (await api.call("GET", `${defaultConfigMapsPath}/${name}`)).code === 200);
  await world.advance(201);
  expect([await a, await b].map((made) => made!.metadata.name)).toEqual(["a", "b"]);
  expect(await code).toBe(504);
  expect(sent).toEqual(before);
  release.resolve();
});

test("objects shared by in-process clients are frozen in tests", async () => {
  await using api = await startServer();
  const { client } = api;
  await api.call("POST", defaultConfigMapsPath, configMap("a"));
  const [object] = (await client.list(resource, { isShared: true })).items;
  expect(() => (object!.data!["key"] = "other")).toThrow(TypeError);
});

test("in-process lists share the current version of a pod, even after the caches have expired", async () => {
  await using api = await startServer();
  const { client } = api;
  const listPod = async () => (await client.list(resourceReferences.pods, { isShared: true })).items[0]!;
  await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);
  await api.call("POST", defaultPodsPath, pod("a"));
  const first = await listPod();
  clearCaches();
  expect(await listPod()).toBe(first);
  const { body } = await api.call("PATCH", `${defaultPodsPath}/a`, { metadata: { labels: { on: "yes" } } }, mergePatch);
  delete body.metadata.managedFields;
  expect(body).toEqual(await listPod());
});
