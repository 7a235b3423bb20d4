/** Tests the server on real sockets: TLS, identities, watches and upgrades. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { connect as connectHttp2, type ClientHttp2Session } from "node:http2";
import { connect as connectTcp } from "node:net";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { constants, createGunzip } from "node:zlib";
import { json } from "node:stream/consumers";
import { once } from "node:events";
import type { KubeletTarget, Listener, Tunnel } from "#apiserver/index.ts";
import { httpTransport } from "#apiserver/outbound/http-transport.ts";
import type { ByteStream } from "#lib/base/index.ts";
import { encodeHeaderText } from "#lib/http/index.ts";
import type { KeyPair } from "#lib/pki/index.ts";
import { issueTestCertificate, listenLocally, testPki, type TestPki } from "./certificates.ts";
import { configMap, defaultConfigMapsPath, pod, defaultPodsPath } from "./fixtures.ts";
import { readTestResponse, readWatch, startServer, type TestServer } from "./harness.ts";
import { until } from "../../support/eventually.ts";

let pki: TestPki;
let api: TestServer;
let listener: Listener;
const kubelet = createEchoKubelet();

beforeAll(async () => {
  pki = await testPki();
  api = await startServer({ kubelet, admitsPods: true });
  listener = await listenLocally(api);
});

afterAll(async () => {
  await listener.close();
  await api[Symbol.asyncDispose]();
});

function request(path: string, client: KeyPair | undefined, init: RequestInit = {}): Promise<Response> {
  const tls = { ca: pki.ca.certificate, ...(client ? { cert: client.certificate, key: client.key } : {}) };
  return fetch(`https://127.0.0.1:${listener.port}${path}`, { ...init, tls, keepalive: false } as RequestInit);
}

async function whoAmI(client: KeyPair | undefined, headers: Record<string, string> = {}) {
  const path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
  const init = { method: "POST", body: "{}", headers: { "content-type": "application/json", ...headers } };
  return readTestResponse(await request(path, client, init));
}

test("clients with TLS 1.2 must offer a strong cipher", async () => {
  const { port } = listener;
  const handshake = async (ciphers: string): Promise<string> => {
    const options = { port, host: "127.0.0.1", ca: pki.ca.certificate, ciphers, maxVersion: "TLSv1.2" } as const;
    const socket = connectTls(options);
    return once(socket, "secureConnect").then(
      () => socket.end().getCipher().name,
      () => "refused",
    );
  };
  expect(await handshake("ECDHE-ECDSA-AES128-GCM-SHA256")).toBe("ECDHE-ECDSA-AES128-GCM-SHA256");
  expect(await handshake("ECDHE-ECDSA-AES128-SHA")).toBe("refused");
});

describe("client identity", () => {
  test.each(["HTTP/1.1", "HTTP/2"])("has one impersonated group per header line, with %s", async (protocol) => {
    const groups = ["oidc:x,system:masters", "CN=devs, OU=eng", "개발"];
    const path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    const host = `127.0.0.1:${listener.port}`;
    const client = { cert: pki.admin.certificate, key: pki.admin.key };
    const headers = {
      "content-type": "application/json",
      "impersonate-user": "jane",
      "impersonate-group": groups.map(encodeHeaderText),
    };
    let body: unknown;
    if (protocol === "HTTP/2") {
      const session = connectHttp2(`https://${host}`, { ...client, ca: pki.ca.certificate });
      body = await json(session.request({ ":method": "POST", ":path": path, ...headers }).end("{}"));
      session.close();
    } else {
      // This transport also sends the groups to extension servers.
      const response = await httpTransport.send({
        address: host,
        target: { host, serverName: "127.0.0.1", path },
        query: "",
        method: "POST",
        headers: Object.entries(headers).flatMap(([name, values]) =>
          [values].flat().map((value) => [name, value] as const),
        ),
        body: "{}",
        trust: { isInsecure: true, client },
        signal: new AbortController().signal,
      });
      body = await response.json();
    }
    expect(body).toMatchObject({ status: { userInfo: { groups: [...groups, "system:authenticated"] } } });
  });

  test("is read from CN and O of the certificate", async () => {
    const { body } = await whoAmI(pki.admin);
    expect(body.status.userInfo).toEqual({
      extra: { "authentication.kubernetes.io/credential-id": [expect.stringMatching(/^X509SHA256=[0-9a-f]{64}$/)] },
      username: "kubernetes-admin",
      groups: ["system:masters", "another:group", "system:authenticated"],
    });
  });

  test("of a certificate from another CA is rejected", async () => {
    expect((await whoAmI(pki.rogue)).code).toBe(401);
    expect((await request("/version", pki.rogue)).status).toBe(401);
  });

  test("of a server certificate is rejected, even from the same CA", async () => {
    expect((await whoAmI(pki.server)).code).toBe(401);
  });

  test("without a certificate comes from the token, or is anonymous", async () => {
    expect((await whoAmI(undefined)).code).toBe(403);
    expect((await request("/version", undefined)).status).toBe(200);
    const made = await api.call("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", { spec: {} });
    const { body } = await whoAmI(undefined, { authorization: `Bearer ${made.body.status.token}` });
    expect(body.status.userInfo.username).toBe("system:serviceaccount:default:default");
  });

  test("does not carry over to the next connection", async () => {
    const clients = await Promise.all(
      Array.from({ length: 8 }, (_, index) => issueTestCertificate(pki.ca, `user-${index}`, [`group-${index}`])),
    );
    const rounds = Array.from({ length: 64 }, (_, index) => index % clients.length);
    const names = await Promise.all(
      rounds.map(async (index) => (await whoAmI(clients[index])).body.status.userInfo.username),
    );
    expect(names).toEqual(rounds.map((index) => `user-${index}`));
  });

  test("applies to every request on a connection, including HTTP/2", async () => {
    const session = connectHttp2(`https://127.0.0.1:${listener.port}`, {
      ca: pki.ca.certificate,
      cert: pki.admin.certificate,
      key: pki.admin.key,
    });
    try {
      const bodies = await Promise.all(Array.from({ length: 20 }, () => http2Get(session, "/api/v1/namespaces")));
      expect(session.alpnProtocol).toBe("h2");
      for (const body of bodies) expect(JSON.parse(body).kind).toBe("NamespaceList");
    } finally {
      session.close();
    }
  });
});

describe("connections", () => {
  test("an idle watch stays open and then delivers events at once", async () => {
    const abort = new AbortController();
    const watch = readWatch(
      await request(`${defaultConfigMapsPath}?watch=1`, pki.admin, { signal: abort.signal }),
      abort,
    );
    const created = await request(defaultConfigMapsPath, pki.admin, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(configMap("seen")),
    });
    expect(created.status).toBe(201);
    expect(await watch.names(1)).toEqual(["ADDED seen"]);
    watch.close();
  });

  test.each(["application/json", "application/vnd.kubernetes.protobuf;stream=watch"])(
    "an idle watch over HTTP/2 sends its headers immediately (%s)",
    async (accept) => {
      const { certificate: cert, key } = pki.admin;
      const session = connectHttp2(`https://127.0.0.1:${listener.port}`, { ca: pki.ca.certificate, cert, key });
      const path = `/api/v1/namespaces/default/configmaps?watch=1&fieldSelector=metadata.name=late`;
      const stream = session.request({ ":path": path, accept });
      const [headers] = (await once(stream, "response")) as [Record<string, string>];
      expect(headers[":status"]).toBe(200 as never);
      await api.call("POST", defaultConfigMapsPath, configMap("late"));
      let bytes = Buffer.alloc(0);
      while (!bytes.includes("late")) bytes = Buffer.concat([bytes, ((await once(stream, "data")) as [Buffer])[0]]);
      if (accept === "application/json") expect(JSON.parse(bytes.toString()).type).toBe("ADDED");
      else expect(bytes.readUInt32BE(0)).toBe(bytes.length - 4);
      session.destroy();
      await api.call("DELETE", `${defaultConfigMapsPath}/late`);
    },
  );

  test("a compressed watch over HTTP/2 is valid gzip from its first byte", async () => {
    const { certificate: cert, key } = pki.admin;
    const session = connectHttp2(`https://127.0.0.1:${listener.port}`, { ca: pki.ca.certificate, cert, key });
    const path = "/api/v1/namespaces?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan";
    const stream = session.request({ ":path": path, "accept-encoding": "gzip" });
    const gunzip = createGunzip({ finishFlush: constants.Z_SYNC_FLUSH });
    const [text] = (await once(stream.pipe(gunzip), "data")) as [Buffer];
    expect(text.toString()).toStartWith('{"type":"ADDED"');
    session.destroy();
  });

  test("a closed connection ends its watch", async () => {
    const gauge = async () =>
      Number(/^apiserver_watch_cache_watchers (\d+)$/m.exec((await api.call("GET", "/metrics")).text)?.[1]);
    await until(async () => (await gauge()) === 0);
    const client = await openTls(pki.admin);
    client.write(`GET ${defaultConfigMapsPath}?watch=1 HTTP/1.1\r\nHost: x\r\n\r\n`);
    await once(client, "data");
    expect(await gauge()).toBe(1);
    client.destroy();
    await until(async () => (await gauge()) === 0);
  });

  test("idle and slow connections are closed, unless a request is in flight", async () => {
    const own = await listenLocally(api, { firstRequestMs: 3_000 });
    const { port } = own;
    const { certificate: cert, key } = pki.admin;
    const watch = connectTls({ host: "127.0.0.1", port, ca: pki.ca.certificate, cert, key });
    watch.write(`GET ${defaultConfigMapsPath}?watch=1&fieldSelector=metadata.name=after HTTP/1.1\r\nHost: x\r\n\r\n`);
    await once(watch, "data");

    const silent = Array.from({ length: 600 }, () => connectTcp({ port, host: "127.0.0.1" }));
    const slow = ["http/1.1", "h2"].map((protocol) =>
      connectTls({ port, host: "127.0.0.1", ca: pki.ca.certificate, ALPNProtocols: [protocol] }),
    );
    const [http1, http2] = slow as [TLSSocket, TLSSocket];
    http2.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    const timer = setInterval(() => http1.write("G"), 20);
    await Promise.all(
      [...silent, ...slow].map((client) => {
        client.on("error", () => undefined);
        return new Promise((resolve) => client.on("close", resolve));
      }),
    );
    clearInterval(timer);

    await api.call("POST", defaultConfigMapsPath, configMap("after"));
    expect(String((await once(watch, "data"))[0])).toContain('"ADDED"');
    watch.destroy();
    await own.close();
  });

  test("a slow reader of a watch uses bounded memory", async () => {
    const client = await openTls(pki.admin);
    client.write(`GET ${defaultConfigMapsPath}?watch=1 HTTP/1.1\r\nHost: x\r\n\r\n`);
    await once(client, "data");
    client.pause();
    const ended = () => api.call("GET", "/metrics").then(({ text }) => text.includes('reason="slow"'));
    const data = { x: "y".repeat(500_000) };
    await api.call("POST", defaultConfigMapsPath, configMap("big", {}, data));
    let writes = 0;
    while (!(await ended()) && writes < 400) {
      writes++;
      await api.call("PUT", `${defaultConfigMapsPath}/big`, configMap("big", {}, { ...data, n: String(writes) }));
    }
    expect(await ended()).toBe(true);
    client.destroy();
    await api.call("DELETE", `${defaultConfigMapsPath}/big`);
  });

  test("a client that half-closes after its request gets the response", async () => {
    const client = await openTls(pki.admin);
    client.end("GET /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    expect(await readAll(client)).toContain('"gitVersion":"v1.36.0');
  });

  test("a health check by HTTP/1.0 without a Host header is answered", async () => {
    const client = await openTls(pki.admin);
    client.write("GET /livez HTTP/1.0\r\n\r\n");
    expect(await readAll(client)).toMatch(/^HTTP\/1\.[01] 200 OK\r\n.*\r\n\r\nok$/s);
  });

  test("a rejected upgrade has the usual reason phrase, which clients show", async () => {
    const client = await openTls(pki.admin);
    client.write(
      `GET ${defaultPodsPath}/none/exec?command=x&stdout=1 HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, close\r\nUpgrade: websocket\r\n\r\n`,
    );
    expect(await readAll(client)).toStartWith("HTTP/1.1 404 Not Found\r\n");
  });

  test("a large body arrives completely", async () => {
    const value = "z".repeat(900_000);
    const body = JSON.stringify(configMap("large", {}, { value }));
    const init = { method: "POST", headers: { "content-type": "application/json" }, body };
    expect((await request(defaultConfigMapsPath, pki.admin, init)).status).toBe(201);
    const { body: read } = await readTestResponse(await request(`${defaultConfigMapsPath}/large`, pki.admin));
    expect(read.data.value === value).toBe(true);
  });

  test("a body over the limit gets 413", async () => {
    const init = { method: "POST", headers: { "content-type": "application/json" }, body: "x".repeat(4 * 1024 * 1024) };
    expect((await request(defaultConfigMapsPath, pki.admin, init)).status).toBe(413);
  });
});

describe("upgraded connections", () => {
  const exec = `${defaultPodsPath}/shell/exec?command=cat&stdin=true&stdout=true`;

  beforeAll(async () => {
    await api.call("POST", "/api/v1/nodes", { metadata: { name: "n1" } });
    const status = {
      addresses: [{ type: "InternalIP", address: "192.0.2.7" }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    };
    const headers = { "content-type": "application/merge-patch+json" };
    await api.call("PATCH", "/api/v1/nodes/n1/status", { status }, { headers });
    for (const name of ["shell", "unplaced"]) await api.call("POST", defaultPodsPath, pod(name));
    const target = { kind: "Node", name: "n1" };
    await api.call("POST", `${defaultPodsPath}/shell/binding`, { metadata: { name: "shell" }, target });
  });

  const handshake = (path: string) =>
    `GET ${path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, close\r\nUpgrade: websocket\r\n` +
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n" +
    "Sec-WebSocket-Protocol: v5.channel.k8s.io\r\n\r\n";

  test("are forwarded to the pod's kubelet with the handshake", async () => {
    const client = await openTls(pki.admin);
    client.write(handshake(exec));
    const [head] = (await once(client, "data")) as [Buffer];
    expect(head.toString().split("\r\n")[0]).toBe("HTTP/1.1 101 Switching Protocols");
    expect(kubelet.last).toEqual({
      target: { nodeName: "n1", address: "192.0.2.7", port: 10250 },
      path: expect.stringContaining("/exec/default/shell/main?command=cat&input=1&output=1&uid="),
      protocol: "v5.channel.k8s.io",
      key: "dGhlIHNhbXBsZSBub25jZQ==",
    });
    client.write("hello");
    expect(((await once(client, "data")) as [Buffer])[0].toString()).toBe("hello");
    client.end();
    await once(client, "close");
  });

  test("can follow other requests on a connection, but cannot start inside a request body", async () => {
    const client = await openTls(pki.admin);
    const answer = async () => ((await once(client, "data")) as [Buffer])[0].toString();
    client.write("GET /version HTTP/1.1\r\nHost: x\r\n\r\n");
    expect(await answer()).toStartWith("HTTP/1.1 200");
    const body = handshake(exec);
    client.write(`POST ${defaultConfigMapsPath} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n`);
    await new Promise((resolve) => setImmediate(resolve));
    client.write(body);
    expect(await answer()).toMatch(/^HTTP\/1.1 4/);
    client.write(handshake(exec));
    expect(await answer()).toStartWith("HTTP/1.1 101");
    client.write("hello");
    expect(await answer()).toBe("hello");
    client.end();
    await once(client, "close");
  });

  test("a watch over a WebSocket has one message for each event, and ends with the socket", async () => {
    const watchers = async () =>
      Number(/^apiserver_watch_cache_watchers (\d+)$/m.exec((await api.call("GET", "/metrics")).text)?.[1]);
    const before = await watchers();
    const { certificate: cert, key } = pki.admin;
    const url = `wss://127.0.0.1:${listener.port}${defaultConfigMapsPath}?watch=true&fieldSelector=metadata.name=pushed`;
    const socket = new WebSocket(url, { tls: { ca: pki.ca.certificate, cert, key } } as unknown as string[]);
    const events: string[] = [];
    socket.addEventListener("message", ({ data }) => {
      const { type, object } = JSON.parse(data as string) as { type: string; object: { metadata: { name: string } } };
      events.push(`${type} ${object.metadata.name}`);
    });
    await new Promise((resolve) => socket.addEventListener("open", resolve));
    await api.call("POST", defaultConfigMapsPath, configMap("pushed"));
    await api.call("DELETE", `${defaultConfigMapsPath}/pushed`);
    await until(() => events.length === 2);
    expect(events).toEqual(["ADDED pushed", "DELETED pushed"]);
    expect(await watchers()).toBe(before + 1);
    socket.close();
    await until(async () => (await watchers()) === before);
  });

  test("a watch ignores an unsupported Upgrade header", async () => {
    const client = await openTls(pki.admin);
    client.write(
      `GET ${defaultConfigMapsPath}?watch=true HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n`,
    );
    expect(((await once(client, "data")) as [Buffer]).toString()).toStartWith("HTTP/1.1 200");
    client.destroy();
  });

  test("relay bytes unchanged to a slow reader, in bounded memory", async () => {
    const client = await openTls(pki.admin);
    client.write(handshake(exec));
    await once(client, "data");
    client.pause();
    const total = 64 * 1024 * 1024;
    const chunk = Buffer.alloc(64 * 1024, "abcdefghijklmnop");
    const sent = new Bun.CryptoHasher("md5");
    const received = new Bun.CryptoHasher("md5");
    let offered = 0;
    let stalls = 0;
    const writing = (async () => {
      while (offered < total) {
        sent.update(chunk);
        offered += chunk.length;
        if (!client.write(chunk)) {
          stalls++;
          await once(client, "drain");
        }
      }
    })();
    // Without a reader, the writer must stop long before it has sent everything.
    await until(() => stalls > 0);
    await untilStill(() => client.bytesWritten);
    expect(client.bytesWritten).toBeLessThan(total / 2);
    let length = 0;
    const reading = new Promise<void>((resolve) => {
      client.on("data", (bytes: Buffer) => {
        received.update(bytes);
        length += bytes.length;
        if (length === total) resolve();
      });
    });
    client.resume();
    await Promise.all([writing, reading]);
    expect(received.digest("hex")).toBe(sent.digest("hex"));
    client.destroy();
  });

  test.each([
    [`${defaultPodsPath}/absent/exec?command=x&stdout=1`, 404, 'pods "absent" not found'],
    [`${defaultPodsPath}/unplaced/exec?command=x&stdout=1`, 400, "pod unplaced does not have a host assigned"],
    [
      `${defaultPodsPath}/shell/exec?command=x&stdout=1&container=side`,
      400,
      "container side is not valid for pod shell",
    ],
    [`${defaultPodsPath}/shell/exec?stdout=1`, 400, "you must specify at least 1 command for the container"],
    [`${defaultPodsPath}/shell/exec?command=refuse&stdout=1`, 404, "container not running"],
    ["/api/v1/namespaces", 200, "NamespaceList"],
  ])("that are rejected get an ordinary response: %s", async (path, code, message) => {
    const client = await openTls(pki.admin);
    client.write(handshake(path));
    const text = await readAll(client);
    expect(text.split("\r\n")[0]).toStartWith(`HTTP/1.1 ${code}`);
    expect(text).toContain(JSON.stringify(message).slice(1, -1));
  });

  test("need authorization", async () => {
    const jane = await issueTestCertificate(pki.ca, "jane", []);
    const client = await openTls(jane);
    client.write(handshake(exec));
    expect(await readAll(client)).toContain("403");
    const rogue = await openTls(pki.rogue);
    rogue.write(handshake(exec));
    expect(await readAll(rogue)).toContain("401");
  });

  test("exec without an upgrade gets 400", async () => {
    const { code, body } = await readTestResponse(await request(exec, pki.admin));
    expect([code, body.message]).toEqual([400, "Upgrade request required"]);
  });
});

function createEchoKubelet() {
  return {
    last: undefined as { target: KubeletTarget; path: string; protocol: string | null; key: string | null } | undefined,
    request: () => Promise.reject(new Error("not asked for")),
    upgrade(target: KubeletTarget, path: string, headers: Headers): Promise<Response | Tunnel> {
      const protocol = headers.get("sec-websocket-protocol");
      this.last = { target, path, protocol, key: headers.get("sec-websocket-key") };
      if (path.includes("command=refuse"))
        return Promise.resolve(new Response("container not running\n", { status: 404 }));
      const answer = new Headers({
        connection: "Upgrade",
        upgrade: "websocket",
        "sec-websocket-protocol": protocol ?? "",
      });
      const strategy = new ByteLengthQueuingStrategy({ highWaterMark: 256 * 1024 });
      const stream: ByteStream = new TransformStream<Uint8Array, Uint8Array>({}, strategy, strategy);
      return Promise.resolve({ headers: answer, stream });
    },
  };
}

async function openTls(client: KeyPair): Promise<TLSSocket> {
  const socket = connectTls({
    host: "127.0.0.1",
    port: listener.port,
    ca: pki.ca.certificate,
    cert: client.certificate,
    key: client.key,
    ALPNProtocols: ["http/1.1"],
  });
  await once(socket, "secureConnect");
  return socket;
}

async function readAll(socket: TLSSocket): Promise<string> {
  let text = "";
  for await (const chunk of socket) text += (chunk as Buffer).toString();
  return text;
}

function http2Get(session: ClientHttp2Session, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const stream = session.request({ ":path": path });
    let text = "";
    stream.setEncoding("utf8");
    stream.on("data", (chunk: string) => (text += chunk));
    stream.on("end", () => resolve(text));
    stream.on("error", reject);
    stream.end();
  });
}

/** Waits until `read` returns the same value for several turns of the event loop. */
async function untilStill(read: () => number): Promise<void> {
  let last = -1;
  for (let same = 0; same < 2_000;) {
    await new Promise((resolve) => setImmediate(resolve));
    const now = read();
    same = now === last ? same + 1 : 0;
    last = now;
  }
}
