/** Tests header blocks that cost the server much more than their sender. */
import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { frameFlags, frameTypes, FrameWriter, connectionPreface } from "./frames.ts";
import { HpackDecoder } from "./hpack.ts";
import { Http2ServerConnection } from "./server-connection.ts";

/** `GET http://a/` in HPACK. */
const request = Buffer.from([0x82, 0x86, 0x84, 1, 1, 97]);
const complete = frameFlags.endHeaders | frameFlags.endStream;

function setUp() {
  let requests = 0;
  const server = new Http2ServerConnection({
    onRequest() {
      requests += 1;
      return { onData() {}, onEnd() {}, onDrained() {}, onAborted() {} };
    },
    onChange() {},
    limits: { headerBlockBytesMax: 256 * 1024, headerListBytesMax: 256 * 1024 },
  });
  const send = (type: number, flagBits: number, stream: number, payload: Uint8Array) => {
    const writer = new FrameWriter();
    writer.frame(type, flagBits, stream, payload);
    server.receive(writer.view());
  };
  server.receive(connectionPreface);
  send(frameTypes.settings, 0, 0, new Uint8Array());
  return { server, send, requests: () => requests };
}

test("an unfinished header block counts toward the memory limit", () => {
  const { server, send, requests } = setUp();
  const before = server.heldBytes;
  // Each frame has one field `x` with a value of 100 bytes.
  const field = Buffer.concat([Buffer.from([0, 1, 120, 100]), Buffer.alloc(100, 97)]);
  send(frameTypes.headers, frameFlags.endStream, 1, request);
  for (let sent = 0; sent < 1_000; sent++) send(frameTypes.continuation, 0, 1, field);
  expect(server.heldBytes - before).toBeGreaterThanOrEqual(1_000 * field.length);
  send(frameTypes.continuation, frameFlags.endHeaders, 1, field);
  expect(requests()).toBe(1);
  expect(server.heldBytes - before).toBeLessThan(10_000);
});

test("a small header block cannot decompress into oversized headers", () => {
  const { server, send, requests } = setUp();
  // Inserts the field `x` with a value of 4,000 bytes into the dynamic table.
  const insertion = Buffer.concat([Buffer.from([0x40, 1, 120, 0x7f, 0xa1, 0x1e]), Buffer.alloc(4_000, 97)]);
  const references = (count: number) => Buffer.concat([request, Buffer.alloc(count, 0xbe)]);
  send(frameTypes.headers, complete, 1, Buffer.concat([request, insertion]));
  send(frameTypes.headers, complete, 3, references(1));
  expect(requests()).toBe(2);
  send(frameTypes.headers, complete, 5, references(60));
  expect({ requests: requests(), isOver: server.isOver }).toEqual({ requests: 2, isOver: true });
});

test("no request is dispatched after the connection closes", () => {
  const { server, send, requests } = setUp();
  send(frameTypes.headers, complete, 1, request);
  server.closed(new Error("over the budget"));
  send(frameTypes.headers, complete, 3, request);
  expect(requests()).toBe(1);
});

test.each([
  ["plain", 0x7f, 97],
  ["Huffman-coded", 0xff, 0],
])("a %s field in the dynamic table needs little more memory than its length", (_, lengthPrefix, byte) => {
  // The value has 2,000 bytes on the wire. Five zero bits are the Huffman code of "0".
  const insertion = Buffer.concat([Buffer.from([0x40, 1, 120, lengthPrefix, 0xd1, 0x0e]), Buffer.alloc(2_000, byte)]);
  const heapBytes = () => {
    Bun.gc(true);
    return heapStats().heapSize;
  };
  const before = heapBytes();
  const decoders = Array.from({ length: 200 }, () => new HpackDecoder({ tableBytesMax: 4_096, listBytesMax: 4_096 }));
  for (const decoder of decoders) expect(decoder.decode(insertion).length).toBe(1);
  expect((heapBytes() - before) / decoders.length).toBeLessThan(24 * 1024);
});
