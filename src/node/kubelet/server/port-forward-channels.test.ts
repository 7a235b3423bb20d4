import { expect, test } from "bun:test";
import { servePortChannels } from "./port-forward-channels.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { WebSocketConnection } from "#lib/websocket/index.ts";

test("a client that disconnects immediately ends the session without an error, whatever the pod does", async () => {
  const socket: WebSocketConnection = {
    async *messages() {},
    send: () => Promise.reject(new Error("the connection is closed")),
    sendText: () => Promise.reject(new Error("the connection is closed")),
    close: () => Promise.resolve(),
  };
  const dialled: number[] = [];
  await servePortChannels(createFakeWorld().clock, socket, [80, 81], async (port) => {
    dialled.push(port);
    throw new Error("refused");
  });
  expect(dialled).toEqual([]);
});

test("a pod gets the end of its input after the client has left, and is cut off only if it stays connected", async () => {
  const world = createFakeWorld();
  const socket: WebSocketConnection = {
    async *messages() {
      yield Uint8Array.of(0, 7);
    },
    send: () => Promise.resolve(),
    sendText: () => Promise.resolve(),
    close: () => Promise.resolve(),
  };
  const seen: string[] = [];
  const record = (event: string) => () => void seen.push(event);
  const served = servePortChannels(world.clock, socket, [80], async () => ({
    readable: new ReadableStream({ cancel: record("cancel") }),
    writable: new WritableStream({ write: record("write"), close: record("close"), abort: record("abort") }),
  }));
  await world.advance(10_000);
  expect(seen).toEqual(["write", "close"]);
  await world.advance(60_000);
  await served;
  expect(seen).toEqual(["write", "close", "cancel"]);
});
