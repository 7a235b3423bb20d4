/** Tests how store failures and other faults appear to clients. */
import { describe, expect, test } from "bun:test";
import { createFakeWorld, mulberry32 } from "#lib/base/fake-world.ts";
import { createMemoryStorage, StorageError } from "#store/mvcc/index.ts";
import { configMap, defaultConfigMapsPath, mergePatch } from "./fixtures.ts";
import { createFaultyStorage } from "./faulty-storage.ts";
import { startServer } from "./harness.ts";

describe("storage faults", () => {
  test.each([
    ["OutcomeUnknown", 504, "Timeout"],
    ["NotLeader", 500, "ServerTimeout"],
    ["TooLarge", 413, "RequestEntityTooLarge"],
    ["NoSpace", 503, "ServiceUnavailable"],
    ["Closed", 503, "ServiceUnavailable"],
  ] as const)("%s is answered with %d %s", async (type, code, reason) => {
    const { storage, faults } = createFaultyStorage();
    await using api = await startServer({ storage });
    faults.txn = () => Promise.reject(new StorageError(type, "planted"));
    const answer = await api.call("POST", defaultConfigMapsPath, configMap("a"));
    expect([answer.code, answer.body.kind, answer.body.reason]).toEqual([code, "Status", reason]);
  });

  test("an unknown error is logged and answered with 500", async () => {
    const world = createFakeWorld();
    const { storage, faults } = createFaultyStorage();
    await using api = await startServer({ storage, world });
    faults.txn = () => Promise.reject(new TypeError("planted"));
    const { code, body } = await api.call("POST", defaultConfigMapsPath, configMap("a"));
    expect([code, body.reason, body.message]).toEqual([500, "InternalError", "Internal error occurred: planted"]);
    expect(world.logs.filter((record) => record.level === "error").map((record) => record.message)).toEqual([
      "request failed",
    ]);
    expect((await api.call("GET", "/metrics")).text).toContain("apiserver_request_panics_total 1");
    delete faults.txn;
    expect((await api.call("POST", defaultConfigMapsPath, configMap("a"))).code).toBe(201);
  });

  test("a closed storage watch terminates client watches, which can then resume", async () => {
    const { storage, watches } = createFaultyStorage();
    await using api = await startServer({ storage });
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const from = (await api.call("GET", defaultConfigMapsPath)).body.metadata.resourceVersion;
    const watch = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${from}`);
    watches[0]!.fail();
    await api.call("POST", defaultConfigMapsPath, configMap("b"));
    expect(await watch.next()).toBeUndefined();
    const { body } = await api.call("GET", defaultConfigMapsPath);
    expect(body.items.length).toBe(2);
    expect(watches.length).toBe(2);
    const late = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${from}`);
    expect(await late.names(1)).toEqual(["ADDED b"]);
  });

  test("quorum loss fails /readyz, and only an unreadable store fails /livez", async () => {
    const { storage, faults } = createFaultyStorage();
    await using api = await startServer({ storage });
    const refuse = () => Promise.reject(new StorageError("NotLeader", "planted"));
    const own = await storage.range({ key: "/registry/health" });
    faults.range = refuse;
    expect((await api.call("GET", "/livez")).code).toBe(500);
    faults.range = ({ serializable }) => (serializable ? Promise.resolve(own) : refuse());
    expect((await api.call("GET", "/livez")).code).toBe(200);
    const ready = await api.call("GET", "/readyz");
    expect(ready.code).toBe(500);
    expect(ready.text).toContain("[-]etcd failed: planted");
    expect((await api.call("GET", "/readyz?exclude=etcd")).code).toBe(200);
  });

  test("two servers on one store serve the same objects", async () => {
    await using first = await startServer();
    const { revision } = first.storage;
    await using second = await startServer({ storage: first.storage });
    // The second server does not recreate the bootstrap objects.
    expect(first.storage.revision).toBe(revision);
    await first.call("POST", defaultConfigMapsPath, configMap("a"));
    expect((await second.call("GET", defaultConfigMapsPath)).body.items.length).toBe(1);
    const services = await second.call("GET", "/api/v1/namespaces/default/services");
    expect(services.body.items.length).toBe(1);
  });
});

describe("overload", () => {
  test("requests over the limit get 429 with Retry-After", async () => {
    await using api = await startServer({ limits: { inFlightMax: 0, queueWaitMs: 0 } });
    const { code, body, headers } = await api.call("GET", defaultConfigMapsPath, undefined, {
      user: { username: "x", groups: [] },
    });
    expect([code, body.reason, headers.get("retry-after")]).toEqual([429, "TooManyRequests", "1"]);
    expect((await api.call("GET", "/metrics")).text).toContain('apiserver_request_terminations_total{code="429"} 1\n');
    expect((await api.call("GET", "/livez", undefined, { user: null })).code).toBe(200);
  });
});

describe("events", () => {
  test("expire after an hour", async () => {
    const world = createFakeWorld();
    await using api = await startServer({ world, storage: createMemoryStorage(world) });
    const events = "/api/v1/namespaces/default/events";
    const involvedObject = { kind: "Pod", namespace: "default", name: "p" };
    await api.call("POST", events, { metadata: { name: "e" }, involvedObject, reason: "R", type: "Normal" });
    await world.advance(3_500_000);
    expect((await api.call("GET", events)).body.items.length).toBe(1);
    await world.advance(200_000);
    expect((await api.call("GET", events)).body.items.length).toBe(0);
  });
});

describe("watch consistency", () => {
  test.each([1, 2, 3, 4, 5])("seed %d: replaying the events reproduces the list", async (seed) => {
    const random = mulberry32(seed);
    const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
    await using api = await startServer();
    const selectors = [
      "",
      "labelSelector=color%3Dred",
      "labelSelector=color!%3Dred",
      "fieldSelector=metadata.name%3Dn1",
    ];
    const watches = await Promise.all(selectors.map((selector) => api.watch(`${defaultConfigMapsPath}?${selector}`)));
    const work = Array.from({ length: 6 }, async () => {
      for (let step = 0; step < 25; step++) {
        const name = `n${Math.floor(random() * 6)}`;
        const labels = { color: pick(["red", "green", null]) };
        const action = random();
        if (action < 0.4)
          await api.call("POST", defaultConfigMapsPath, configMap(name, { labels: { color: pick(["red", "green"]) } }));
        else if (action < 0.75)
          await api.call("PATCH", `${defaultConfigMapsPath}/${name}`, { metadata: { labels } }, mergePatch);
        else await api.call("DELETE", `${defaultConfigMapsPath}/${name}`);
      }
    });
    await Promise.all(work);
    await api.call("POST", defaultConfigMapsPath, configMap("n1", { labels: { color: "red" } }));
    const lists = await Promise.all(
      selectors.map((selector) => api.call("GET", `${defaultConfigMapsPath}?${selector}`)),
    );
    await api.server.close();
    for (const [index, watch] of watches.entries()) {
      const state = new Map<string, unknown>();
      let last = 0;
      for (let event = await watch.next(); event !== undefined; event = await watch.next()) {
        const { name, resourceVersion } = event.object.metadata;
        expect(Number(resourceVersion)).toBeGreaterThan(last);
        last = Number(resourceVersion);
        expect([event.type, state.has(name)]).toEqual([event.type, event.type !== "ADDED"]);
        if (event.type === "DELETED") state.delete(name);
        else state.set(name, event.object);
      }
      const byName = [...state].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, object]) => object);
      const listed = lists[index]!.body.items.map((item: object) => ({ apiVersion: "v1", kind: "ConfigMap", ...item }));
      expect(byName).toEqual(listed);
    }
  });
});
