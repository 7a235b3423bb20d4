import { expect, test } from "bun:test";
import { admin, startServer, type TestServer } from "./harness.ts";

const asked = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";
const answered = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";

const get = (api: TestServer, headers: Record<string, string>): Promise<Response> =>
  api.server.handle(new Request("https://api.test/openapi/v2", { headers }), admin);

test("OpenAPI v2 is served as JSON or protobuf according to Accept", async () => {
  await using api = await startServer();
  const type = async (accept: string) => {
    const { headers, status } = await get(api, { accept });
    return [status, headers.get("content-type")];
  };
  expect(await type("application/json")).toEqual([200, "application/json"]);
  expect(await type("*/*")).toEqual([200, "application/json"]);
  expect(await type(`application/json;q=0.5, ${asked}`)).toEqual([200, answered]);
  expect(await type(answered)).toEqual([200, answered]);
  expect(await type("text/html")).toEqual([406, "application/json"]);
});

test.each(["application/json", asked])("OpenAPI v2 as %s supports conditional requests and gzip", async (accept) => {
  await using api = await startServer();
  const first = await get(api, { accept });
  const etag = first.headers.get("etag")!;
  const again = await get(api, { accept, "if-none-match": etag });
  expect([again.status, await again.text()]).toEqual([304, ""]);
  expect((await get(api, { accept, "if-none-match": '"other"' })).status).toBe(200);
  const zipped = await get(api, { accept, "accept-encoding": "gzip" });
  expect(zipped.headers.get("content-encoding")).toBe("gzip");
  expect(Bun.gunzipSync(new Uint8Array(await zipped.arrayBuffer()))).toEqual(new Uint8Array(await first.arrayBuffer()));
});

test("OpenAPI v2 JSON and protobuf have different ETags", async () => {
  await using api = await startServer();
  const json = await get(api, { accept: "application/json" });
  const protobuf = await get(api, { accept: asked });
  expect(json.headers.get("etag")).not.toBe(protobuf.headers.get("etag"));
});

test("discovery matches upstream's storageVersionHash, including for kinds stored as another kind", async () => {
  await using api = await startServer();
  const hashOf = async (path: string, plural: string) =>
    (await api.call("GET", path)).body.resources.find(({ name }: { name: string }) => name === plural)
      .storageVersionHash;
  expect(await hashOf("/api/v1", "pods")).toBe("xPOwRZ+Yhw8=");
  expect(await hashOf("/apis/events.k8s.io/v1", "events")).toBe("r2yiGXH7wu8=");
  expect(await hashOf("/apis/autoscaling/v1", "horizontalpodautoscalers")).toBe("qwQve8ut294=");
  expect(await hashOf("/api/v1", "bindings")).toBeUndefined();
});
