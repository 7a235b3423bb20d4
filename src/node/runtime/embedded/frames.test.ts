import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  decodeAck,
  decodeMessage,
  decodeResize,
  encodeAck,
  encodeData,
  encodeMessage,
  encodeResize,
  FrameDecoder,
  frameTypes,
} from "./frames.ts";

test("decodes frames however the stream is split", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(2), fc.uint8Array({ maxLength: 300 })), { maxLength: 20 }),
      fc.array(fc.integer({ min: 1, max: 50 }), { minLength: 1 }),
      (pieces, cuts) => {
        const stream = Buffer.concat(pieces.map(([id, bytes]) => encodeData(id, bytes)));
        const decoder = new FrameDecoder();
        const seen: [number, number[]][] = [];
        for (let offset = 0, turn = 0; offset < stream.byteLength; turn++) {
          const length = cuts[turn % cuts.length]!;
          for (const { type, payload } of decoder.push(stream.subarray(offset, offset + length))) {
            expect(type).toBe(frameTypes.data);
            seen.push([payload[0]!, [...payload.subarray(1)]]);
          }
          offset += length;
        }
        expect(seen).toEqual(pieces.map(([id, bytes]) => [id, [...bytes]]));
      },
    ),
  );
});

test("encodes messages, acknowledgments and terminal sizes", () => {
  const decoder = new FrameDecoder();
  const all = Buffer.concat([
    encodeMessage({ type: "exec", command: ["é"] }),
    encodeAck(2, 123_456),
    encodeResize({ columns: 300, rows: 80 }),
  ]);
  const [message, ack, resize] = decoder.push(all);
  expect(decodeMessage(message!.payload)).toEqual({ type: "exec", command: ["é"] });
  expect(decodeAck(ack!.payload)).toEqual({ stream: 2, bytes: 123_456 });
  expect(decodeResize(resize!.payload)).toEqual({ columns: 300, rows: 80 });
});

test("rejects an oversized frame", () => {
  expect(() => new FrameDecoder().push(Uint8Array.of(255, 255, 255, 255, 1))).toThrow("frame of");
});
