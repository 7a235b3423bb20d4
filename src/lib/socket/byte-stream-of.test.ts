import { expect, test } from "bun:test";
import { PassThrough } from "node:stream";
import { byteStreamOf } from "./byte-stream-of.ts";

test("a fast stream yields to the event loop between large chunks", async () => {
  const socket = new PassThrough({ objectMode: true });
  for (let count = 0; count < 3; count++) socket.write(new Uint8Array(512 * 1024));
  socket.end();
  const order: string[] = [];
  for await (const _ of byteStreamOf(socket).readable) {
    order.push("chunk");
    setImmediate(() => order.push("other work"));
  }
  expect(order.indexOf("other work")).toBeWithin(1, 3);
});
