/** Tests that a connection reports the memory that a client forces it to hold. */
import { expect, test } from "bun:test";
import { Http1ServerConnection } from "./http1/server-connection.ts";
import { frameFlags, frameTypes, FrameWriter, connectionPreface } from "./http2/frames.ts";
import { Http2ServerConnection } from "./http2/server-connection.ts";
import type { BodyEvents } from "./message.ts";

const ignored: BodyEvents = { onData() {}, onEnd() {}, onDrained() {}, onAborted() {} };

test("whitespace in HTTP/1.1 headers counts toward the memory limit", () => {
  const server = new Http1ServerConnection({ onRequest: () => ignored, onChange() {} });
  server.receive(Buffer.from(`GET / HTTP/1.1\r\nhost: a\r\nx:${" ".repeat(30_000)}a\r\n\r\n`));
  expect(server.heldBytes).toBeGreaterThan(30_000);
});

test("an answered HTTP/2 stream counts toward the memory limit until its request ends", () => {
  const server = new Http2ServerConnection({
    onRequest(_head, stream) {
      stream.respond({ status: 401, headers: [], hasBody: false });
      return ignored;
    },
    onChange() {},
  });
  const heldBytesAfter = (write: (frames: FrameWriter) => void): number => {
    const frames = new FrameWriter();
    write(frames);
    server.receive(frames.view());
    server.sent(server.output.length);
    return server.heldBytes;
  };
  const streams = Array.from({ length: 100 }, (_, index) => 2 * index + 1);
  const toAllStreams = (type: number, flagBits: number, payload: Uint8Array): number =>
    heldBytesAfter((frames) => streams.forEach((stream) => frames.frame(type, flagBits, stream, payload)));
  const post = Uint8Array.of(0x83, 0x86, 0x84, 1, 1, 97);
  server.receive(connectionPreface);
  const idleBytes = heldBytesAfter((frames) => frames.settings([]));
  expect(toAllStreams(frameTypes.headers, frameFlags.endHeaders, post) - idleBytes).toBeGreaterThan(
    streams.length * 500,
  );
  expect(toAllStreams(frameTypes.data, frameFlags.endStream, new Uint8Array())).toBe(idleBytes);
});
