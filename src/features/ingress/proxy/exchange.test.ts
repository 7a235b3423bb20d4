/** Tests exchange timeouts and retries with a fake clock. */
import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type BodyWriter, ConnectionError, type ConnectionFailure, type ResponseEvents } from "#lib/http/index.ts";
import { ProxyExchange, RetryBudget } from "./exchange.ts";

const nothing = (): void => undefined;
const byte = Uint8Array.of(1);

function start(isHttp2: boolean, timeouts: { readonly readIdleMs?: number; readonly sendIdleMs?: number } = {}) {
  const world = createFakeWorld();
  const seen: (number | string)[] = [];
  const writer = (name: string): BodyWriter & { isFull: boolean } => ({
    write: nothing,
    end: nothing,
    consume: nothing,
    isFull: false,
    abort: () => void seen.push(`${name} aborted`),
  });
  const server = writer("server");
  let events: ResponseEvents | undefined;
  const exchange = new ProxyExchange(
    { method: "POST", authority: "a", target: "/", headers: [], hasBody: true },
    { ...writer("client"), inform: nothing, respond: ({ status }) => void seen.push(status) },
    {
      world,
      server: { protocol: isHttp2 ? "h2" : "http/1.1" },
      retryBudget: new RetryBudget(),
      onHandshakeFailure: nothing,
      ...timeouts,
      responseTimeoutMs: 10_000,
      bodyBytesMax: 3,
      onAttemptStart: nothing,
      onAttemptEnd: nothing,
      onConnectFailure: nothing,
      onUnreachable: nothing,
      upstream: {
        request: (_server, _head, given) => {
          events = given;
          return server;
        },
      },
      selectEndpoint: () => ({ address: "10.0.0.1", port: 80, local: true }),
      filterResponseHeaders: (headers) => headers,
      sendLocalReply: (status) => void seen.push(status),
    },
  );
  const respond = () => events!.onResponse({ status: 200, headers: [], hasBody: true });
  return { exchange, seen, server, respond, wait: (seconds: number) => world.advance(seconds * 1000) };
}

test("a body times out after a minute idle, unless the backend is applying backpressure", async () => {
  const { exchange, seen, wait } = start(false);
  await wait(50);
  exchange.onData(byte);
  await wait(59);
  expect(seen).toEqual([]);
  await wait(2);
  expect(seen).toEqual(["server aborted", 408]);

  const held = start(false);
  held.server.isFull = true;
  held.exchange.onData(byte);
  await held.wait(600);
  expect(held.seen).toEqual([]);
});

test("a route can set backend read and send timeouts", async () => {
  const reading = start(false, { readIdleMs: 5_000 });
  reading.respond();
  await reading.wait(4);
  reading.exchange.onData(byte);
  await reading.wait(4);
  expect(reading.seen).toEqual([200]);
  await reading.wait(2);
  expect(reading.seen).toEqual([200, "server aborted", "client aborted"]);

  const sending = start(false, { sendIdleMs: 5_000 });
  sending.server.isFull = true;
  sending.exchange.onData(byte);
  await sending.wait(6);
  expect(sending.seen).toEqual(["server aborted", 504]);
});

test("a gRPC call may be idle, and its response may continue after the request ends", async () => {
  const { exchange, seen, respond, wait } = start(true);
  await wait(600);
  respond();
  exchange.onEnd();
  await wait(600);
  expect(seen).toEqual([200]);
});

test("a request body that grows too large after the response has started aborts the response", () => {
  const { exchange, seen, respond } = start(true);
  respond();
  exchange.onData(new Uint8Array(4));
  expect(seen).toEqual([200, "server aborted", "client aborted"]);
});

test.each<[string, ConnectionFailure, number, string]>([
  ["POST", "connectFailure", 1, "start 1 refused end start 1 refused end start 1 refused end 503"],
  ["POST", "connectFailure", 70_000, "start 70000 refused end 503"],
  ["PUT", "staleConnection", 1, "start 1 end start 1 end start 1 end 502"],
  ["POST", "staleConnection", 1, "start 1 end 502"],
  ["PUT", "reset", 1, "start 1 end 502"],
])("decides whether to retry %s after %s with a body of %d bytes: %s", (method, failure, bodyBytes, expected) => {
  const seen: (number | string)[] = [];
  const running: ResponseEvents[] = [];
  const writer = { write: nothing, end: nothing, consume: nothing, abort: nothing, isFull: false };
  const exchange = new ProxyExchange(
    { method, authority: "a", target: "/", headers: [], hasBody: true },
    { ...writer, inform: nothing, respond: nothing },
    {
      world: createFakeWorld(),
      server: {},
      retryBudget: new RetryBudget(),
      onHandshakeFailure: nothing,
      responseTimeoutMs: 10_000,
      bodyBytesMax: Infinity,
      upstream: {
        request(_server, _head, events) {
          running.push(events);
          return { ...writer, write: ({ length }) => void seen.push(length) };
        },
      },
      selectEndpoint: () => ({ address: "10.0.0.1", port: 80, local: true }),
      onAttemptStart: () => void seen.push("start"),
      onConnectFailure: () => void seen.push("refused"),
      onUnreachable: () => undefined,
      filterResponseHeaders: (headers) => headers,
      onAttemptEnd: () => void seen.push("end"),
      sendLocalReply: (status) => void seen.push(status),
    },
  );
  exchange.onData(new Uint8Array(bodyBytes));
  for (const events of running) events.onAborted(new ConnectionError(new Error("failed"), failure));
  exchange.onAborted();
  expect(seen.join(" ")).toBe(expected);
});
