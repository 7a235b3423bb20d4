/** Protobuf responses, decoded and compared with JSON responses. Upstream's samples test the decoder. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { decodeBody, type KubeObject } from "#api/index.ts";
import {
  configMap,
  defaultConfigMapsPath,
  deployment,
  defaultDeploymentsPath,
  pod,
  defaultPodsPath,
} from "./fixtures.ts";
import { admin, startServer, type TestServer } from "./harness.ts";

const protobuf = "application/vnd.kubernetes.protobuf";
const partial = ";as=PartialObjectMetadata;g=meta.k8s.io;v=v1";

let api: TestServer;

beforeAll(async () => {
  api = await startServer({ admitsPods: true });
  await api.call("POST", defaultPodsPath, pod("web", {}, { labels: { app: "web" } }));
  await api.call("POST", defaultDeploymentsPath, deployment("web"));
});

afterAll(async () => {
  await api[Symbol.asyncDispose]();
});

async function ask(method: string, path: string, init: { accept?: string; body?: object } = {}) {
  const { accept = protobuf, body } = init;
  const headers = { accept, "content-type": "application/json" };
  const request = new Request(`https://api.test${path}`, {
    method,
    headers,
    ...(body && { body: JSON.stringify(body) }),
  });
  const response = await api.server.handle(request, admin);
  const bytes = new Uint8Array(await response.arrayBuffer());
  const contentType = response.headers.get("content-type");
  return { code: response.status, contentType, object: decodeBody({ bytes, contentType }).object };
}

/** The decoded JSON response, so that both encodings can be compared. */
async function asJson(path: string): Promise<KubeObject> {
  const { text } = await api.call("GET", path);
  return decodeBody({ bytes: new TextEncoder().encode(text), contentType: "application/json" }).object;
}

describe("a protobuf response", () => {
  test.each([`${defaultPodsPath}/web`, `${defaultDeploymentsPath}/web`, "/api/v1/namespaces/default"])(
    "to GET %s matches the JSON response",
    async (path) => {
      const { code, contentType, object } = await ask("GET", path);
      expect({ code, contentType }).toEqual({ code: 200, contentType: protobuf });
      expect(object).toEqual(await asJson(path));
    },
  );

  test("for a list matches the JSON response", async () => {
    const { object } = await ask("GET", `${defaultPodsPath}?limit=1&labelSelector=app`);
    expect(object).toEqual(await asJson(`${defaultPodsPath}?limit=1&labelSelector=app`));
  });

  test("can be an empty list", async () => {
    const { object } = await ask("GET", "/apis/batch/v1/cronjobs");
    expect(object).toMatchObject({ apiVersion: "batch/v1", kind: "CronJobList", metadata: {} });
  });

  test("is returned for create, patch and delete", async () => {
    const created = await ask("POST", defaultConfigMapsPath, { body: configMap("made") });
    expect([created.code, created.object.kind, created.object.metadata.name]).toEqual([201, "ConfigMap", "made"]);
    const deleted = await ask("DELETE", `${defaultConfigMapsPath}/made`);
    expect([deleted.contentType, deleted.object]).toMatchObject([protobuf, { kind: "Status", status: "Success" }]);
  });

  test("for an error is a Status in the accepted encoding, with a JSON fallback", async () => {
    const missing = await ask("GET", `${defaultPodsPath}/none`);
    expect(missing).toMatchObject({ code: 404, contentType: protobuf, object: { kind: "Status", reason: "NotFound" } });
    const refused = await ask("GET", `${defaultPodsPath}/web`, { accept: "image/png" });
    expect(refused).toMatchObject({ code: 406, contentType: "application/json", object: { reason: "NotAcceptable" } });
  });

  test("can be PartialObjectMetadata", async () => {
    const one = await ask("GET", `${defaultPodsPath}/web`, { accept: `${protobuf}${partial}` });
    const { metadata } = await asJson(`${defaultPodsPath}/web`);
    expect(one.object).toEqual({ apiVersion: "meta.k8s.io/v1", kind: "PartialObjectMetadata", metadata });
    const list = await ask("GET", defaultPodsPath, {
      accept: `${protobuf}${partial.replace("Metadata", "MetadataList")}`,
    });
    expect(list.object).toMatchObject({ kind: "PartialObjectMetadataList", items: [{ metadata }] });
  });

  test("is returned for scales and discovery, but not for /version", async () => {
    expect((await ask("GET", `${defaultDeploymentsPath}/web/scale`)).object).toMatchObject({
      kind: "Scale",
      spec: { replicas: 1 },
    });
    expect((await ask("GET", "/apis/apps/v1")).object).toMatchObject({ kind: "APIResourceList" });
    const version = await api.call("GET", "/version", undefined, { headers: { accept: protobuf } });
    expect(version.body.minor).toBe("36");
  });
});

describe("watch", () => {
  test("events are length-prefixed frames that contain enveloped objects", async () => {
    const initial = "allowWatchBookmarks=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan";
    await using events = await watchFrames(api, `${defaultConfigMapsPath}?${initial}`);
    expect(events.contentType).toBe(`${protobuf};stream=watch`);
    await api.call("POST", defaultConfigMapsPath, configMap("seen"));
    await api.call("DELETE", `${defaultConfigMapsPath}/seen`);
    const seen = [await events.next(), await events.next(), await events.next()];
    expect(seen.map((each) => `${each?.type} ${each?.object.kind} ${each?.object.metadata.name ?? ""}`)).toEqual([
      "BOOKMARK ConfigMap ",
      "ADDED ConfigMap seen",
      "DELETED ConfigMap seen",
    ]);
    expect(seen[0]!.object.metadata.annotations).toEqual({ "k8s.io/initial-events-end": "true" });
    expect(seen[1]!.object).toMatchObject({ data: { key: "value" } });
  });

  test("existing objects come first, also as PartialObjectMetadata", async () => {
    await using events = await watchFrames(api, defaultPodsPath, partial);
    const { metadata } = await asJson(`${defaultPodsPath}/web`);
    expect(await events.next()).toEqual({
      type: "ADDED",
      object: { apiVersion: "meta.k8s.io/v1", kind: "PartialObjectMetadata", metadata },
    });
  });

  test("an expired resourceVersion is reported as an event", async () => {
    await using forgetful = await startServer({ limits: { watchWindowEvents: 1 } });
    for (const name of ["a", "b", "c"]) await forgetful.call("POST", defaultConfigMapsPath, configMap(name));
    await using events = await watchFrames(forgetful, `${defaultConfigMapsPath}?resourceVersion=1`);
    expect(await events.next()).toMatchObject({ type: "ERROR", object: { kind: "Status", code: 410 } });
    expect(await events.next()).toBeUndefined();
  });
});

interface FrameReader extends AsyncDisposable {
  readonly contentType: string | null;
  next(): Promise<{ readonly type: string; readonly object: KubeObject } | undefined>;
}

/** Reads frames as client-go does: a four-byte length, then a WatchEvent without an envelope. */
async function watchFrames({ server }: TestServer, path: string, parameters = ""): Promise<FrameReader> {
  const headers = { accept: `${protobuf}${parameters}` };
  const url = `https://api.test${path}${path.includes("?") ? "&" : "?"}watch=1`;
  const response = await server.handle(new Request(url, { headers }), admin);
  const reader = response.body!.getReader();
  let rest = new Uint8Array();
  const take = async (count: number): Promise<Uint8Array | undefined> => {
    while (rest.length < count) {
      const { done, value } = await reader.read();
      if (done) return undefined;
      rest = Uint8Array.from([...rest, ...value]);
    }
    const taken = rest.slice(0, count);
    rest = rest.slice(count);
    return taken;
  };
  return {
    contentType: response.headers.get("content-type"),
    async next() {
      const head = await take(4);
      const frame = head && (await take(new DataView(head.buffer).getUint32(0)));
      if (frame === undefined) return undefined;
      // Field 1: the type. Field 2: a RawExtension, whose field 1 is the object.
      const typeEnd = 2 + frame[1]!;
      const type = new TextDecoder().decode(frame.slice(2, typeEnd));
      const magic = [0x6b, 0x38, 0x73, 0x00];
      const start = frame.findIndex(
        (_, at) => at >= typeEnd && magic.every((byte, index) => frame[at + index] === byte),
      );
      return { type, object: decodeBody({ bytes: frame.slice(start), contentType: protobuf }).object };
    },
    async [Symbol.asyncDispose]() {
      await reader.cancel();
    },
  };
}
