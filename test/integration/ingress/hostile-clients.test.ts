/** Tests denial-of-service attacks on the HTTP proxy. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect as connectHttp2, constants } from "node:http2";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { ClientLimits } from "#lib/http/client-limits.ts";
import { type HttpServer, listenHttp } from "#lib/http/io.ts";
import { until } from "../../support/eventually.ts";

const address = "127.0.0.1";
const answer = new TextEncoder().encode("ok");
let server: HttpServer;
let running = 0;

beforeAll(() => {
  server = listenHttp({
    at: { hostname: address, port: 0 },
    timeouts: { requestHeadMs: 300, idleMs: 600, sendMs: 600 },
    onRequest: () => (head, stream) => {
      running++;
      const events = {
        onData: ({ length }: Uint8Array) => stream.consume(length),
        onEnd: () => undefined,
        onDrained: () => undefined,
        onAborted: () => void running--,
      };
      // Simulate a slow application.
      if (head.target === "/slow") return events;
      running--;
      stream.respond({ status: 200, headers: [["content-length", "2"]], hasBody: true });
      stream.write(answer);
      stream.end();
      return events;
    },
  });
});

afterAll(() => server.close(0));

const isServed = async (): Promise<boolean> => (await fetch(`http://${address}:${server.port}/`)).ok;

async function closed(socket: Socket): Promise<void> {
  await new Promise<void>((resolve) => socket.on("close", () => resolve()).on("error", () => undefined));
}

test("an HTTP/2 rapid reset closes the client's connection (CVE-2023-44487)", async () => {
  const client = connectHttp2(`http://${address}:${server.port}`);
  client.on("error", () => undefined);
  const isOver = new Promise<void>((resolve) => client.on("close", () => resolve()));
  let opened = 0;
  while (!client.closed && !client.destroyed && opened < 5_000) {
    const stream = client.request({ ":path": "/slow" });
    stream.on("error", () => undefined);
    stream.close(8);
    if (++opened % 50 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await isOver;
  expect(opened).toBeLessThan(5_000);
  expect([running, await isServed()]).toEqual([0, true]);
});

test("the per-client stream limit spans connections, and a finished stream frees its slot", async () => {
  const waiting: (() => void)[] = [];
  const limited = listenHttp({
    at: { hostname: address, port: 0 },
    streamsOfClientMax: 3,
    onRequest: () => (_head, stream) => {
      waiting.push(() => {
        stream.respond({ status: 204, headers: [], hasBody: false });
        stream.end();
      });
      return { onData() {}, onEnd() {}, onDrained() {}, onAborted() {} };
    },
  });
  const clients = [0, 1].map(() => connectHttp2(`http://${address}:${limited.port}`));
  const ask = (index: number) =>
    new Promise((resolve) => {
      const stream = clients[index]!.request({ ":path": "/" }).on("error", () => undefined);
      stream.resume().on("close", () => resolve(stream.rstCode));
    });
  const [first] = [ask(0), ask(0), ask(0)];
  await until(() => waiting.length === 3);
  expect(await ask(1)).toBe(constants.NGHTTP2_REFUSED_STREAM);
  waiting[0]!();
  await first;
  void ask(1);
  await until(() => waiting.length === 4);
  for (const client of clients) client.destroy();
  await limited.close(0);
});

test("a TLS handshake on a plaintext port fails instead of hanging", async () => {
  const socket = connect(server.port, address);
  socket.write(Uint8Array.of(22, 3, 1, 0, 200));
  expect(await text(socket)).toMatch(/^HTTP\/1.1 400 .*without TLS/s);
});

test("a client that trickles bytes times out", async () => {
  const [slow, silent, idle] = [0, 1, 2].map(() => connect(server.port, address));
  const dripping = setInterval(() => slow!.write("x"), 50);
  idle!.write("GET / HTTP/1.1\r\nhost: a\r\n\r\n");
  await Promise.all([slow, silent, idle].map((socket) => closed(socket!.resume())));
  clearInterval(dripping);
  expect(await isServed()).toBe(true);
});

test("endless headers and unread requests use bounded memory", async () => {
  const endless = connect(server.port, address);
  const greedy = connect(server.port, address);
  endless.write("GET / HTTP/1.1\r\nhost: a\r\n");
  const header = `x: ${"x".repeat(1_000)}\r\n`.repeat(10);
  const isEndlessOver = closed(endless);
  while (!endless.destroyed && endless.writable) {
    if (!endless.write(header)) await new Promise((resolve) => setImmediate(resolve));
  }
  await isEndlessOver;
  // Responses are longer than requests, and the client never reads them.
  greedy.pause();
  const isGreedyOver = closed(greedy);
  const requests = "GET / HTTP/1.1\r\nhost: a\r\n\r\n".repeat(1_000);
  let sent = 0;
  while (!greedy.destroyed && greedy.writableLength < 1_000_000 && sent < 3_000_000) {
    greedy.write(requests);
    sent += 1_000;
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect([await isServed(), sent < 3_000_000]).toEqual([true, true]);
  greedy.destroy();
  await isGreedyOver;
});

test("a client with too many unread responses is disconnected, and their memory is freed", async () => {
  const limits = new ClientLimits({ connectionsMax: 100, heldBytesMax: 2_000_000 });
  const limited = listenHttp({
    at: { hostname: address, port: 0 },
    limits,
    onRequest: () => (_head, stream) => {
      stream.respond({ status: 200, headers: [], hasBody: true });
      stream.write(new Uint8Array(100_000));
      stream.end();
      return {
        onData: () => undefined,
        onEnd: () => undefined,
        onDrained: () => undefined,
        onAborted: () => undefined,
      };
    },
  });
  const client = connectHttp2(`http://${address}:${limited.port}`, { settings: { initialWindowSize: 0 } });
  client.on("error", () => undefined);
  const ask = (count: number): void => {
    for (let index = 0; index < count; index++) client.request({ ":path": "/" }).on("error", () => undefined);
  };
  ask(5);
  await until(() => limits.usage.heldBytes >= 400_000);
  expect(limits.usage.terminated).toBe(0);
  ask(10);
  await until(() => limits.usage.terminated === 1);
  expect(limits.usage).toEqual({ connections: 0, heldBytes: 0, terminated: 1 });
  client.destroy();
  await limited.close(0);
});
