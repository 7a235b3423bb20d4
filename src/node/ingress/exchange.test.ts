/** The time limits of an exchange, with a clock of the test. */
import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { BodyWriter, ResponseEvents } from "#lib/http/index.ts";
import { Exchange } from "./exchange.ts";

const nothing = (): void => undefined;
const byte = Uint8Array.of(1);

function start(isHttp2: boolean) {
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
  const exchange = new Exchange(
    { method: "POST", authority: "a", target: "/", headers: [], hasBody: true },
    { ...writer("client"), respond: ({ status }) => void seen.push(status) },
    {
      world,
      isHttp2,
      timeoutMs: 10_000,
      bodyBytesMax: 3,
      onStart: nothing,
      onOver: nothing,
      onLost: nothing,
      upstream: { request: (_server, _head, given) => ((events = given), server) },
      choose: () => ({ address: "10.0.0.1", port: 80, local: true }),
      changeResponse: (headers) => headers,
      fail: (status) => void seen.push(status),
    },
  );
  const respond = () => events!.onResponse({ status: 200, headers: [], hasBody: true });
  return { exchange, seen, server, respond, wait: (seconds: number) => world.advance(seconds * 1000) };
}

test("a body that pauses for a minute ends the request, unless the server is the slow one", async () => {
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

test("a call of gRPC may pause, and its response may go on after the end of its request", async () => {
  const { exchange, seen, respond, wait } = start(true);
  await wait(600);
  respond();
  exchange.onEnd([]);
  await wait(600);
  expect(seen).toEqual([200]);
});

test("a body that grows too large after the response has begun breaks the response off", () => {
  const { exchange, seen, respond } = start(true);
  respond();
  exchange.onData(new Uint8Array(4));
  expect(seen).toEqual([200, "server aborted", "client aborted"]);
});
