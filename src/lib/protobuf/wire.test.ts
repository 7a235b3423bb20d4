import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { ProtoError, WireReader } from "./wire-reader.ts";
import { WireWriter } from "./wire-writer.ts";

function written(write: (writer: WireWriter) => void): Uint8Array {
  const writer = new WireWriter();
  write(writer);
  return writer.take();
}

test.each([
  [150, "089601"],
  [2 ** 31 - 1, "08ffffffff07"],
  [2 ** 31, "088080808008"],
  [-2, "08feffffffffffffffff01"],
])("%d is encoded as %s", (value, hex) => {
  expect(written((writer) => writer.varint(1, value)).toHex()).toBe(hex);
});

test("integers round-trip", async () => {
  const unsigned = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
  await fc.assert(
    fc.property(fc.oneof(fc.maxSafeInteger(), fc.integer()), unsigned, (number, big) => {
      const reader = new WireReader(
        written((writer) => {
          writer.bigVarint(2, big);
          writer.varint(1, number);
        }),
      );
      expect([reader.tag(), reader.varint(), reader.tag(), reader.bigVarint()]).toEqual([8, number, 16, big]);
    }),
  );
});

test.each([
  ["a varint of eleven bytes", "08ffffffffffffffffffff01"],
  ["a tag above 32 bits", "888080801000"],
  ["a negative length", "0affffffffffffffffff01"],
  ["a fixed field that is cut short", "0d0102"],
])("%s is rejected", (_, hex) => {
  const reader = new WireReader(Uint8Array.fromHex(hex));
  expect(() => reader.fields((_number, wireType) => reader.skip(wireType))).toThrow(ProtoError);
});

test("a field cannot extend past its enclosing message", () => {
  const reader = new WireReader(Uint8Array.fromHex("02088001"));
  expect(() => reader.message(() => reader.varint())).toThrow("unexpected EOF");
});

test("a copy shares no memory with a Buffer", () => {
  const input = Buffer.from([1, 7]);
  const copy = new WireReader(input).copy();
  input.fill(0);
  expect([...copy]).toEqual([7]);
});

test("the headroom contains no bytes from an earlier message", () => {
  const writer = new WireWriter();
  writer.text(1, "earlier message");
  writer.clear();
  writer.varint(1, 1);
  expect(writer.take(3).toHex()).toBe("0000000801");
});
