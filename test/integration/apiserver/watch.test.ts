import { describe, expect, spyOn, test } from "bun:test";
import { createSystemWorld } from "#lib/base/io.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { configMap, defaultConfigMapsPath, mergePatch, pod, defaultPodsPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const label = (api: TestServer, name: string, value: string | null) =>
  api.call("PATCH", `${defaultConfigMapsPath}/${name}`, { metadata: { labels: { on: value } } }, mergePatch);

describe("watch", () => {
  test("without a resourceVersion sends initial events, then changes", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const watch = await api.watch(defaultConfigMapsPath);
    expect(watch.response.headers.get("content-type")).toBe("application/json");
    await api.call("POST", defaultConfigMapsPath, configMap("b"));
    await api.call("PATCH", `${defaultConfigMapsPath}/b`, { data: { x: "1" } }, mergePatch);
    await api.call("DELETE", `${defaultConfigMapsPath}/a`);
    expect(await watch.names(4)).toEqual(["ADDED a", "ADDED b", "MODIFIED b", "DELETED a"]);
    watch.close();
  });

  test("from a resourceVersion sends exactly the later changes", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const from = (await api.call("GET", defaultConfigMapsPath)).body.metadata.resourceVersion;
    await api.call("POST", defaultConfigMapsPath, configMap("b"));
    await api.call("DELETE", `${defaultConfigMapsPath}/a`);
    const watch = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${from}`);
    const added = await watch.next();
    const deleted = await watch.next();
    expect([added?.type, added?.object.metadata.name]).toEqual(["ADDED", "b"]);
    // The event has the last state with the deletion's resourceVersion, so that the client resumes after it.
    expect([deleted?.type, deleted?.object.data]).toEqual(["DELETED", { key: "value" }]);
    expect(Number(deleted?.object.metadata.resourceVersion)).toBe(api.storage.revision);
    watch.close();
  });

  test("from a resourceVersion that this server has not reached sends no older event or bookmark", async () => {
    const world = createFakeWorld();
    await using api = await startServer({ world, limits: { bookmarkIntervalMs: 1_000 } });
    await api.call("POST", defaultConfigMapsPath, configMap("first"));
    const watch = await api.watch(
      `${defaultConfigMapsPath}?allowWatchBookmarks=true&resourceVersion=${api.storage.revision + 2}`,
    );
    await world.advance(1_000);
    for (const name of ["known", "also-known", "new"]) await api.call("POST", defaultConfigMapsPath, configMap(name));
    expect(await watch.names(1)).toEqual(["ADDED new"]);
    watch.close();
  });

  test("with a selector reports objects that start or stop matching", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const watch = await api.watch(`${defaultConfigMapsPath}?labelSelector=on%3Dyes`);
    await label(api, "a", "yes");
    await api.call("PATCH", `${defaultConfigMapsPath}/a`, { data: { x: "1" } }, mergePatch);
    await label(api, "a", "no");
    await label(api, "a", "still-no");
    await label(api, "a", "yes");
    await api.call("DELETE", `${defaultConfigMapsPath}/a`);
    const events = [];
    for (let index = 0; index < 5; index++) events.push(await watch.next());
    expect(events.map((event) => event?.type)).toEqual(["ADDED", "MODIFIED", "DELETED", "ADDED", "DELETED"]);
    // The event has the last matching state, with the resourceVersion of the write that made it stop matching.
    expect([events[2]?.object.metadata.labels, events[2]?.object.data.x]).toEqual([{ on: "yes" }, "1"]);
    const versions = events.map((event) => Number(event?.object.metadata.resourceVersion));
    expect(versions).toEqual([...versions].sort((x, y) => x - y));
    watch.close();
  });

  test("by spec.nodeName reports a pod when it is bound to the node", async () => {
    await using api = await startServer({ admitsPods: true });
    const mine = await api.watch("/api/v1/pods?fieldSelector=spec.nodeName%3Dn1");
    const other = await api.watch("/api/v1/pods?fieldSelector=spec.nodeName%3Dn2");
    for (const name of ["p", "q"]) await api.call("POST", defaultPodsPath, pod(name));
    const bind = (name: string, node: string) =>
      api.call("POST", `${defaultPodsPath}/${name}/binding`, {
        metadata: { name },
        target: { kind: "Node", name: node },
      });
    await bind("p", "n1");
    await bind("q", "n2");
    await api.call("DELETE", `${defaultPodsPath}/p`, { gracePeriodSeconds: 0 });
    expect(await mine.names(2)).toEqual(["ADDED p", "DELETED p"]);
    expect(await other.names(1)).toEqual(["ADDED q"]);
    mine.close();
    other.close();
  });

  test("can select one object by path or by field selector", async () => {
    await using api = await startServer();
    const byField = await api.watch(`${defaultConfigMapsPath}?fieldSelector=metadata.name%3Db`);
    const byPath = await api.watch("/api/v1/watch/namespaces/default/configmaps/b");
    for (const name of ["a", "b", "c"]) await api.call("POST", defaultConfigMapsPath, configMap(name));
    expect(await byField.names(1)).toEqual(["ADDED b"]);
    expect(await byPath.names(1)).toEqual(["ADDED b"]);
    byField.close();
    byPath.close();
  });

  test("of one object with a label selector reports when it starts or stops matching", async () => {
    await using api = await startServer();
    for (const name of ["a", "b"]) await api.call("POST", defaultConfigMapsPath, configMap(name));
    const from = (await api.call("GET", defaultConfigMapsPath)).body.metadata.resourceVersion;
    const one = "fieldSelector=metadata.name%3Da&labelSelector=on%3Dyes";
    const watch = await api.watch(`${defaultConfigMapsPath}?${one}`);
    for (const name of ["b", "a"]) await label(api, name, "yes");
    await label(api, "a", "no");
    const late = await api.watch(`${defaultConfigMapsPath}?${one}&resourceVersion=${from}`);
    for (const each of [watch, late]) {
      expect(await each.names(2)).toEqual(["ADDED a", "DELETED a"]);
      each.close();
    }
  });

  test("many watchers see the same events in the same order", async () => {
    await using api = await startServer();
    const watches = await Promise.all(Array.from({ length: 20 }, () => api.watch(defaultConfigMapsPath)));
    await Promise.all(
      Array.from({ length: 30 }, (_, index) => api.call("POST", defaultConfigMapsPath, configMap(`n${index}`))),
    );
    const seen = await Promise.all(watches.map((watch) => watch.names(30)));
    expect(new Set(seen[0]).size).toBe(30);
    for (const names of seen) expect(names).toEqual(seen[0]!);
    for (const watch of watches) watch.close();
  });

  test("from a resourceVersion older than the watch cache ends with 410", async () => {
    await using api = await startServer({ limits: { watchWindowEvents: 3 } });
    const from = (await api.call("GET", defaultConfigMapsPath)).body.metadata.resourceVersion;
    for (let index = 0; index < 10; index++) await api.call("POST", defaultConfigMapsPath, configMap(`n${index}`));
    const watch = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${from}`);
    const event = await watch.next();
    expect([watch.response.status, event?.type, event?.object.code, event?.object.reason]).toEqual([
      200,
      "ERROR",
      410,
      "Expired",
    ]);
    expect(await watch.next()).toBeUndefined();
  });

  test("can resume from every version in the watch cache, which evicts large objects sooner", async () => {
    await using api = await startServer({ limits: { watchWindowBytes: 100_000 } });
    const big = { x: "y".repeat(20_000) };
    const versions: string[] = [];
    for (let index = 0; index < 30; index++) {
      const { body } = await api.call("POST", defaultConfigMapsPath, configMap(`n${index}`, {}, big));
      versions.push(body.metadata.resourceVersion);
    }
    const seen = await Promise.all(
      versions.slice(0, -1).map(async (version) => {
        const watch = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${version}`);
        const event = await watch.next();
        watch.close();
        return event?.type === "ERROR" ? "gone" : event?.object.metadata.name;
      }),
    );
    const gone = seen.filter((each) => each === "gone").length;
    expect(gone).toBeGreaterThan(20);
    expect(seen.slice(gone)).toEqual(Array.from({ length: 29 - gone }, (_, index) => `n${gone + index + 1}`));
  });

  test("can resume with a backlog larger than the watch buffer", async () => {
    await using api = await startServer({ limits: { watchBufferBytesMax: 100_000 } });
    const from = (await api.call("GET", defaultConfigMapsPath)).body.metadata.resourceVersion;
    const big = { x: "y".repeat(20_000) };
    for (let index = 0; index < 30; index++)
      await api.call("POST", defaultConfigMapsPath, configMap(`n${index}`, {}, big));
    const watch = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${from}`);
    await api.call("DELETE", `${defaultConfigMapsPath}/n0`);
    const seen = await watch.names(31);
    expect([seen.length, seen[0], seen[29], seen[30]]).toEqual([31, "ADDED n0", "ADDED n29", "DELETED n0"]);
    watch.close();
  });

  test("with a selector resumes in order across megabytes of events that do not match", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const from = api.storage.revision;
    for (const name of ["b", "c", "d", "e"])
      await api.call("POST", defaultConfigMapsPath, { ...configMap(name), data: { large: "x".repeat(600_000) } });
    await label(api, "a", "yes");
    const watch = await api.watch(`${defaultConfigMapsPath}?labelSelector=on%3Dyes&resourceVersion=${from}`);
    await api.call("DELETE", `${defaultConfigMapsPath}/a`);
    expect(await watch.names(1)).toEqual(["ADDED a"]);
    expect(await watch.names(1)).toEqual(["DELETED a"]);
    watch.close();
  });

  test("that is rejected is not counted in the metrics", async () => {
    await using api = await startServer();
    await api.call("GET", `${defaultConfigMapsPath}?watch=1&sendInitialEvents=true`);
    const { text } = await api.call("GET", "/metrics");
    expect(text).not.toContain("apiserver_registered_watchers{");
  });

  test("old events are evicted from the watch cache, except for the newest hundred", async () => {
    const world = createFakeWorld();
    await using api = await startServer({ world, limits: { watchWindowMs: 1_000 } });
    const versions: string[] = [];
    const create = async (count: number) => {
      for (let made = 0; made < count; made++) {
        const { body } = await api.call("POST", defaultConfigMapsPath, configMap(`n${versions.length}`));
        versions.push(body.metadata.resourceVersion);
      }
      // The list waits until the cache has the last write.
      await api.call("GET", defaultConfigMapsPath);
    };
    const firstAfter = async (index: number) => {
      const watch = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${versions[index]}`);
      const event = await watch.next();
      watch.close();
      return event?.type === "ERROR" ? "gone" : event?.object.metadata.name;
    };
    await create(10);
    await world.advance(1_000);
    await create(110);
    expect(await firstAfter(0)).toBe("n1");
    await world.advance(1_000);
    expect([await firstAfter(8), await firstAfter(9)]).toEqual(["gone", "n10"]);
    await world.advance(5_000);
    expect([await firstAfter(18), await firstAfter(19)]).toEqual(["gone", "n20"]);
  });

  test("can start at the oldest resourceVersion in the watch cache", async () => {
    await using api = await startServer({ limits: { watchWindowEvents: 3 } });
    const versions: string[] = [];
    for (let index = 0; index < 10; index++) {
      versions.push(
        (await api.call("POST", defaultConfigMapsPath, configMap(`n${index}`))).body.metadata.resourceVersion,
      );
    }
    const watch = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${versions[6]}`);
    expect(await watch.names(3)).toEqual(["ADDED n7", "ADDED n8", "ADDED n9"]);
    watch.close();
  });
});

describe("after a restart, a watch", () => {
  /** Returns the store of a server that has stopped, and a revision from before its last four writes. */
  async function stoppedServer() {
    const api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const from = api.storage.revision;
    await label(api, "a", "yes");
    await api.call("POST", defaultConfigMapsPath, configMap("b"));
    await label(api, "a", "no");
    await api.call("DELETE", `${defaultConfigMapsPath}/b`);
    await api.server.close();
    return { storage: api.storage, from };
  }

  async function firstEvent(api: TestServer, from: number) {
    const watch = await api.watch(`${defaultConfigMapsPath}?resourceVersion=${from}`);
    const { type, object } = (await watch.next())!;
    watch.close();
    return `${type} ${object.reason ?? object.metadata.name}`;
  }

  test.each([
    ["", ["MODIFIED a", "ADDED b", "MODIFIED a", "DELETED b", "MODIFIED a"]],
    ["on=yes", ["ADDED a", "DELETED a", "ADDED a"]],
  ])("with the selector %j resumes with the events that it missed", async (selector, expected) => {
    const { storage, from } = await stoppedServer();
    await using api = await startServer({ storage });
    await label(api, "a", "yes");
    const watch = await api.watch(`${defaultConfigMapsPath}?labelSelector=${selector}&resourceVersion=${from}`);
    expect(await watch.names(expected.length)).toEqual(expected);
    watch.close();
  });

  test("resumes from the store's compact revision, but not from before it", async () => {
    const { storage, from } = await stoppedServer();
    await storage.compact(from + 1);
    await using api = await startServer({ storage });
    expect(await firstEvent(api, from)).toBe("ERROR Expired");
    expect(await firstEvent(api, from + 1)).toBe("ADDED b");
  });

  test("expires if newer events have already left the window", async () => {
    const { storage, from } = await stoppedServer();
    await using api = await startServer({ storage, limits: { watchWindowEvents: 10 } });
    for (let index = 0; index < 20; index++) await label(api, "a", String(index));
    expect(await firstEvent(api, from + 3)).toBe("ERROR Expired");
  });

  test("expires with a warning in the log if the store cannot deliver its history", async () => {
    const { storage, from } = await stoppedServer();
    const world = createFakeWorld();
    await using api = await startServer({ storage, world });
    const watch = storage.watch.bind(storage);
    spyOn(storage, "watch").mockImplementationOnce((request, sink) =>
      watch(request, { ...sink, onEvents: () => sink.onClosed(undefined) }),
    );
    expect(await firstEvent(api, from)).toBe("ERROR Expired");
    expect(world.logs.map(({ message }) => message)).toContain("failed to read past events; clients will relist");
  });

  test("of an encrypted resource expires", async () => {
    const { storage, from } = await stoppedServer();
    await using api = await startServer({ storage, isEncrypted: (key) => key.startsWith("/registry/configmaps/") });
    expect(await firstEvent(api, from)).toBe("ERROR Expired");
  });
});

describe("WatchList", () => {
  const query = "?sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";

  test("sends initial events, the initial-events-end bookmark, then changes", async () => {
    await using api = await startServer();
    for (const name of ["a", "b"]) await api.call("POST", defaultConfigMapsPath, configMap(name));
    const { revision } = api.storage;
    const watch = await api.watch(`${defaultConfigMapsPath}${query}`);
    expect(await watch.names(2)).toEqual(["ADDED a", "ADDED b"]);
    const end = await watch.next();
    expect(end).toEqual({
      type: "BOOKMARK",
      object: {
        kind: "ConfigMap",
        apiVersion: "v1",
        metadata: { resourceVersion: String(revision), annotations: { "k8s.io/initial-events-end": "true" } },
      },
    });
    await api.call("POST", defaultConfigMapsPath, configMap("c"));
    expect(await watch.names(1)).toEqual(["ADDED c"]);
    watch.close();
  });

  test("sends concurrent changes after the bookmark", async () => {
    await using api = await startServer();
    for (let index = 0; index < 50; index++)
      await api.call("POST", defaultConfigMapsPath, configMap(`n${index}`, {}, { x: "y".repeat(20_000) }));
    const watch = await api.watch(`${defaultConfigMapsPath}${query}`);
    await api.call("DELETE", `${defaultConfigMapsPath}/n0`);
    const names = await watch.names(52);
    expect(names.slice(0, 50).every((name) => name.startsWith("ADDED "))).toBe(true);
    expect(names.slice(50)).toEqual(["BOOKMARK", "DELETED n0"]);
    watch.close();
  });

  test.each([
    "sendInitialEvents=true",
    "resourceVersionMatch=NotOlderThan",
    "sendInitialEvents=true&resourceVersionMatch=Exact",
  ])("?%s is rejected", async (wrong) => {
    await using api = await startServer();
    const { code, body } = await api.call("GET", `${defaultConfigMapsPath}?watch=1&${wrong}`);
    expect([code, body.reason]).toEqual([422, "Invalid"]);
  });
});

describe("watch formats", () => {
  test("Table: columns once, one row per event", async () => {
    await using api = await startServer();
    const accept = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json";
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const watch = await api.watch(defaultConfigMapsPath, { headers: { accept } });
    await api.call("POST", defaultConfigMapsPath, configMap("b"));
    const first = await watch.next();
    const second = await watch.next();
    expect([first?.object.kind, first?.object.columnDefinitions.length, first?.object.rows[0].cells[0]]).toEqual([
      "Table",
      3,
      "a",
    ]);
    expect([second?.object.columnDefinitions, second?.object.rows[0].cells[0]]).toEqual([null, "b"]);
    watch.close();
  });

  test("Table: ages are computed for each event", async () => {
    const system = createSystemWorld({ level: "error" });
    let nowMs = system.clock.now();
    const clock = { ...system.clock, now: () => nowMs };
    await using api = await startServer({ world: { ...system, clock } });
    const watch = await api.watch(defaultConfigMapsPath, {
      headers: { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" },
    });
    nowMs += 3_600_000;
    await api.call("POST", defaultConfigMapsPath, configMap("late"));
    expect((await watch.next())?.object.rows[0].cells.at(-1)).toBe("0s");
    nowMs += 60_000;
    await api.call("PATCH", `${defaultConfigMapsPath}/late`, { data: { x: "1" } }, mergePatch);
    expect((await watch.next())?.object.rows[0].cells.at(-1)).toBe("60s");
    watch.close();
  });

  test("PartialObjectMetadata: events contain only metadata", async () => {
    await using api = await startServer();
    const accept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
    const watch = await api.watch(defaultConfigMapsPath, { headers: { accept } });
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const event = await watch.next();
    expect([event?.object.kind, event?.object.metadata.name, event?.object.data]).toEqual([
      "PartialObjectMetadata",
      "a",
      undefined,
    ]);
    watch.close();
  });
});

describe("a watch", () => {
  test("sends bookmarks, then closes after timeoutSeconds", async () => {
    const world = createFakeWorld();
    await using api = await startServer({ world, limits: { bookmarkIntervalMs: 1_000 } });
    const watch = await api.watch(`${defaultConfigMapsPath}?allowWatchBookmarks=true&timeoutSeconds=5`);
    await api.call("POST", "/api/v1/namespaces", { metadata: { name: "elsewhere" } });
    await world.advance(1_000);
    const bookmark = await watch.next();
    expect([bookmark?.type, bookmark?.object.kind, bookmark?.object.metadata]).toEqual([
      "BOOKMARK",
      "ConfigMap",
      { resourceVersion: String(api.storage.revision) },
    ]);
    await world.advance(4_000);
    const rest = await watch.names(100);
    expect(new Set(rest)).toEqual(new Set(["BOOKMARK"]));
  });

  test("closes on server shutdown", async () => {
    await using api = await startServer();
    const watch = await api.watch(defaultConfigMapsPath);
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    await api.server.close();
    expect(await watch.names(10)).toEqual(["ADDED a"]);
    expect((await api.call("GET", "/readyz")).code).toBe(500);
    expect((await api.call("GET", defaultConfigMapsPath)).code).toBe(429);
  });

  test("is closed if its client stops reading, without affecting other watches", async () => {
    await using api = await startServer({ limits: { watchBufferBytesMax: 200_000 } });
    const stuck = await api.watch(defaultConfigMapsPath);
    const healthy = await api.watch(defaultConfigMapsPath);
    for (let index = 0; index < 30; index++) {
      await api.call("POST", defaultConfigMapsPath, configMap(`n${index}`, {}, { x: "y".repeat(20_000) }));
      expect(await healthy.names(1)).toEqual([`ADDED n${index}`]);
    }
    const seen = await stuck.names(100);
    expect(seen.length).toBeLessThan(30);
    const metrics = await api.call("GET", "/metrics");
    expect(metrics.text).toContain('apiserver_terminated_watchers_total{reason="slow"} 1');
    healthy.close();
  });

  test("is removed when its client disconnects", async () => {
    await using api = await startServer();
    const watch = await api.watch(defaultConfigMapsPath);
    const gauge = async () =>
      /^apiserver_watch_cache_watchers (\d+)$/m.exec((await api.call("GET", "/metrics")).text)?.[1];
    expect(await gauge()).toBe("1");
    watch.close();
    expect(await gauge()).toBe("0");
  });
});
