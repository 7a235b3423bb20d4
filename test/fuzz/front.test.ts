/** Unauthenticated attacks on the listener. The server must respond after each one, and must not leak resources. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls, type TLSSocket } from "node:tls";
import type { TestPki } from "../integration/apiserver/certificates.ts";
import { until } from "../support/eventually.ts";

interface Front {
  readonly process: Bun.Subprocess<"ignore", "pipe", "inherit">;
  readonly port: number;
  readonly pki: TestPki;
}

let front: Front;
let fdsBefore = 0;
let rssBefore = 0;

beforeAll(async () => {
  const server = Bun.spawn([process.execPath, `${import.meta.dir}/front-server.ts`], {
    stdin: "ignore",
    stdout: "pipe",
    stderr: "inherit",
  });
  const reader = server.stdout.getReader();
  let text = "";
  while (!text.includes("\n")) text += new TextDecoder().decode((await reader.read()).value);
  reader.releaseLock();
  front = { process: server, ...(JSON.parse(text) as Pick<Front, "port" | "pki">) };
  for (let time = 0; time < 20; time++) expect(await version()).toBe(200);
  await until(() => descriptors() < 40);
  fdsBefore = descriptors();
  rssBefore = residentBytes();
});

afterAll(() => front.process.kill());

const descriptors = (): number => readdirSync(`/proc/${front.process.pid}/fd`).length;
const residentBytes = (): number =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${front.process.pid}/status`, "utf8"))?.[1]) * 1024;

/** Sends a valid request on a new connection. */
async function version(): Promise<number> {
  const { ca, admin } = front.pki;
  const response = await fetch(`https://127.0.0.1:${front.port}/version`, {
    tls: { ca: ca.certificate, cert: admin.certificate, key: admin.key },
    keepalive: false,
    signal: AbortSignal.timeout(30_000),
  } as RequestInit);
  await response.text();
  return response.status;
}

async function open(options: { readonly isAdmin?: boolean; readonly alpn?: string } = {}): Promise<TLSSocket> {
  const { ca, admin } = front.pki;
  const socket = connectTls({
    host: "127.0.0.1",
    port: front.port,
    ca: ca.certificate,
    ...(options.isAdmin ? { cert: admin.certificate, key: admin.key } : {}),
    ALPNProtocols: [options.alpn ?? "http/1.1"],
  });
  socket.on("error", () => {});
  await once(socket, "secureConnect");
  return socket;
}

/** Reads until the server closes the connection or goes idle. */
function receiveUntilSilent(socket: Socket, silenceMs = 400): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    let timer = setTimeout(done, silenceMs + 1_600);
    function done(): void {
      clearTimeout(timer);
      socket.destroy();
      resolve(text);
    }
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString("latin1");
      clearTimeout(timer);
      timer = setTimeout(done, silenceMs);
    });
    socket.on("close", done);
    socket.on("error", () => {});
  });
}

async function say(text: string | Uint8Array, options: Parameters<typeof open>[0] = {}): Promise<string> {
  const socket = await open(options);
  const received = receiveUntilSilent(socket);
  socket.write(text);
  return received;
}

const codes = (text: string): readonly string[] => [...text.matchAll(/HTTP\/1\.1 (\d+)/g)].map((match) => match[1]!);

describe("an ambiguous request", () => {
  test.each([
    [
      "content-length and chunked",
      "POST /version HTTP/1.1\r\nHost: x\r\nContent-Length: 6\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "chunked twice over",
      "POST /version HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: xchunked\r\nContent-Length: 3\r\n\r\nabcGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "two lengths",
      "POST /version HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nContent-Length: 33\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "a negative length",
      "POST /version HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "a signed length",
      "POST /version HTTP/1.1\r\nHost: x\r\nContent-Length: +5\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "a hexadecimal length",
      "POST /version HTTP/1.1\r\nHost: x\r\nContent-Length: 0x5\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "a space before the colon",
      "POST /version HTTP/1.1\r\nHost: x\r\nContent-Length : 33\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "a folded header",
      "POST /version HTTP/1.1\r\nHost: x\r\nX: a\r\n b\r\nTransfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "a bad chunk size",
      "POST /version HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n-1\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    [
      "an endless chunk size",
      `POST /version HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${"f".repeat(40)}\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n`,
    ],
  ])("with %s is never parsed as two requests", async (_, text) => {
    const received = codes(await say(text, { isAdmin: true }));
    // Some servers read the last bytes as a body and others as a request. This server must never read them as a
    // request.
    expect(received.filter((code) => code === "200")).toEqual([]);
    expect(received.at(-1) ?? "400").toBe("400");
    expect(await version()).toBe(200);
  });

  test.each([
    ["lines that end in a bare newline", "GET /version HTTP/1.1\nHost: x\n\n"],
    ["no host", "GET /version HTTP/1.1\r\n\r\n"],
    ["HTTP/0.9", "GET /version\r\n\r\n"],
    ["HTTP/9.9", "GET /version HTTP/9.9\r\nHost: x\r\n\r\n"],
    ["an invalid method", "\u0000\u0001\u0002 / HTTP/1.1\r\nHost: x\r\n\r\n"],
    ["a null in a header", "GET /version HTTP/1.1\r\nHost: x\r\nA: b\u0000c\r\n\r\n"],
    ["TLS in TLS", "\u0016\u0003\u0001\u0002\u0000\u0001\u0000\u0001\u00fc\u0003\u0003"],
    ["CONNECT", "CONNECT other:443 HTTP/1.1\r\nHost: other:443\r\n\r\n"],
    ["a path without a slash", "GET version HTTP/1.1\r\nHost: x\r\n\r\n"],
  ])("with %s is not served", async (_, text) => {
    const received = await say(text, { isAdmin: true });
    expect(received).not.toContain("gitVersion");
    expect(await version()).toBe(200);
  });

  test("an upgrade cannot change its path through a malformed Host header", async () => {
    const head =
      "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";
    for (const host of ["x/api/v1/namespaces/kube-system/secrets?", "x#", "a@b", "[", ""]) {
      const received = await say(`GET /version HTTP/1.1\r\nHost: ${host}\r\n${head}\r\n`);
      expect(received).not.toContain("SecretList");
      expect(codes(received).length).toBeLessThanOrEqual(1);
    }
    expect(await version()).toBe(200);
  });

  test("identities stay with their connection when requests are pipelined", async () => {
    const ask = "GET /api/v1/namespaces HTTP/1.1\r\nHost: x\r\n\r\n";
    const [mine, theirs] = await Promise.all([say(ask.repeat(30), { isAdmin: true }), say(ask.repeat(30))]);
    expect(codes(mine)).toEqual(Array(30).fill("200"));
    expect(new Set(codes(theirs))).toEqual(new Set(["403"]));
  });
});

describe("large and many requests", () => {
  test("a header of 100 MB is rejected early", async () => {
    const socket = await open();
    // The server stops reading, and then resets the connection.
    const gone = new Promise((resolve) => socket.on("error", () => undefined).once("close", resolve));
    const line = Buffer.alloc(1024 * 1024, "x");
    socket.write("GET /version HTTP/1.1\r\nHost: x\r\nX-Long: ");
    let written = 0;
    const pour = (): void => {
      while (!socket.destroyed && written < 100 && socket.write(line)) written++;
    };
    socket.on("drain", pour);
    socket.resume();
    pour();
    await gone;
    expect(socket.bytesWritten).toBeLessThan(60 * 1024 * 1024);
    expect(await version()).toBe(200);
  });

  test("a body with a Content-Length of 10 GB gets 413", async () => {
    const text =
      "POST /api/v1/namespaces HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 10000000000\r\n\r\n{";
    const received = await say(text, { isAdmin: true });
    expect(codes(received)).toEqual(["413"]);
    expect(await version()).toBe(200);
  });

  test("an endless chunked body is rejected", async () => {
    const socket = await open({ isAdmin: true });
    let received = "";
    socket.on("data", (chunk: Buffer) => (received += chunk.toString()));
    const gone = once(socket, "close");
    socket.write(
      "POST /api/v1/namespaces HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n",
    );
    const chunk = Buffer.concat([Buffer.from("10000\r\n"), Buffer.alloc(0x10000, " "), Buffer.from("\r\n")]);
    let written = 0;
    while (!socket.destroyed && received === "" && written++ < 2_000) {
      if (!socket.write(chunk)) await Promise.race([once(socket, "drain"), gone]);
    }
    expect(codes(received)).toEqual(["413"]);
    expect(written).toBeLessThan(2_000);
    socket.destroy();
    expect(await version()).toBe(200);
  });

  test("the server keeps responding with 2,000 idle connections", async () => {
    const sockets: TLSSocket[] = [];
    for (let batch = 0; batch < 40; batch++)
      sockets.push(...(await Promise.all(Array.from({ length: 50 }, () => open()))));
    expect(await version()).toBe(200);
    for (const socket of sockets) socket.destroy();
    await until(() => descriptors() <= fdsBefore + 4);
  });

  test("the server survives 500 connections that close before the TLS handshake", async () => {
    const sockets = await Promise.all(
      Array.from({ length: 500 }, async () => {
        const socket = connectTcp({ host: "127.0.0.1", port: front.port });
        socket.on("error", () => {});
        await once(socket, "connect");
        socket.write("\u0016\u0003\u0001");
        return socket;
      }),
    );
    expect(await version()).toBe(200);
    for (const socket of sockets) socket.resetAndDestroy();
    await until(() => descriptors() <= fdsBefore + 4);
  });

  test("plain HTTP is not answered, and the connection is closed", async () => {
    const socket = connectTcp({ host: "127.0.0.1", port: front.port });
    socket.write("GET /version HTTP/1.1\r\nHost: x\r\n\r\n");
    const received = await receiveUntilSilent(socket);
    expect(received).not.toContain("gitVersion");
    await until(() => descriptors() <= fdsBefore + 4);
  });

  test("the server survives resets during watches and large responses", async () => {
    for (let round = 0; round < 20; round++) {
      const sockets = await Promise.all(Array.from({ length: 20 }, () => open({ isAdmin: true })));
      for (const socket of sockets) {
        socket.write("GET /api/v1/configmaps?watch=1 HTTP/1.1\r\nHost: x\r\n\r\n");
        socket.write("GET /openapi/v3/api/v1 HTTP/1.1\r\nHost: x\r\n\r\n");
      }
      await Promise.all(sockets.slice(0, 5).map((socket) => once(socket, "data")));
      for (const socket of sockets) socket.resetAndDestroy();
    }
    expect(await version()).toBe(200);
    await until(() => descriptors() <= fdsBefore + 4);
  });

  test("the server survives a client that requests 500 large responses and reads none", async () => {
    const socket = await open({ isAdmin: true });
    socket.pause();
    const before = residentBytes();
    for (let time = 0; time < 500; time++) socket.write("GET /openapi/v3/api/v1 HTTP/1.1\r\nHost: x\r\n\r\n");
    for (let time = 0; time < 20; time++) expect(await version()).toBe(200);
    expect(residentBytes() - before).toBeLessThan(200 * 1024 * 1024);
    socket.destroy();
    await until(() => descriptors() <= fdsBefore + 4);
  });
});

describe("HTTP/2", () => {
  const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  const frame = (type: number, flags: number, stream: number, payload: Uint8Array): Buffer => {
    const head = Buffer.alloc(9);
    head.writeUIntBE(payload.length, 0, 3);
    head[3] = type;
    head[4] = flags;
    head.writeUInt32BE(stream, 5);
    return Buffer.concat([head, payload]);
  };
  const settings = frame(4, 0, 0, new Uint8Array());
  /** GET https://x/version by static table indexes and literals without indexing. */
  const headers = Buffer.concat([
    Buffer.from([0x82, 0x87, 0x04, 8]),
    Buffer.from("/version"),
    Buffer.from([0x01, 1]),
    Buffer.from("x"),
  ]);

  test.each([
    ["no preface", Buffer.from("hello there, this is not it\r\n\r\n")],
    ["random bytes after the preface", Buffer.concat([preface, Buffer.alloc(4_000, 0xa5)])],
    [
      "a frame that says it has 16 MB",
      Buffer.concat([preface, settings, Buffer.from([0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1])]),
    ],
    ["headers on stream 0", Buffer.concat([preface, settings, frame(1, 5, 0, headers)])],
    ["data before headers", Buffer.concat([preface, settings, frame(0, 1, 1, Buffer.from("x"))])],
    [
      "a window that overflows",
      Buffer.concat([preface, settings, frame(8, 0, 0, Buffer.from([0x7f, 0xff, 0xff, 0xff]))]),
    ],
    ["settings of a wrong length", Buffer.concat([preface, frame(4, 0, 0, Buffer.from([1, 2, 3]))])],
    ["broken header compression", Buffer.concat([preface, settings, frame(1, 5, 1, Buffer.alloc(50, 0xff))])],
    ["continuation without headers", Buffer.concat([preface, settings, frame(9, 4, 1, headers)])],
  ])("the server survives %s", async (_, bytes) => {
    await say(bytes, { alpn: "h2", isAdmin: true });
    expect(await version()).toBe(200);
  });

  async function flood(frames: (index: number) => Buffer, count: number): Promise<number> {
    const before = residentBytes();
    const socket = await open({ alpn: "h2", isAdmin: true });
    socket.resume();
    socket.write(Buffer.concat([preface, settings]));
    const gone = once(socket, "close");
    for (let sent = 0; sent < count && !socket.destroyed; sent += 500) {
      const batch = Buffer.concat(Array.from({ length: 500 }, (_, index) => frames(sent + index)));
      if (!socket.write(batch)) await Promise.race([once(socket, "drain"), gone]);
    }
    expect(await version()).toBe(200);
    const growth = residentBytes() - before;
    socket.destroy();
    await until(() => descriptors() <= fdsBefore + 4);
    return growth;
  }

  const bound = 150 * 1024 * 1024;

  test("the server survives a rapid reset attack", async () => {
    const cancel = Buffer.from([0, 0, 0, 8]);
    const growth = await flood((index) => {
      const stream = index * 2 + 1;
      return Buffer.concat([frame(1, 5, stream, headers), frame(3, 0, stream, cancel)]);
    }, 20_000);
    expect(growth).toBeLessThan(bound);
  });

  test("the server survives a PING flood", async () => {
    expect(await flood(() => frame(6, 0, 0, Buffer.alloc(8)), 100_000)).toBeLessThan(bound);
  });

  test("the server survives a SETTINGS flood", async () => {
    expect(await flood(() => settings, 100_000)).toBeLessThan(bound);
  });

  test("the server survives a CONTINUATION flood", async () => {
    const filler = Buffer.concat([
      Buffer.from([0x00, 1, 0x61, 0x7f, 0x80 + 73, 0x07]),
      Buffer.alloc(1_100, 0x62),
    ]).subarray(0, 1_000);
    const growth = await flood((index) => (index === 0 ? frame(1, 1, 1, headers) : frame(9, 0, 1, filler)), 50_000);
    expect(growth).toBeLessThan(bound);
  });

  test("the server survives thousands of streams whose bodies never arrive", async () => {
    const post = Buffer.concat([Buffer.from([0x83]), headers.subarray(1)]);
    expect(await flood((index) => frame(1, 4, index * 2 + 1, post), 10_000)).toBeLessThan(bound);
  });
});

test("after all attacks the server uses no more resources than before", async () => {
  await until(() => descriptors() <= fdsBefore + 4);
  expect(await version()).toBe(200);
  expect(residentBytes() - rssBefore).toBeLessThan(300 * 1024 * 1024);
});
