import { describe, expect, test } from "bun:test";
import { constants, gunzipSync } from "node:zlib";
import { configMap, defaultConfigMapsPath, mergePatch, pod, defaultPodsPath } from "./fixtures.ts";
import { startServer, type TestResponse, type TestServer } from "./harness.ts";

const tableAccept =
  "application/json;as=Table;v=v1;g=meta.k8s.io,application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json";

async function withConfigMaps(names: readonly string[]): Promise<TestServer> {
  const api = await startServer();
  for (const name of names)
    await api.call("POST", defaultConfigMapsPath, configMap(name, { labels: { name, set: "all" } }));
  return api;
}

function namesOf({ body }: TestResponse): string[] {
  return body.items.map((item: { metadata: { name: string } }) => item.metadata.name);
}

describe("list", () => {
  test("is in key order, for one namespace or all", async () => {
    await using api = await withConfigMaps(["b", "a", "c"]);
    await api.call("POST", "/api/v1/namespaces/kube-public/configmaps", configMap("z"));
    const one = await api.call("GET", defaultConfigMapsPath);
    expect([one.body.kind, one.body.apiVersion, namesOf(one)]).toEqual(["ConfigMapList", "v1", ["a", "b", "c"]]);
    expect(one.body.metadata.resourceVersion).toBe(String(api.storage.revision));
    expect(namesOf(await api.call("GET", "/api/v1/configmaps"))).toEqual(["a", "b", "c", "z"]);
    expect(namesOf(await api.call("GET", "/api/v1/namespaces/nowhere/configmaps"))).toEqual([]);
  });

  test.each(["", "?pretty=true"])("%s omits apiVersion and kind from items of built-in kinds", async (query) => {
    await using api = await withConfigMaps(["a"]);
    const { apiVersion: _version, kind: _kind, ...item } = (await api.call("GET", `${defaultConfigMapsPath}/a`)).body;
    expect((await api.call("GET", `${defaultConfigMapsPath}${query}`)).body.items).toEqual([item]);
  });

  test("reflects every acknowledged write", async () => {
    await using api = await startServer();
    for (let index = 0; index < 20; index++) {
      await api.call("POST", defaultConfigMapsPath, configMap(`n${index}`));
      expect(namesOf(await api.call("GET", defaultConfigMapsPath)).length).toBe(index + 1);
    }
  });

  test.each([
    ["labelSelector=name%3Da", ["a"]],
    ["labelSelector=name%20in%20(a,c)", ["a", "c"]],
    ["labelSelector=!name", []],
    ["labelSelector=set%3Dall,name!%3Db", ["a", "c"]],
    ["fieldSelector=metadata.name%3Db", ["b"]],
    ["fieldSelector=metadata.name!%3Db,metadata.namespace%3Ddefault", ["a", "c"]],
    ["fieldSelector=metadata.name%3Da&labelSelector=name%3Db", []],
  ])("?%s selects the matching objects", async (query, expected) => {
    await using api = await withConfigMaps(["a", "b", "c"]);
    expect(namesOf(await api.call("GET", `${defaultConfigMapsPath}?${query}`))).toEqual([...expected]);
  });

  test.each(["labelSelector=a%3D%3D%3D", "fieldSelector=spec.nodeName%3Dx", "resourceVersion=banana", "limit=x"])(
    "?%s is rejected",
    async (query) => {
      await using api = await startServer();
      const { code, body } = await api.call("GET", `${defaultConfigMapsPath}?${query}`);
      expect([body.kind, code >= 400 && code < 500]).toEqual(["Status", true]);
    },
  );

  test("by name works at the newest and at an older resourceVersion", async () => {
    await using api = await withConfigMaps(["a", "b"]);
    await api.call("POST", "/api/v1/namespaces/kube-public/configmaps", configMap("a"));
    const { resourceVersion } = (await api.call("GET", defaultConfigMapsPath)).body.metadata;
    await api.call("DELETE", `${defaultConfigMapsPath}/a`);
    const find = async (path: string, query = "") =>
      (await api.call("GET", `${path}?fieldSelector=metadata.name%3Da${query}`)).body.items.map(
        (item: { metadata: { namespace: string } }) => item.metadata.namespace,
      );
    expect(await find(defaultConfigMapsPath)).toEqual([]);
    expect(await find("/api/v1/configmaps")).toEqual(["kube-public"]);
    const then = `&resourceVersion=${resourceVersion}&resourceVersionMatch=Exact`;
    expect(await find(defaultConfigMapsPath, then)).toEqual(["default"]);
    expect(await find("/api/v1/configmaps", then)).toEqual(["default", "kube-public"]);
    expect(await find("/api/v1/configmaps", `,metadata.namespace%3Dkube-public${then}`)).toEqual(["kube-public"]);
  });

  test("supports kind-specific field selectors", async () => {
    await using api = await startServer({ admitsPods: true });
    for (const name of ["p", "q"]) await api.call("POST", defaultPodsPath, pod(name));
    await api.call("POST", `${defaultPodsPath}/q/binding`, {
      metadata: { name: "q" },
      target: { kind: "Node", name: "n1" },
    });
    expect(namesOf(await api.call("GET", `${defaultPodsPath}?fieldSelector=spec.nodeName%3Dn1`))).toEqual(["q"]);
    expect(
      namesOf(await api.call("GET", `${defaultPodsPath}?fieldSelector=spec.nodeName%3D,status.phase%3DPending`)),
    ).toEqual(["p"]);
  });
});

describe("paginated lists", () => {
  const names = ["a", "b", "c", "d", "e"];

  test("come from one consistent snapshot", async () => {
    await using api = await withConfigMaps(names);
    const first = await api.call("GET", `${defaultConfigMapsPath}?limit=2`);
    expect([namesOf(first), first.body.metadata.remainingItemCount]).toEqual([["a", "b"], 3]);
    await api.call("DELETE", `${defaultConfigMapsPath}/c`);
    await api.call("POST", defaultConfigMapsPath, configMap("bb"));
    const token = encodeURIComponent(first.body.metadata.continue);
    const second = await api.call("GET", `${defaultConfigMapsPath}?limit=2&continue=${token}`);
    expect([namesOf(second), second.body.metadata]).toEqual([
      ["c", "d"],
      {
        resourceVersion: first.body.metadata.resourceVersion,
        continue: expect.any(String),
        remainingItemCount: 1,
      },
    ]);
    const rest = await api.call(
      "GET",
      `${defaultConfigMapsPath}?limit=2&continue=${encodeURIComponent(second.body.metadata.continue)}`,
    );
    expect([namesOf(rest), rest.body.metadata.continue]).toEqual([["e"], undefined]);
  });

  test("with a selector fill each page and omit remainingItemCount", async () => {
    await using api = await startServer({ limits: { listPageKeys: 2 } });
    for (const name of [...names, "f", "g"]) {
      await api.call(
        "POST",
        defaultConfigMapsPath,
        configMap(name, { labels: { odd: "aceg".includes(name) ? "yes" : "no" } }),
      );
    }
    const seen: string[] = [];
    let query = "?limit=3&labelSelector=odd%3Dyes";
    for (;;) {
      const page = await api.call("GET", `${defaultConfigMapsPath}${query}`);
      seen.push(...namesOf(page));
      expect(page.body.metadata.remainingItemCount).toBeUndefined();
      if (!page.body.metadata.continue) break;
      query = `?limit=3&labelSelector=odd%3Dyes&continue=${encodeURIComponent(page.body.metadata.continue)}`;
    }
    expect(seen).toEqual(["a", "c", "e", "g"]);
  });

  test("return 410 after compaction, with an inconsistent continue token", async () => {
    await using api = await withConfigMaps(names);
    const first = await api.call("GET", `${defaultConfigMapsPath}?limit=2`);
    await api.call("POST", defaultConfigMapsPath, configMap("bb"));
    await api.storage.compact(api.storage.revision);
    const token = encodeURIComponent(first.body.metadata.continue);
    const gone = await api.call("GET", `${defaultConfigMapsPath}?limit=2&continue=${token}`);
    expect([gone.code, gone.body.reason]).toEqual([410, "Expired"]);
    const fresh = encodeURIComponent(gone.body.metadata.continue);
    const next = await api.call("GET", `${defaultConfigMapsPath}?limit=2&continue=${fresh}`);
    expect(namesOf(next)).toEqual(["bb", "c"]);
  });

  test("reject invalid continue tokens", async () => {
    await using api = await withConfigMaps(names);
    for (const token of ["x", btoa('{"v":"meta.k8s.io/v1","rv":0,"start":""}'), btoa("{}")]) {
      const { code, body } = await api.call(
        "GET",
        `${defaultConfigMapsPath}?limit=2&continue=${encodeURIComponent(token)}`,
      );
      expect([code, body.message]).toEqual([400, "continue key is not valid"]);
    }
    const first = await api.call("GET", "/api/v1/configmaps?limit=2");
    const elsewhere = `/api/v1/namespaces/kube-public/configmaps?limit=2&continue=${encodeURIComponent(first.body.metadata.continue)}`;
    expect((await api.call("GET", elsewhere)).code).toBe(400);
  });
});

describe("resourceVersion", () => {
  test("Exact returns the old state, or 410 after compaction", async () => {
    await using api = await withConfigMaps(["a"]);
    const then = (await api.call("GET", defaultConfigMapsPath)).body.metadata.resourceVersion;
    await api.call("POST", defaultConfigMapsPath, configMap("b"));
    const exact = `${defaultConfigMapsPath}?resourceVersion=${then}&resourceVersionMatch=Exact`;
    const past = await api.call("GET", exact);
    expect([namesOf(past), past.body.metadata.resourceVersion]).toEqual([["a"], then]);
    expect(namesOf(await api.call("GET", `${defaultConfigMapsPath}?resourceVersion=${then}&limit=5`))).toEqual(["a"]);
    expect(namesOf(await api.call("GET", `${defaultConfigMapsPath}?resourceVersion=${then}`))).toEqual(["a", "b"]);
    await api.storage.compact(api.storage.revision);
    const gone = await api.call("GET", exact);
    expect([gone.code, gone.body.reason]).toEqual([410, "Expired"]);
  });

  test("in the future times out with the cause that clients expect", async () => {
    await using api = await startServer({ limits: { cacheWaitMs: 20 } });
    const { code, body } = await api.call("GET", `${defaultConfigMapsPath}?resourceVersion=999999`);
    expect([code, body.reason, body.details.causes[0].reason]).toEqual([504, "Timeout", "ResourceVersionTooLarge"]);
  });

  test.each([
    "resourceVersionMatch=Exact",
    "resourceVersionMatch=Exact&resourceVersion=0",
    "resourceVersionMatch=Sometimes&resourceVersion=1",
  ])("?%s is rejected", async (query) => {
    await using api = await startServer();
    const { code, body } = await api.call("GET", `${defaultConfigMapsPath}?${query}`);
    expect([code, body.reason]).toEqual([422, "Invalid"]);
  });
});

describe("response formats", () => {
  test("Table has the columns of the kind and partial objects", async () => {
    await using api = await withConfigMaps(["a"]);
    const { body } = await api.call("GET", `${defaultConfigMapsPath}?limit=500`, undefined, {
      headers: { accept: tableAccept },
    });
    expect([body.kind, body.apiVersion]).toEqual(["Table", "meta.k8s.io/v1"]);
    expect(body.columnDefinitions.map((column: { name: string }) => column.name)).toEqual(["Name", "Data", "Age"]);
    expect(body.rows[0].cells).toEqual(["a", 1, expect.stringMatching(/^[\dms]+$/)]);
    expect([body.rows[0].object.kind, body.rows[0].object.data]).toEqual(["PartialObjectMetadata", undefined]);
  });

  test.each([
    ["None", undefined],
    ["Object", "ConfigMap"],
    ["Metadata", "PartialObjectMetadata"],
  ])("a Table honors includeObject=%s", async (include, kind) => {
    await using api = await withConfigMaps(["a"]);
    const path = `${defaultConfigMapsPath}/a?includeObject=${include}`;
    const { body } = await api.call("GET", path, undefined, { headers: { accept: tableAccept } });
    expect(body.rows[0].object?.kind).toBe(kind);
  });

  test("PartialObjectMetadata is served for objects and lists", async () => {
    await using api = await withConfigMaps(["a"]);
    const as = (kind: string) => ({ headers: { accept: `application/json;as=${kind};g=meta.k8s.io;v=v1` } });
    const one = await api.call("GET", `${defaultConfigMapsPath}/a`, undefined, as("PartialObjectMetadata"));
    expect([one.body.kind, one.body.metadata.name, one.body.data]).toEqual(["PartialObjectMetadata", "a", undefined]);
    const many = await api.call("GET", defaultConfigMapsPath, undefined, as("PartialObjectMetadataList"));
    expect([many.body.kind, many.body.items[0].kind, many.body.items[0].data]).toEqual([
      "PartialObjectMetadataList",
      "PartialObjectMetadata",
      undefined,
    ]);
  });

  test("YAML is accepted and returned", async () => {
    await using api = await startServer();
    const yaml = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\ndata:\n  mode: '0644'\n";
    const headers = { "content-type": "application/yaml", accept: "application/yaml" };
    const { code, text, headers: answered } = await api.call("POST", defaultConfigMapsPath, yaml, { headers });
    expect([code, answered.get("content-type")]).toEqual([201, "application/yaml"]);
    expect(text).toContain("name: a\n");
    const { body } = await api.call("GET", `${defaultConfigMapsPath}/a`);
    expect(body.data).toEqual({ mode: "0644" });
  });

  test("an unknown Content-Type returns 415", async () => {
    await using api = await startServer();
    const { code, body } = await api.call("POST", defaultConfigMapsPath, "x", {
      headers: { "content-type": "text/plain" },
    });
    expect([code, body.reason]).toEqual([415, "UnsupportedMediaType"]);
  });

  test("a large response of random data is not compressed", async () => {
    await using api = await startServer();
    const binaryData = { blob: crypto.getRandomValues(new Uint8Array(200_000)).toBase64() };
    await api.call("POST", defaultConfigMapsPath, { ...configMap("random"), binaryData });
    const request = new Request(`https://api.test${defaultConfigMapsPath}`, { headers: { "accept-encoding": "gzip" } });
    const response = await api.server.handle(request, { username: "admin", groups: ["system:masters"] });
    expect(response.headers.get("content-encoding")).toBeNull();
    expect((await response.text()).includes(binaryData.blob)).toBe(true);
  });

  test("large responses are compressed for clients that accept gzip", async () => {
    await using api = await startServer({ limits: { gzipBytesMin: 1000 } });
    for (let index = 0; index < 10; index++) await api.call("POST", defaultConfigMapsPath, configMap(`n${index}`));
    const get = (encoding: string) =>
      api.server.handle(
        new Request(`https://api.test${defaultConfigMapsPath}`, { headers: { "accept-encoding": encoding } }),
        {
          username: "admin",
          groups: ["system:masters"],
        },
      );
    const plain = await get("identity");
    const zipped = await get("gzip, deflate");
    expect([plain.headers.get("content-encoding"), zipped.headers.get("content-encoding")]).toEqual([null, "gzip"]);
    expect(Bun.gunzipSync(new Uint8Array(await zipped.arrayBuffer()))).toEqual(
      new Uint8Array(await plain.arrayBuffer()),
    );
  });

  test("a watch with initial events is compressed, and flushes each event", async () => {
    await using api = await startServer();
    const large = { metadata: { name: "large" }, data: { text: "x".repeat(100_000) } };
    await api.call("POST", defaultConfigMapsPath, large);
    const get = (query: string) =>
      api.server.handle(
        new Request(`https://api.test${defaultConfigMapsPath}?watch=1&${query}`, {
          headers: { "accept-encoding": "gzip" },
        }),
        { username: "admin", groups: ["system:masters"] },
      );
    const plain = await get("");
    await plain.body!.cancel();
    const zipped = await get("sendInitialEvents=true&resourceVersionMatch=NotOlderThan");
    expect([plain.headers.get("content-encoding"), zipped.headers.get("content-encoding")]).toEqual([null, "gzip"]);
    const reader = zipped.body!.getReader();
    const chunks: Uint8Array[] = [];
    const soFar = () => gunzipSync(Buffer.concat(chunks), { finishFlush: constants.Z_SYNC_FLUSH }).toString();
    const readUntil = async (text: string) => {
      do chunks.push((await reader.read()).value);
      while (!soFar().includes(text));
    };
    await readUntil(large.data.text);
    await api.call("POST", defaultConfigMapsPath, configMap("later"));
    await readUntil('"later"');
    expect(Buffer.concat(chunks).length).toBeLessThan(5000);

    await api.server.close();
    for (let next = await reader.read(); !next.done; next = await reader.read()) chunks.push(next.value);
    const events = gunzipSync(Buffer.concat(chunks)).toString().trim().split("\n");
    expect(events.map((line) => JSON.parse(line).object.metadata.name)).toEqual(["large", "later"]);
  });
});

describe("two versions of one resource", () => {
  test("an Event written in one API group is readable in the other", async () => {
    await using api = await startServer();
    const involvedObject = { kind: "Pod", namespace: "default", name: "p" };
    const event = { metadata: { name: "e" }, involvedObject, reason: "Started", message: "hello", type: "Normal" };
    expect((await api.call("POST", "/api/v1/namespaces/default/events", event)).code).toBe(201);
    const { body } = await api.call("GET", "/apis/events.k8s.io/v1/namespaces/default/events");
    expect([body.kind, body.apiVersion]).toEqual(["EventList", "events.k8s.io/v1"]);
    expect(body.items[0]).toMatchObject({ regarding: involvedObject, note: "hello" });
    const selected = await api.call("GET", "/api/v1/namespaces/default/events?fieldSelector=involvedObject.name%3Dp");
    expect(namesOf(selected)).toEqual(["e"]);
    const watch = await api.watch("/apis/events.k8s.io/v1/namespaces/default/events?fieldSelector=regarding.name%3Dp");
    expect((await watch.next())?.object).toMatchObject({ apiVersion: "events.k8s.io/v1", note: "hello" });
    await api.call("PATCH", "/api/v1/namespaces/default/events/e", { message: "again", count: 2 }, mergePatch);
    expect((await watch.next())?.object).toMatchObject({ note: "again", deprecatedCount: 2 });
    watch.close();
  });
});
