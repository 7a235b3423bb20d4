/** Logs and exec through the API server to a fake kubelet, with TLS on both connections. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Server } from "bun";
import { createKubeletConnector, type Listener } from "#apiserver/index.ts";
import { createCa, issueCertificate, type KeyPair } from "#lib/pki/index.ts";
import { listenLocally, testPki, type TestPki } from "./certificates.ts";
import { pod, defaultPodsPath } from "./fixtures.ts";
import { readTestResponse, startServer, type TestServer } from "./harness.ts";

const nowMs = Date.now();
let pki: TestPki;
let clientCa: KeyPair;
let api: TestServer;
let listener: Listener;
let kubelet: Server<{ readonly protocol: string }>;

beforeAll(async () => {
  pki = await testPki();
  clientCa = await createCa({ commonName: "kubelet-clients", nowMs, validDays: 30 });
  const client = await issueCertificate(clientCa, {
    commonName: "kube-apiserver",
    usages: ["client"],
    nowMs,
    validDays: 30,
  });
  const server = await issueCertificate(pki.ca, {
    commonName: "system:node:n1",
    dnsNames: ["n1"],
    usages: ["server"],
    nowMs,
    validDays: 30,
  });
  kubelet = serveLikeKubelet(server, clientCa);
  api = await startServer({
    kubelet: createKubeletConnector({ ca: pki.ca.certificate, cert: client.certificate, key: client.key }),
    admitsPods: true,
  });
  await addNode("n1", "127.0.0.1", kubelet.port!);
  for (const name of ["app", "two", "lost", "unplaced"]) {
    const side = { name: "side", image: "example/side:1" };
    const spec = name === "two" ? { containers: [{ name: "main", image: "x" }, side] } : {};
    await api.call("POST", defaultPodsPath, pod(name, spec));
  }
  // This Node reuses n1's address, where the certificate is valid only for n1.
  await addNode("elsewhere", "127.0.0.1", kubelet.port!);
  await bind("app", "n1");
  await bind("two", "n1");
  await bind("lost", "elsewhere");
  listener = await listenLocally(api);
});

afterAll(async () => {
  await listener.close();
  await api[Symbol.asyncDispose]();
  await kubelet.stop(true);
});

async function addNode(name: string, address: string, Port: number): Promise<void> {
  await api.call("POST", "/api/v1/nodes", { metadata: { name } });
  const status = { addresses: [{ type: "InternalIP", address }], daemonEndpoints: { kubeletEndpoint: { Port } } };
  const headers = { "content-type": "application/merge-patch+json" };
  await api.call("PATCH", `/api/v1/nodes/${name}/status`, { status }, { headers });
}

async function bind(name: string, node: string): Promise<void> {
  await api.call("POST", `${defaultPodsPath}/${name}/binding`, {
    metadata: { name },
    target: { kind: "Node", name: node },
  });
}

/** Echoes exec input on channel 1. Its log contains the request. */
function serveLikeKubelet(own: KeyPair, clients: KeyPair): Server<{ readonly protocol: string }> {
  return Bun.serve<{ readonly protocol: string }>({
    hostname: "0.0.0.0",
    port: 0,
    idleTimeout: 0,
    tls: {
      key: own.key,
      cert: own.certificate,
      ca: clients.certificate,
      requestCert: true,
      rejectUnauthorized: true,
    },
    fetch(request, server) {
      const url = new URL(request.url);
      if (url.pathname.startsWith("/containerLogs/")) return logs(url);
      if (url.pathname === "/large") return new Response("a".repeat(1e6));
      if (url.searchParams.get("command") === "refuse") {
        return Response.json(
          { kind: "Status", code: 400, reason: "BadRequest", message: "container is not running" },
          { status: 400 },
        );
      }
      const protocol = request.headers.get("sec-websocket-protocol") ?? "";
      const headers = { "sec-websocket-protocol": protocol };
      return server.upgrade(request, { headers, data: { protocol } }) ? undefined : new Response("no", { status: 400 });
    },
    websocket: {
      message(socket, message) {
        const bytes = Buffer.from(message as Buffer);
        if (bytes[0] === 0) socket.send(Buffer.concat([Buffer.from([1]), bytes.subarray(1)]));
        if (bytes[0] === 255) socket.close(1000);
      },
    },
  });
}

function logs(url: URL): Response {
  if (url.searchParams.get("follow") !== "true") return new Response(`${url.pathname}${url.search}\n`);
  let lines = 0;
  return new Response(
    new ReadableStream({
      async pull(controller) {
        controller.enqueue(new TextEncoder().encode(`line ${lines++}\n`));
        if (lines === 3) await new Promise(() => {});
      },
    }),
  );
}

function open(path: string, protocol = "v5.channel.k8s.io"): WebSocket {
  return new WebSocket(`wss://127.0.0.1:${listener.port}${path}`, {
    protocols: [protocol],
    tls: { ca: pki.ca.certificate, cert: pki.admin.certificate, key: pki.admin.key },
  } as never);
}

test("binding a pod does not increment its generation", async () => {
  const { body } = await api.call("GET", `${defaultPodsPath}/app`);
  expect([body.spec.nodeName !== undefined, body.metadata.generation]).toEqual([true, 1]);
});

test("nodes/proxy reaches the kubelet, even with an explicit port", async () => {
  const { nodeName } = (await api.call("GET", `${defaultPodsPath}/app`)).body.spec;
  const { Port } = (await api.call("GET", `/api/v1/nodes/${nodeName}`)).body.status.daemonEndpoints.kubeletEndpoint;
  for (const name of [nodeName, `${nodeName}:${Port}`]) {
    const { text } = await api.call("GET", `/api/v1/nodes/${name}/proxy/containerLogs/a/b/c`);
    expect(text).toBe("/containerLogs/a/b/c\n");
  }
});

test("a proxied response is passed on as it arrives, and is not compressed", async () => {
  const request = new Request("https://api.test/api/v1/nodes/n1/proxy/large", {
    headers: { "accept-encoding": "gzip" },
  });
  const response = await api.server.handle(request, { username: "admin", groups: ["system:masters"] });
  expect([response.headers.get("content-encoding"), (await response.text()).length]).toEqual([null, 1e6]);
});

describe("pods/log", () => {
  test("passes the client's parameters to the kubelet", async () => {
    const path = `${defaultPodsPath}/app/log?tailLines=5&timestamps=true&limitBytes=100&sinceSeconds=9&previous=true`;
    const { code, text, headers } = await api.call("GET", path);
    expect([code, headers.get("content-type")]).toEqual([200, "text/plain"]);
    const [asked, query] = text.trim().split("?");
    expect(asked).toBe("/containerLogs/default/app/main");
    expect(Object.fromEntries(new URLSearchParams(query))).toEqual({
      previous: "true",
      timestamps: "true",
      tailLines: "5",
      sinceSeconds: "9",
      limitBytes: "100",
      uid: (await api.call("GET", `${defaultPodsPath}/app`)).body.metadata.uid,
    });
  });

  test("accepts Python-style booleans", async () => {
    const { text } = await api.call("GET", `${defaultPodsPath}/app/log?timestamps=True&previous=1&follow=False`);
    expect(text).toContain("?previous=true&timestamps=true&uid=");
  });

  test.each([
    ["tailLines=-1", 422],
    ["limitBytes=0", 422],
    ["sinceSeconds=1&sinceTime=2026-01-01T00:00:00Z", 422],
    ["tailLines=many", 400],
    ["sinceTime=yesterday", 400],
  ])("rejects %s", async (query, code) => {
    expect((await api.call("GET", `${defaultPodsPath}/app/log?${query}`)).code).toBe(code);
  });

  test("follows new lines", async () => {
    const request = new Request(`https://api.test${defaultPodsPath}/app/log?follow=true`);
    const response = await api.server.handle(request, { username: "admin", groups: ["system:masters"] });
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    while (!text.includes("line 2\n")) text += (await reader.read()).value ?? "";
    expect(text).toBe("line 0\nline 1\nline 2\n");
    await reader.cancel();
  });

  test.each([
    [`${defaultPodsPath}/absent/log`, 404, 'pods "absent" not found'],
    [`${defaultPodsPath}/two/log`, 400, "a container name must be specified for pod two, choose one of: [main side]"],
    [`${defaultPodsPath}/two/log?container=third`, 400, "container third is not valid for pod two"],
  ])("GET %s fails with the expected status and message", async (path, code, message) => {
    const answer = await api.call("GET", path);
    expect([answer.code, answer.body.message]).toEqual([code, message]);
  });

  test.each([
    ["binary.k8s.io", (data: unknown) => String(data)],
    ["base64.binary.k8s.io", (data: unknown) => atob(data as string)],
  ])("streams over a WebSocket with %s", async (protocol, decode) => {
    const socket = open(`${defaultPodsPath}/app/log`, protocol);
    const { data } = await new Promise<MessageEvent>((resolve) => socket.addEventListener("message", resolve));
    expect([socket.protocol, decode(data)]).toEqual([
      protocol,
      expect.stringContaining("/containerLogs/default/app/main?"),
    ]);
    socket.close();
  });

  test("is empty for an unscheduled pod", async () => {
    const { code, text } = await api.call("GET", `${defaultPodsPath}/unplaced/log`);
    expect([code, text]).toEqual([200, ""]);
  });

  test("is rejected when the kubelet has the certificate of another node", async () => {
    const { code, body } = await api.call("GET", `${defaultPodsPath}/lost/log`);
    expect([code, body.reason]).toEqual([503, "ServiceUnavailable"]);
    expect(body.message).toStartWith("error dialing backend: node elsewhere at 127.0.0.1");
  });
});

describe("exec", () => {
  const exec = (name: string, query: string) => `${defaultPodsPath}/${name}/exec?${query}&stdin=1&stdout=1`;

  test("a WebSocket connects to the container", async () => {
    const socket = open(exec("app", "command=cat"));
    socket.binaryType = "arraybuffer";
    const closed = new Promise<number>((resolve) => socket.addEventListener("close", (event) => resolve(event.code)));
    await new Promise((resolve) => socket.addEventListener("open", resolve, { once: true }));
    expect(socket.protocol).toBe("v5.channel.k8s.io");
    const payload = Buffer.alloc(300_000, "wxyz");
    const answer = new Promise<Buffer>((resolve) =>
      socket.addEventListener("message", (event) => resolve(Buffer.from(event.data as ArrayBuffer)), { once: true }),
    );
    socket.send(Buffer.concat([Buffer.from([0]), payload]));
    const echoed = await answer;
    expect([echoed[0], echoed.subarray(1).equals(payload)]).toEqual([1, true]);
    socket.send(Buffer.from([255, 0]));
    expect(await closed).toBe(1000);
  });

  test("relays the kubelet's error response", async () => {
    const headers = {
      connection: "Upgrade",
      upgrade: "websocket",
      "sec-websocket-version": "13",
      "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==",
    };
    const request = new Request(`https://api.test${exec("app", "command=refuse")}`, { headers });
    const answer = await api.server.upgrade(request, { username: "admin", groups: ["system:masters"] });
    const { code, body } = await readTestResponse(answer as Response);
    expect([code, body.message]).toEqual([400, "container is not running"]);
  });

  test("sends no data to a kubelet with the wrong certificate", async () => {
    const request = new Request(`https://api.test${exec("lost", "command=cat")}`, {
      headers: { upgrade: "websocket" },
    });
    const answer = await api.server.upgrade(request, { username: "admin", groups: ["system:masters"] });
    const { code, body } = await readTestResponse(answer as Response);
    expect(code).toBe(503);
    expect(body.message).toContain("certificate");
  });
});
