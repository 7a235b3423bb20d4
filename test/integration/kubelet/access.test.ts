/** Attacks port 10250 with real sockets and certificates. Only clients with permissions on the node may use it. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { createKubeletConnector } from "#apiserver/outbound/kubelet-connector.ts";
import { createFakeWorld, type FakeWorld } from "#lib/base/fake-world.ts";
import { createCa, identifyCertificate, issueCertificate, type KeyPair } from "#lib/pki/index.ts";
import { RevocationList } from "#lib/pki/io.ts";
import { serveKubelet, type KubeletServer } from "#node/kubelet/io.ts";
import { startKubelet, type TestKubelet } from "./harness.ts";
import { until } from "../../support/eventually.ts";
import { openStream, type TestStream } from "../../support/open-stream.ts";
import { testDirectory } from "../../support/test-directory.ts";

const validity = { nowMs: Date.now(), validDays: 1 };
const revoked = new Set<string>();
const revocations = new RevocationList(`${testDirectory()}/revocations.json`);
let t: TestKubelet;
/** The clock for connections. It advances only on demand. */
let world: FakeWorld;
let server: KubeletServer;
let authority: KeyPair;
let usersAuthority: KeyPair;
let kubeletPair: KeyPair;
let apiServerPair: KeyPair;

const issue = (by: KeyPair, commonName: string, ...organizations: readonly string[]) =>
  issueCertificate(by, { commonName, organizations, usages: ["client"], ...validity });

beforeAll(async () => {
  authority = await createCa({ commonName: "kubelets", ...validity });
  usersAuthority = await createCa({ commonName: "users", ...validity });
  const names = { commonName: "system:node:node-1", dnsNames: ["node-1"], ipAddresses: ["127.0.0.1"] };
  kubeletPair = await issueCertificate(authority, { ...names, usages: ["server"], ...validity });
  apiServerPair = await issue(authority, "kube-apiserver");
  t = await startKubelet({ revocations, isAccepted: async ({ username }) => !revoked.has(username) });
  world = createFakeWorld();
  server = await serveKubelet({
    world,
    api: t.kubelet.api,
    address: "127.0.0.1",
    port: 0,
    ...kubeletPair,
    apiServerCa: authority.certificate,
    clientCa: usersAuthority.certificate,
  });
  await t.createPod("web", {});
  await t.untilPhase("web", "Running");
  for (const name of ["metrics", "reader"]) {
    await t.api.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name } });
  }
  await allow("metrics", { resource: "metrics", verbs: ["get"], account: "metrics" });
  await allow("reader", { resource: "proxy", verbs: ["get"], account: "reader" });
});

afterAll(async () => {
  await server.close();
  await t[Symbol.asyncDispose]();
});

async function allow(name: string, of: { resource: string; verbs: readonly string[]; account: string }): Promise<void> {
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  const rules = [{ apiGroups: [""], resources: [`nodes/${of.resource}`], verbs: of.verbs }];
  await t.api.call("POST", `${rbac}/clusterroles`, { metadata: { name }, rules });
  await t.api.call("POST", `${rbac}/clusterrolebindings`, {
    metadata: { name },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name },
    subjects: [{ kind: "ServiceAccount", namespace: "default", name: of.account }],
  });
}

async function tokenOf(account: string, expirationSeconds = 3600): Promise<string> {
  const path = `/api/v1/namespaces/default/serviceaccounts/${account}/token`;
  return (await t.api.call("POST", path, { spec: { expirationSeconds } })).body.status.token;
}

interface Credentials {
  readonly pair?: KeyPair;
  readonly token?: string;
}

async function call(path: string, { pair, token }: Credentials = {}, method = "GET"): Promise<string> {
  const client = pair && { cert: pair.certificate, key: pair.key };
  const tls = { ca: authority.certificate, serverName: "node-1", ...client };
  const headers = new Headers(token === undefined ? {} : { authorization: `Bearer ${token}` });
  const answer = await fetch(`https://127.0.0.1:${server.port}${path}`, { method, headers, tls, keepalive: false });
  return `${answer.status} ${await answer.text()}`.trim();
}

/** Sends raw bytes, because `fetch` normalizes paths. */
function send(head: string, { pair }: Credentials = {}): Promise<string> {
  const client = pair && { cert: pair.certificate, key: pair.key };
  return new Promise((resolve, reject) => {
    let text = "";
    const socket = connectTls({ host: "127.0.0.1", port: server.port, ca: authority.certificate, ...client }, () =>
      socket.write(`${head}\r\nHost: x\r\nConnection: close\r\n\r\n`),
    );
    socket.on("data", (chunk) => (text += String(chunk)));
    socket.on("end", () => resolve(text.split("\r\n")[0]));
    socket.on("error", reject);
  });
}

const exec = "/exec/default/web/app?output=1&command=id";

describe("authentication", () => {
  test("API servers are authenticated without API calls, even while the API is down", async () => {
    t.isLost = () => true;
    expect(await call("/healthz", { pair: apiServerPair })).toBe("200 ok");
    t.isLost = () => false;
  });

  test("rejects clients without valid credentials", async () => {
    const other = await createCa({ commonName: "kubelets", ...validity });
    const outsider = await issue(other, "kube-apiserver", "system:masters");
    const forged = `${(await tokenOf("metrics")).slice(0, -8)}AAAAAAAA`;
    const all: Credentials[] = [{}, { pair: outsider }, { pair: kubeletPair }, { token: "x" }, { token: forged }];
    for (const each of all) {
      for (const path of ["/healthz", "/metrics", "/pods", exec, "/nothing"]) {
        expect(await call(path, each)).toBe("401 Unauthorized");
      }
    }
  });

  test("a user-CA certificate with the API server's name authenticates as an ordinary user", async () => {
    const pair = await issue(usersAuthority, "kube-apiserver");
    expect(await call("/healthz", { pair })).toStartWith("403 Forbidden (user=kube-apiserver, verb=get");
  });

  test("accepts administrators by their certificate", async () => {
    const pair = await issue(usersAuthority, "kubernetes-admin", "system:masters");
    expect(await call("/healthz", { pair })).toBe("200 ok");
  });

  test("an expired certificate or token gives no access", async () => {
    const of = { commonName: "admin", organizations: ["system:masters"], usages: ["client"] } as const;
    const yesterday = { nowMs: Date.now() - 2 * 86_400_000, validDays: 1 };
    const pair = await issueCertificate(usersAuthority, { ...of, ...yesterday });
    expect(await call("/healthz", { pair })).toBe("401 Unauthorized");
    const token = await tokenOf("metrics", 600);
    await t.world.advance(601_000);
    expect(await call("/metrics", { token })).toBe("401 Unauthorized");
  });

  test("a revoked certificate loses access within a second", async () => {
    const pair = await issue(usersAuthority, "was-admin", "system:masters");
    expect(await call("/healthz", { pair })).toBe("200 ok");
    revoked.add("was-admin");
    await t.world.advance(1_000);
    expect(await call("/healthz", { pair })).toBe("401 Unauthorized");
  });

  test("a deleted ServiceAccount loses access within a second", async () => {
    const account = { metadata: { name: "leaving" } };
    await t.api.call("POST", "/api/v1/namespaces/default/serviceaccounts", account);
    await allow("leaving", { resource: "metrics", verbs: ["get"], account: "leaving" });
    const token = await tokenOf("leaving");
    expect(await call("/nothing", { token })).toStartWith("403");
    await t.api.call("DELETE", "/api/v1/namespaces/default/serviceaccounts/leaving");
    await t.world.advance(1_000);
    expect(await call("/nothing", { token })).toBe("401 Unauthorized");
  });
});

describe("authorization", () => {
  test("a pod's default ServiceAccount has no permissions", async () => {
    const token = await tokenOf("default");
    const user = "user=system:serviceaccount:default:default";
    expect(await call("/pods", { token })).toBe(
      `403 Forbidden (${user}, verb=get, resource=nodes, subresource(s)=[pods proxy])`,
    );
    for (const path of ["/healthz", "/containerLogs/default/web/app", exec, "/run/default/web/app?cmd=id"]) {
      expect(await call(path, { token }, path.startsWith("/run") ? "POST" : "GET")).toStartWith("403 Forbidden");
    }
  });

  test("another node's certificate grants no permissions on this one", async () => {
    const pair = await issue(usersAuthority, "system:node:node-2", "system:nodes");
    for (const path of ["/healthz", "/metrics", "/pods", "/logs/", "/containerLogs/default/web/app", exec]) {
      expect([path, await call(path, { pair })]).toEqual([path, expect.stringContaining("403 Forbidden")]);
    }
  });

  test("read permission grants no access to containers", async () => {
    const token = await tokenOf("reader");
    expect(await call("/containerLogs/default/web/app", { token })).toStartWith("200");
    const handshake = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: x\r\nSec-WebSocket-Version: 13";
    for (const path of [exec, "/attach/default/web/app?output=1", "/portForward/default/web?port=80"]) {
      const head = `GET ${path} HTTP/1.1\r\nAuthorization: Bearer ${token}\r\n${handshake}`;
      expect(await send(head)).toStartWith("HTTP/1.1 403");
      expect(await call(path, { token })).toContain("verb=create");
    }
  });

  test("no path variant is authorized with another path's permissions", async () => {
    const token = await tokenOf("metrics");
    const paths = [
      "//exec/default/web/app",
      "/metrics/../exec/default/web/app",
      "/metrics/%2e%2e/exec/default/web/app",
      "/metrics%2f..%2fexec/default/web/app",
      "/%65xec/default/web/app",
      "/metrics/..;/exec/default/web/app",
      "/exec/default/web/app?x=/metrics",
      "/exec/default/web/app#/metrics",
      "/Metrics",
      "\\exec\\default\\web",
      "//metrics/exec/default/web/app",
      "https://metrics/exec/default/web/app",
      "/metrics/..\\exec/default/web/app",
    ];
    for (const path of paths) {
      const line = await send(`GET ${path} HTTP/1.1\r\nAuthorization: Bearer ${token}`);
      expect([path, line.replace(/ (400|403) .*/, " refused")]).toEqual([path, "HTTP/1.1 refused"]);
    }
  });

  test("a web page cannot use the browser's client certificate", async () => {
    const pair = await issue(usersAuthority, "kubernetes-admin", "system:masters");
    const handshake = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: x\r\nSec-WebSocket-Version: 13";
    const requests = [`GET ${exec} HTTP/1.1\r\n${handshake}`, "POST /run/default/web/app?cmd=id HTTP/1.1"];
    for (const each of requests) {
      expect(await send(each, { pair })).not.toContain("403");
      for (const origin of ["https://example.com", "null", "https://127.0.0.1:10250"]) {
        expect(await send(`${each}\r\nOrigin: ${origin}`, { pair })).toStartWith("HTTP/1.1 403");
      }
    }
  });

  test("fails closed while the API server is unavailable", async () => {
    const pair = await issue(usersAuthority, "late-admin", "system:masters");
    const token = await tokenOf("metrics");
    t.isLost = () => true;
    expect(await call("/healthz", { pair })).toStartWith("500 Authorization error (user=late-admin, verb=get");
    expect(await call("/healthz", { token })).toBe("401 Unauthorized");
    t.isLost = () => false;
    expect(await call("/healthz", { pair })).toBe("200 ok");
  });

  test("an upgrade request for a non-streaming path is rejected, even if the response would never end", async () => {
    const handshake = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: x\r\nSec-WebSocket-Version: 13";
    const head = `GET /containerLogs/default/web/app?follow=true HTTP/1.1\r\n${handshake}`;
    expect(await send(head, { pair: apiServerPair })).toStartWith("HTTP/1.1 400");
  });
});

describe("open streams", () => {
  const follow = (credentials: Credentials) =>
    openStream({ port: server.port, ...credentials }, "/containerLogs/default/web/app?follow=true");

  async function newReader(name: string, expirationSeconds?: number): Promise<Credentials> {
    await t.api.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name } });
    await allow(name, { resource: "proxy", verbs: ["get", "create"], account: name });
    return { token: await tokenOf(name, expirationSeconds) };
  }

  /** Returns how the stream ended, and advances the clock until it does. */
  async function endOf(stream: TestStream): Promise<string> {
    await until(() => t.world.advance(500).then(() => stream.state !== "open"));
    return stream.state;
  }

  test("a kubelet closes a stream when its permission is removed, but not while the API is down", async () => {
    using stream = await follow(await newReader("follower"));
    t.isLost = () => true;
    await t.world.advance(6 * 60_000);
    t.isLost = () => false;
    expect(await call("/healthz", { pair: apiServerPair })).toBe("200 ok");
    expect(stream.state).toBe("open");
    await t.api.call("DELETE", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/follower");
    expect(await endOf(stream)).toBe("aborted");
  });

  test("a session outlives its token's expiry, but not its ServiceAccount", async () => {
    const reader = await newReader("expiring", 600);
    using log = await follow(reader);
    const headers = { connection: "Upgrade", upgrade: "SPDY/3.1", "x-stream-protocol-version": "portforward.k8s.io" };
    using session = await openStream({ port: server.port, ...reader }, "/portForward/default/web", headers);
    await t.world.advance(600_000);
    expect([await endOf(log), session.state]).toEqual(["ended", "open"]);
    await t.api.call("DELETE", "/api/v1/namespaces/default/serviceaccounts/expiring");
    expect(await endOf(session)).toBe("aborted");
  });

  test("a kubelet enforces a revocation while the API is down", async () => {
    const pair = await issue(usersAuthority, "leaked", "system:masters");
    using stream = await follow({ pair });
    t.isLost = () => true;
    await t.world.advance(5_000);
    expect(await call("/containerLogs/default/web/app", { pair })).toStartWith("200");
    revocations.add([{ ...identifyCertificate(pair.certificate), notAfterMs: 0 }], 0);
    expect(await call("/containerLogs/default/web/app", { pair })).toBe("401 Unauthorized");
    expect(await endOf(stream)).toBe("aborted");
    t.isLost = () => false;
  });

  test("a kubelet closes the streams of a CA that it no longer trusts", async () => {
    using stream = await follow({ pair: apiServerPair });
    using control = await follow({ pair: await issue(usersAuthority, "stays", "system:masters") });
    const tls = { ...kubeletPair, clientCa: usersAuthority.certificate };
    server.reload({ ...tls, apiServerCa: (await createCa({ commonName: "next", ...validity })).certificate });
    expect([await endOf(stream), control.state]).toEqual(["aborted", "open"]);
    server.reload({ ...tls, apiServerCa: authority.certificate });
  });
});

describe("/logs/", () => {
  const get = async (path: string) => {
    const head = await send(`GET ${path} HTTP/1.1`, { pair: apiServerPair });
    return Number(head.split(" ")[1]);
  };

  test("requires its own permission", async () => {
    for (const account of ["metrics", "reader"]) {
      expect(await call("/logs/", { token: await tokenOf(account) })).toContain("subresource(s)=[log]");
    }
    await t.api.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "logs" } });
    await allow("logs", { resource: "log", verbs: ["get"], account: "logs" });
    t.host.put("/var/log/syslog", "a line");
    t.host.put('/var/log/pods/<b>:"&1', "");
    const token = await tokenOf("logs");
    expect(await call("/logs/syslog", { token })).toBe("200 a line");
    expect(await call("/logs/pods", { token })).toBe(
      '200 <pre>\n<a href="./%3Cb%3E%3A%22%261">&lt;b&gt;:&#34;&amp;1</a>\n</pre>',
    );
    expect(await call(exec, { token })).toStartWith("403");
  });

  test("serves nothing outside of /var/log", async () => {
    t.host.put("/etc/shadow", "secret");
    t.host.put("/var/log-of-others", "secret");
    expect(await get("/logs/syslog")).toBe(200);
    const up = [
      "../../etc/shadow",
      "..%2f..%2fetc%2fshadow",
      "%2e%2e%2f%2e%2e/etc/shadow",
      "pods/..%2f..%2flog-of-others",
    ];
    for (const path of [
      ...up,
      "%2fetc/shadow",
      "/etc/shadow",
      "..%5c..%5cetc",
      "%00",
      "%",
      "%ff",
      "..",
      "-of-others",
    ]) {
      expect([path, [400, 404].includes(await get(`/logs/${path}`))]).toEqual([path, true]);
    }
    for (const path of [
      "/logs-of-others",
      "/containerLogs/../../etc/shadow",
      "/containerLogs/default/web/..%2f..%2fapp",
    ]) {
      expect([path, await get(path)]).toEqual([path, 404]);
    }
  });
});

describe("connections", () => {
  const healthz = async () =>
    createKubeletConnector({
      ca: authority.certificate,
      cert: apiServerPair.certificate,
      key: apiServerPair.key,
    }).request({ nodeName: "node-1", address: "127.0.0.1", port: server.port }, "/healthz", {});

  test("1,500 idle connections do not lock out API servers, and are closed after 15 seconds", async () => {
    const sockets: Socket[] = [];
    let closed = 0;
    for (let index = 0; index < 1_500; index++) {
      const socket = connect(server.port, "127.0.0.1");
      socket.on("error", () => undefined);
      socket.on("close", () => closed++);
      // The kernel's accept queue holds 512 connections.
      if (sockets.push(socket) % 500 === 0) await until(() => world.pendingTimers === sockets.length);
    }
    expect(await (await healthz()).text()).toBe("ok");
    expect(closed).toBe(0);
    await world.advance(15_000);
    await until(() => closed === sockets.length);
  });

  test("headers that are too long or never end close only their own connection", async () => {
    const long = `GET /healthz HTTP/1.1\r\nX-Long: ${"x".repeat(1_000_000)}`;
    expect(await send(long, { pair: apiServerPair }).catch(() => "closed")).toMatch(/^(HTTP\/1.1 431.*|closed|)$/);
    const slow = connectTls({ host: "127.0.0.1", port: server.port, ca: authority.certificate });
    const ended = new Promise((resolve) => slow.on("close", resolve));
    slow.on("error", () => undefined);
    await new Promise((resolve) => slow.write("GET /healthz HTTP/1.1\r\nX-Slow: ", resolve));
    expect(await (await healthz()).text()).toBe("ok");
    await world.advance(15_000);
    await ended;
  });

  test("an unauthenticated client is disconnected at 12 MiB of unfinished headers", async () => {
    let closed = 0;
    const sockets = Array.from({ length: 100 }, () => {
      const socket = connectTls({ host: "127.0.0.1", port: server.port, ca: authority.certificate });
      socket.on("error", () => undefined).on("close", () => closed++);
      socket.resume().write(`GET /healthz HTTP/1.1\r\nX-Long: ${"x".repeat(200_000)}`);
      return socket;
    });
    await until(() => closed >= 38);
    expect(await (await healthz()).text()).toBe("ok");
    for (const socket of sockets) socket.destroy();
  });

  test("a connection with an active request stays open", async () => {
    const { cert, key } = { cert: apiServerPair.certificate, key: apiServerPair.key };
    const socket = connectTls({ host: "127.0.0.1", port: server.port, ca: authority.certificate, cert, key });
    const answers: string[] = [];
    socket.on("data", (chunk) => answers.push(String(chunk)));
    socket.write("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
    await until(() => answers.join("").includes("ok"));
    await world.advance(30_000);
    socket.write("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n");
    await until(() => answers.join("").split("200 OK").length === 3);
    socket.destroy();
  });
});
