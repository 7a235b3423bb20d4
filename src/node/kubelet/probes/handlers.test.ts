import { expect, test } from "bun:test";
import { createMemoryHost } from "../memory-host.ts";
import { type HandlerDependencies, httpRequestOf, runHandler } from "./handlers.ts";

const target = {
  pod: { metadata: {} },
  container: { name: "app" },
  containerId: "c",
  podIp: "192.0.2.1",
  timeoutMs: 1000,
};

test("a loop of redirects fails", async () => {
  const host = createMemoryHost();
  host.httpGet = async () => ({ status: 302, body: "", location: "/login" });
  const outcome = await runHandler({ host } as unknown as HandlerDependencies, { httpGet: { port: 80 } }, target);
  expect(outcome).toEqual({ ok: false, output: 'Get "/login": stopped after 10 redirects' });
});

test("an empty Accept header is not sent", () => {
  const { headers } = httpRequestOf({ port: 80, httpHeaders: [{ name: "accept", value: "" }] }, target);
  expect(headers.map(({ name }) => name)).toEqual(["User-Agent"]);
});
