import { expect, test } from "bun:test";
import type { Header, ServerStream } from "#lib/http/index.ts";
import { sendRawRequest, startBackend } from "./raw-http.ts";
import { startTestProxy, type TestProxy } from "./test-proxy.ts";

/** Bypasses the listener, because a test can only connect from loopback addresses. Returns 0 for a closed tunnel. */
async function statusOf({ proxy }: TestProxy, address: string, authority: string, ...headers: Header[]) {
  await Promise.resolve();
  const { promise, resolve } = Promise.withResolvers<number>();
  const ignored = { write() {}, end() {}, consume() {}, inform() {}, isFull: false };
  const stream: ServerStream = { ...ignored, abort: () => resolve(0), respond: ({ status }) => resolve(status) };
  const method = authority.startsWith("passthrough") ? "CONNECT" : "GET";
  const head = { method, authority, target: "/", headers, hasBody: false };
  proxy.onRequest({ address, port: 443, isSecure: true })(head, stream);
  return promise;
}

test("localhost names answer only the node itself", async () => {
  using backend = await startBackend();
  await using front = await startTestProxy({ isLocalhostClient: (address) => address === "192.0.2.1" });
  front.service("app", [backend.port]);
  for (const host of ["a.localhost", "*.b.localhost", "localhost", "notlocalhost"])
    front.route(host, { host, service: "app" });
  front.route("app", { host: "passthrough.localhost", annotations: { "ssl-passthrough": "true" } });
  for (const host of ["a.localhost", "a.localhost.:443", "x.b.localhost", "localhost"]) {
    const clients = ["127.0.0.1", "::1", "192.0.2.1", "192.0.2.2"];
    expect(await Promise.all(clients.map((each) => statusOf(front, each, host)))).toEqual([200, 200, 200, 403]);
  }
  expect(await statusOf(front, "192.0.2.2", "passthrough.localhost")).toBe(0);
  expect(await statusOf(front, "192.0.2.2", "unknown.localhost")).toBe(403);
  expect(await statusOf(front, "192.0.2.2", "notlocalhost")).toBe(200);
  front.route("any", { service: "app" });
  expect(await statusOf(front, "192.0.2.2", "unknown.localhost")).toBe(200);
});

test("no proxy makes a remote client local", async () => {
  await using front = await startTestProxy();
  front.route("app", { host: "a.localhost" });
  front.settings({ "kubun.dev/trusted-proxies": "192.0.2.2", "kubun.dev/proxy-protocol-trusted-cidrs": "127.0.0.1" });
  expect(await statusOf(front, "192.0.2.2", "a.localhost", ["x-forwarded-for", "127.0.0.1"])).toBe(403);
  expect(await statusOf(front, "127.0.0.1", "a.localhost", ["x-forwarded-for", "192.0.2.2"])).toBe(403);
  const preamble = "PROXY TCP4 127.0.0.1 127.0.0.1 1000 80\r\n";
  expect((await sendRawRequest(front.port, { host: "A.LocalHost", preamble })).text).toContain("real host name");
});
