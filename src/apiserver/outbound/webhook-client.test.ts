import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { createSystemWorld } from "#lib/base/io.ts";
import { createCa, issueCertificate, type KeyPair } from "#lib/pki/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { WebhookClient } from "./webhook-client.ts";
import type { ServiceResolver, ClientConfig } from "./target.ts";
import { httpTransport } from "./http-transport.ts";

const nowMs = Date.now();
const world = createSystemWorld({ level: "error" });

let ca: KeyPair;
let server: Server;
let port = 0;
const connections = new Set<unknown>();
const redirects = new Map([
  ["/moved", "https://other.default.svc/"],
  ["/insecure", "http://hook.default.svc:443/"],
  ["/loop", "/loop"],
  ["/directory", "https://hook.default.svc:443/directory/?a=b"],
]);

beforeAll(async () => {
  ca = await createCa({ commonName: "webhooks", nowMs, validDays: 2 });
  const names = { dnsNames: ["hook.default.svc"], ipAddresses: ["127.0.0.1"] };
  const own = await issueCertificate(ca, { commonName: "hook", ...names, usages: ["server"], nowMs, validDays: 2 });
  server = createServer({ key: own.key, cert: own.certificate }, (request, response) => {
    connections.add(request.socket.remotePort);
    if (request.url?.startsWith("/never")) return;
    const location = redirects.get(request.url?.split("?")[0] ?? "");
    if (location) return void response.writeHead(307, { location }).end();
    if (request.url?.startsWith("/broken")) return void response.writeHead(500).end("it broke");
    if (request.url?.startsWith("/text")) return void response.end("hello");
    let body = "";
    request.on("data", (chunk) => (body += String(chunk)));
    request.on("end", () => response.end(JSON.stringify({ url: request.url, host: request.headers.host, body })));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  ({ port } = server.address() as AddressInfo);
});

afterAll(() => {
  server.closeAllConnections();
  server.close();
});

/** `ports` are the loopback ports of the pods of Service default/hook. */
function clientOf(ports: readonly number[]): WebhookClient {
  const backends: ServiceResolver = {
    service: (namespace, name) =>
      namespace === "default" && name === "hook"
        ? {
            metadata: namespacedMeta({ name, namespace }),
            spec: { type: "ClusterIP", ports: [{ name: "https", port: 443 }] },
          }
        : undefined,
    endpointSlices: () =>
      ports.map((each) => ({
        metadata: namespacedMeta(),
        addressType: "IPv4",
        endpoints: [{ addresses: ["127.0.0.1"] }],
        ports: [{ name: "https", port: each }],
      })),
  };
  return new WebhookClient(world, backends, httpTransport);
}

const service = (path: string, name = "hook") => ({ namespace: "default", name, path });
const bundle = (pair = ca) => ({ caBundle: btoa(pair.certificate) });

async function failure(clientConfig: ClientConfig, options: { ports?: number[]; timeoutMs?: number } = {}) {
  const { ports = [port], timeoutMs = 10_000 } = options;
  return clientOf(ports)
    .call({ clientConfig, body: {}, timeoutMs })
    .then(
      () => "it answered",
      (error: Error) => error.message,
    );
}

describe("calling webhooks", () => {
  test("a Service is called at its endpoints, with the Service's name as host", async () => {
    const call = { clientConfig: { service: service("/check"), ...bundle() }, body: { a: 1 }, timeoutMs: 10_000 };
    const answer = { url: "/check?timeout=10s", host: "hook.default.svc:443", body: '{"a":1}' };
    expect(await clientOf([port]).call(call)).toEqual(answer);
  });

  test("a URL is called directly", async () => {
    const url = `https://127.0.0.1:${port}/check`;
    const answer = await clientOf([]).call({ clientConfig: { url, ...bundle() }, body: {}, timeoutMs: 500 });
    expect(answer).toEqual({ url: "/check?timeout=500ms", host: `127.0.0.1:${port}`, body: "{}" });
  });

  test.each([
    ["/check/", "/check?timeout=10s"],
    ["/", "/?timeout=10s"],
    ["/directory", "/directory/?a=b"],
  ])("a call to %s arrives at %s", async (path, url) => {
    const call = { clientConfig: { service: service(path), ...bundle() }, body: { a: 1 }, timeoutMs: 10_000 };
    expect(await clientOf([port]).call(call)).toMatchObject({ url, body: '{"a":1}' });
  });

  test.each(["/moved", "/insecure", "/loop"])("the redirect at %s is a failure", async (path) => {
    expect(await failure({ service: service(path), ...bundle() })).toContain("307");
  });

  test("connections are reused", async () => {
    const client = clientOf([port]);
    connections.clear();
    const call = { clientConfig: { service: service("/again"), ...bundle() }, body: {}, timeoutMs: 10_000 };
    for (let count = 0; count < 5; count++) await client.call(call);
    expect(connections.size).toBe(1);
  });

  test("the next endpoint is called when one refuses the connection", async () => {
    const client = clientOf([1, 2, port, 3]);
    const call = { clientConfig: { service: service("/next"), ...bundle() }, body: {}, timeoutMs: 10_000 };
    for (let count = 0; count < 8; count++) expect(await client.call(call)).toMatchObject({ url: "/next?timeout=10s" });
  });

  test("failures have upstream's messages", async () => {
    const of = (path: string) => ({ service: service(path), ...bundle() });
    const post = (path: string, timeout = "10s") => `Post "https://hook.default.svc:443${path}?timeout=${timeout}": `;
    expect(await failure(of("/x"), { ports: [1] })).toBe(
      `${post("/x")}dial tcp 127.0.0.1:1: connect: connection refused`,
    );
    expect(await failure(of("/x"), { ports: [] })).toBe(`${post("/x")}no endpoints available for service "hook"`);
    expect(await failure({ service: service("/x", "other"), ...bundle() })).toBe(
      'Post "https://other.default.svc:443/x?timeout=10s": service "other" not found',
    );
    expect(await failure({ service: { ...service("/x"), port: 8443 }, ...bundle() })).toBe(
      'Post "https://hook.default.svc:8443/x?timeout=10s": no service port 8443 found for service "hook"',
    );
    expect(await failure(of("/never"), { timeoutMs: 50 })).toBe(`${post("/never", "50ms")}context deadline exceeded`);
    expect(await failure(of("/moved"))).toBe(
      "the server responded with the status code 307 but did not return more information",
    );
    expect(await failure(of("/broken"))).toBe(
      'an error on the server ("it broke") has prevented the request from succeeding',
    );
    expect(await failure(of("/text"))).toStartWith("couldn't get version/kind; json parse error: ");
  });

  test("the serving certificate must match the hostname and CA bundle", async () => {
    const other = await createCa({ commonName: "webhooks", nowMs, validDays: 2 });
    const untrusted = "tls: failed to verify certificate: x509: certificate signed by unknown authority";
    expect(await failure({ service: service("/x"), ...bundle(other) })).toEndWith(untrusted);
    expect(await failure({ service: service("/x") })).toEndWith(untrusted);
    expect(await failure({ url: `https://localhost:${port}/x`, ...bundle() })).toEndWith(
      "tls: failed to verify certificate: x509: certificate is not valid for localhost",
    );
  });

  test("an abort signal cancels the call", async () => {
    const gone = new AbortController();
    const clientConfig = { service: service("/never"), ...bundle() };
    const answer = clientOf([port]).call({ clientConfig, body: {}, timeoutMs: 10_000, signal: gone.signal });
    gone.abort();
    await expect(answer).rejects.toThrow("context canceled");
  });
});
