import { expect, test } from "bun:test";
import { httpGet } from "../linux/dial.ts";
import { createInMemoryKubeletHost } from "../memory-host.ts";
import { type HandlerDependencies, httpRequestOf, runHandler, runHook } from "./handlers.ts";

const target = {
  pod: { metadata: {} },
  container: { name: "app" },
  containerId: "c",
  podIp: "192.0.2.1",
  timeoutMs: 1000,
};

test("an HTTP probe fails on a redirect loop", async () => {
  const host = createInMemoryKubeletHost();
  host.httpGet = async () => ({ status: 302, body: "", location: "/login" });
  const outcome = await runHandler({ host } as unknown as HandlerDependencies, { httpGet: { port: 80 } }, target);
  expect(outcome).toEqual({ ok: false, output: 'Get "/login": stopped after 10 redirects' });
});

test("an empty Accept header is not sent", () => {
  const { headers } = httpRequestOf({ port: 80, httpHeaders: [{ name: "accept", value: "" }] }, target);
  expect(headers.map(({ name }) => name)).toEqual(["User-Agent"]);
});

test("an HTTPS lifecycle hook falls back to HTTP without its credentials, but a probe does not", async () => {
  using server = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: { data: (socket) => void socket.end("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n") },
  });
  const host = createInMemoryKubeletHost();
  host.onHttp = httpGet;
  const dependencies = { host } as unknown as HandlerDependencies;
  const httpHeaders = [{ name: "authorization", value: "secret" }];
  const handler = { httpGet: { scheme: "HTTPS" as const, port: server.port, httpHeaders } };
  const local = { ...target, podIp: "127.0.0.1", timeoutMs: 60_000 };
  expect(await runHandler(dependencies, handler, local)).toMatchObject({ ok: false });
  expect(await runHook(dependencies, handler, local)).toMatchObject({ ok: true });
  expect(host.requests.at(-1)!.headers).toEqual([
    { name: "User-Agent", value: expect.stringMatching(/^kube-lifecycle\//) },
    { name: "Accept", value: "*/*" },
  ]);
});

test("a 3xx status that is not a redirect succeeds with a warning", async () => {
  const host = createInMemoryKubeletHost();
  host.httpGet = async () => ({ status: 304, body: "", location: "/" });
  const outcome = await runHandler({ host } as unknown as HandlerDependencies, { httpGet: { port: 80 } }, target);
  expect(outcome).toMatchObject({ ok: true, isDoubtful: true });
});

test.each([
  ["http://localhost:8080/health?full", "/health?full"],
  ["//health", "/"],
  ["check?url=http://db/", "/check?url=http://db/"],
])("the probe path %s requests %s", (path, expected) => {
  expect(httpRequestOf({ port: 80, path }, target).url).toBe(`http://192.0.2.1:80${expected}`);
});

test("a probe accepts large response headers", async () => {
  const headers = { "Content-Security-Policy": "a".repeat(40_000) };
  await using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("", { headers }) });
  expect(await httpGet({ url: server.url.href, headers: [], timeoutMs: 60_000 })).toMatchObject({ status: 200 });
});
