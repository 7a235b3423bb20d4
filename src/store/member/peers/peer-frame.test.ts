import { expect, test } from "bun:test";
import { mulberry32 } from "#lib/base/fake-world.ts";
import { PeerFrameQueue, PeerFrameReader, peerFrameMaxBytes } from "./peer-frame.ts";

const sent = [0, 1, 3, 4, 70_000, 0, 300, 65_536].map((length, i) => ({
  kind: i % 2 === 0 ? ("message" as const) : ("chunk" as const),
  payload: new Uint8Array(length).fill(i + 1),
}));

test.each([1, 2, 3, 5, 1_000, 300_000])("frames round-trip in chunks of %i bytes", (size) => {
  const queue = new PeerFrameQueue();
  for (const { kind, payload } of sent) queue.push(kind, payload);
  const received: unknown[] = [];
  const reader = new PeerFrameReader((kind, payload) => received.push({ kind, payload: payload.slice() }));
  while (queue.bytes > 0) {
    const piece = queue.take(size);
    for (let at = 0; at < piece.length; at += size) reader.push(piece.subarray(at, at + size));
  }
  expect(received).toEqual(sent);
});

test("frames are reassembled when split at any byte", () => {
  const queue = new PeerFrameQueue();
  for (const { kind, payload } of sent) queue.push(kind, payload);
  const whole = queue.take(1e6);
  for (let seed = 1; seed <= 50; seed++) {
    const random = mulberry32(seed);
    const received: unknown[] = [];
    const reader = new PeerFrameReader((kind, payload) => received.push({ kind, payload: payload.slice() }));
    for (let at = 0; at < whole.length;) {
      const end = at + 1 + Math.floor(random() ** 4 * 100_000);
      reader.push(whole.subarray(at, end));
      at = end;
    }
    expect({ seed, received }).toEqual({ seed, received: sent });
  }
});

test("an unknown frame kind decodes as undefined", () => {
  const kinds: unknown[] = [];
  new PeerFrameReader((kind) => kinds.push(kind)).push(Uint8Array.of(1, 0, 0, 99, 7, 0, 0, 0, 1));
  expect(kinds).toEqual([undefined, "ping"]);
});

test("the sender rejects a payload that is too long for the length field", () => {
  const queue = new PeerFrameQueue();
  queue.push("message", new Uint8Array(peerFrameMaxBytes));
  expect(() => queue.push("message", new Uint8Array(peerFrameMaxBytes + 1))).toThrow("too large for any peer");
});
