import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { openWebAssets, writeWebAssets } from "#lib/web-assets/io.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { startServer, type TestServer } from "./harness.ts";

const script = "console.log('hello');\n".repeat(100);
const files = new Map([
  ["index.html", "home"],
  ["guide/index.html", "guide"],
  ["missing.html", "no such page"],
  ["assets/main-1a2b.js", script],
]);
let api: TestServer;

beforeAll(async () => {
  const directory = testDirectory();
  const contentSecurityPolicy = "default-src 'self'";
  await writeWebAssets(join(directory, "app"), {
    files,
    contentSecurityPolicy,
    fallback: { file: "index.html", status: 200 },
  });
  await writeWebAssets(join(directory, "book"), {
    files,
    contentSecurityPolicy,
    fallback: { file: "missing.html", status: 404 },
  });
  api = await startServer({
    webAssets: new Map(["app", "book", "unbuilt"].map((name) => [name, openWebAssets(join(directory, name))])),
  });
});
afterAll(() => api[Symbol.asyncDispose]());

const send = (path: string, init: RequestInit = {}) =>
  api.server.handle(new Request(`https://api.test${path}`, init), undefined);

test.each([
  ["/app/", 200, "home"],
  ["/app/guide/", 200, "guide"],
  ["/app/pods/default/web", 200, "home"],
  ["/app/assets/old-0000.js", 404, "Not found.\n"],
  ["/book/nothing/", 404, "no such page"],
  ["/book/index.json", 404, "no such page"],
  ["/book/..%2fapp%2findex.json", 404, "no such page"],
  ["/book//etc/passwd", 404, "no such page"],
  ["/book/constructor", 404, "no such page"],
  ["/book/%00", 404, "no such page"],
])("%s is served without credentials", async (path, status, text) => {
  const response = await send(path);
  expect([response.status, await response.text()]).toEqual([status, text]);
  expect(response.headers.toJSON()).toMatchObject({
    "content-security-policy": "default-src 'self'",
    "x-content-type-options": "nosniff",
  });
});

test.each(["/app/../api/v1/secrets", "/app/%2e%2e/metrics", "/application", "/unbuilt/", "/"])(
  "%s still needs permissions",
  async (path) => expect((await send(path)).status).toBe(403),
);

test.each([
  ["/app", "/app/"],
  ["/book/guide?q=1", "/book/guide/?q=1"],
  ["/", "/app/"],
])("a browser is redirected from %s to %s", async (path, location) => {
  expect((await send(path, { headers: { accept: "text/html" } })).headers.get("location")).toBe(location);
});

test("an authenticated GET / returns the path list", async () => {
  expect((await api.call("GET", "/", undefined, { headers: { accept: "text/html, */*" } })).body.paths).toContain(
    "/api",
  );
});

test("files are compressed for clients that accept Brotli", async () => {
  const get = (encodings: string) => send("/app/assets/main-1a2b.js", { headers: { "accept-encoding": encodings } });
  const compressed = await get("gzip, br");
  expect(compressed.headers.toJSON()).toMatchObject({
    "content-encoding": "br",
    "content-type": "text/javascript;charset=utf-8",
    "cache-control": "public, max-age=31536000, immutable",
  });
  expect(brotliDecompressSync(await compressed.bytes()).toString()).toBe(script);
  for (const encodings of ["gzip", "br;q=0", ""]) expect(await (await get(encodings)).text()).toBe(script);
});

test("pages support conditional requests", async () => {
  const { headers } = await send("/app/");
  expect(headers.get("cache-control")).toBe("no-cache");
  const conditional = { headers: { "if-none-match": headers.get("etag")! } };
  expect((await send("/app/", conditional)).status).toBe(304);
  expect((await send("/app/guide/", conditional)).status).toBe(200);
});

test("static assets reject write requests", async () => {
  const response = await send("/app/", { method: "POST", body: "x" });
  expect([response.status, response.headers.get("allow")]).toEqual([405, "GET, HEAD"]);
});
