/** Tests the limit on each kind of memory that a client can make the API server retain (docs/reference/memory.md). */
import { describe, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:http2";
import { requestSizeMaxBytes } from "#store/mvcc/index.ts";
import { listenLocally, testPki } from "../integration/apiserver/certificates.ts";
import { configMap, defaultConfigMapsPath } from "../integration/apiserver/fixtures.ts";
import { startServer, type TestServer } from "../integration/apiserver/harness.ts";

const mebibyte = 1024 * 1024;
const large = (name: string, bytes = 900_000) => configMap(name, {}, { x: "y".repeat(bytes) });

describe("the per-connection memory limit", () => {
  /** Returns a client with a zero flow control window, which never reads a response body. */
  async function stalledClient(api: TestServer) {
    const { ca, admin } = await testPki();
    const listener = await listenLocally(api, { heldBytesMax: 16 * mebibyte });
    const tls = { ca: ca.certificate, cert: admin.certificate, key: admin.key };
    const session = connect(`https://127.0.0.1:${listener.port}`, { ...tls, settings: { initialWindowSize: 0 } });
    session.on("error", () => undefined);
    return {
      closed: new Promise((resolve) => session.once("close", resolve)),
      /** Returns false if the connection closes before the response headers arrive. */
      get: (path: string) =>
        new Promise<boolean>((resolve) => {
          if (session.destroyed) return resolve(false);
          const stream = session.request({ ":path": path });
          stream.on("response", () => resolve(true)).on("close", () => resolve(false));
          stream.on("error", () => undefined);
        }),
      async [Symbol.asyncDispose]() {
        session.destroy();
        await listener.close();
      },
    };
  }

  async function answeredOf(count: number, get: () => Promise<boolean>): Promise<number> {
    let answered = 0;
    while (answered < count && (await get())) answered++;
    return answered;
  }

  test("closes a connection with too many unread responses", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, large("large"));
    await using client = await stalledClient(api);
    expect(await answeredOf(20, () => client.get(`${defaultConfigMapsPath}/large`))).toBeWithin(3, 10);
    await client.closed;
  });

  test("closes a connection whose watches have large headers", async () => {
    await using api = await startServer();
    await using client = await stalledClient(api);
    const path = `${defaultConfigMapsPath}?watch=1&pad=${"x".repeat(50_000)}`;
    expect(await answeredOf(200, () => client.get(path))).toBeWithin(30, 50);
    await client.closed;
  });

  test("does not count responses that the client has read", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, large("large"));
    const { ca, admin } = await testPki();
    const listener = await listenLocally(api, { heldBytesMax: 8 * mebibyte });
    const session = connect(`https://127.0.0.1:${listener.port}`, {
      ca: ca.certificate,
      cert: admin.certificate,
      key: admin.key,
    });
    for (let count = 0; count < 30; count++) {
      await once(
        session.request({ ":path": `${defaultConfigMapsPath}/large?pad=${"x".repeat(50_000)}` }).resume(),
        "end",
      );
    }
    expect(session.destroyed).toBe(false);
    session.destroy();
    await listener.close();
  });
});

test("when lagging watches together exceed the memory limit, the earliest is closed", async () => {
  await using api = await startServer({ limits: { watchBacklogBytesMax: 4 * mebibyte } });
  const ended = async () => /reason="slow"\} (\d+)/.exec((await api.call("GET", "/metrics")).text)?.[1] ?? "0";
  async function lag(name: string, watches: number): Promise<void> {
    for (let count = 0; count < watches; count++) {
      await api.watch(`${defaultConfigMapsPath}?watch=1&fieldSelector=metadata.name%3D${name}`);
    }
    await api.call("POST", defaultConfigMapsPath, large(name, 500_000));
    for (let size = 1; size <= 6; size++)
      await api.call("PUT", `${defaultConfigMapsPath}/${name}`, large(name, 500_000 + size));
  }
  await lag("shared", 10);
  expect(await ended()).toBe("0");
  await lag("other", 1);
  expect(await ended()).toBe("10");
});

test("a watch selector with a thousand requirements is rejected, because every write would evaluate it", async () => {
  await using api = await startServer();
  const selector = Array.from({ length: 1_000 }, (_, index) => `k${index}`).join();
  expect((await api.call("GET", `${defaultConfigMapsPath}?watch=1&labelSelector=${selector}`)).code).toBe(400);
  expect((await api.call("GET", `${defaultConfigMapsPath}?labelSelector=${selector}`)).code).toBe(200);
});

describe("a batch", () => {
  const batches = "/apis/kubun.dev/v1alpha1/batch";

  test("of small patches to a large object succeeds with a small response", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, large("large"));
    const item = {
      method: "PATCH",
      path: `${defaultConfigMapsPath}/large`,
      contentType: "application/merge-patch+json",
      body: {},
    };
    const { body, text } = await api.call("POST", batches, { items: Array.from({ length: 40 }, () => item) });
    expect(new Set(body.items.map(({ code }: { code: number }) => code))).toEqual(new Set([200]));
    expect(text.length).toBeWithin(16 * mebibyte, 18 * mebibyte);
  });

  test("to an unknown path returns 404 and adds no metric series", async () => {
    await using api = await startServer();
    for (const path of [batches.replace("v1alpha1", "invented"), `${batches}/name/invented`]) {
      expect((await api.call("POST", path, { items: [] })).code).toBe(404);
    }
    expect((await api.call("GET", "/metrics")).text).not.toContain("invented");
  });
});

test("a full store rejects creates and growing updates until a deletion frees space", async () => {
  await using api = await startServer({ limits: { storeBytesMax: 5 * mebibyte } });
  const create = (name: string, bytes?: number) => api.call("POST", defaultConfigMapsPath, large(name, bytes));
  await api.call("POST", defaultConfigMapsPath, configMap("held", { finalizers: ["example.com/hold"] }));
  expect(api.server.storeProblem()).toBeUndefined();
  for (const name of "abcde") expect((await create(name)).code).toBe(201);
  await api.call("GET", defaultConfigMapsPath);
  const refused = await create("f");
  expect([refused.code, refused.body.message]).toEqual([403, expect.stringContaining("the store is full at 5 MiB")]);
  expect(api.server.storeProblem()).toEqual({
    code: "StoreNearlyFull",
    detail: expect.stringMatching(/of 5 MiB.*configmaps have 4 MiB/),
  });
  for (let count = 0; (await create(`small-${count}`, 10_000)).code === 201; count++) expect(count).toBeLessThan(100);

  const replace = async (bytes: number) =>
    (await api.call("PUT", `${defaultConfigMapsPath}/a`, large("a", bytes))).code;
  expect([await replace(1_000_000), await replace(901_000)]).toEqual([403, 200]);
  const ofSystem = await api.call("POST", "/api/v1/namespaces/kube-system/configmaps", large("own", 50_000));
  expect(ofSystem.code).toBe(201);
  for (const name of ["held", "b", "c"])
    expect((await api.call("DELETE", `${defaultConfigMapsPath}/${name}`)).code).toBe(200);
  await api.call("GET", defaultConfigMapsPath);
  expect(api.server.storeProblem()).toBeUndefined();
  expect((await create("f")).code).toBe(201);
});

test("an object that is being deleted leaves room for its re-encryption", async () => {
  await using api = await startServer();
  const path = `${defaultConfigMapsPath}/held`;
  await api.call("POST", defaultConfigMapsPath, configMap("held", { finalizers: ["example.com/hold"] }));
  await api.call("DELETE", path);
  const name = "x".repeat(requestSizeMaxBytes / 2 - 1_000);
  const grow = async (uid: string) => {
    const metadata = { ownerReferences: [{ apiVersion: "v1", kind: "A", uid, name }] };
    const headers = { "content-type": "application/strategic-merge-patch+json" };
    return (await api.call("PATCH", path, { metadata }, { headers })).code;
  };
  expect([await grow("1"), await grow("2")]).toEqual([200, 413]);
});
