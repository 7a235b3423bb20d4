import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { ProtoError } from "#lib/protobuf/index.ts";
import { bool, bytes, id, int, ints, key, keys, list, message, nested, string, strings } from "./proto.ts";
import type { MessageOf, MessageType } from "./proto.ts";

const Leaf = message({ number: int(1), text: string(2) });
const Everything = message({
  number: int(1),
  identifier: id(2),
  flag: bool(3),
  text: string(4),
  blob: bytes(5),
  binary: key(6),
  numbers: ints(7),
  texts: strings(8),
  binaries: keys(9),
  leaf: nested(10, () => Leaf),
  leaves: list(64, () => Leaf),
});
type Everything = MessageOf<typeof Everything>;

interface Tree {
  readonly name: string;
  readonly children: readonly Tree[];
}
const Tree: MessageType<Tree> = message({ name: string(1), children: list(2, (): MessageType<Tree> => Tree) });

const hex = (value: Uint8Array): string => Buffer.from(value).toString("hex");
const unhex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replace(/\s/g, ""), "hex"));

describe("proto", () => {
  test.each<[string, Parameters<typeof Everything.encode>[0], string]>([
    ["nothing", {}, ""],
    ["omitted default values", { number: 0, text: "", flag: false, blob: new Uint8Array(0), numbers: [] }, ""],
    ["150, the protobuf documentation's example", { number: 150 }, "089601"],
    ["-1 as ten bytes", { number: -1 }, "08ffffffffffffffffff01"],
    ["the largest safe integer", { number: Number.MAX_SAFE_INTEGER }, "08ffffffffffffff0f"],
    ["an identifier with its highest bit", { identifier: 2n ** 63n + 1n }, "1081808080808080808001"],
    ["text in UTF-8", { text: "é" }, "2202c3a9"],
    ["a binary string, one byte per character", { binary: "\0\xff" }, "320200ff"],
    ["packed numbers", { numbers: [1, 300] }, "3a0301ac02"],
    ["an empty message that is present", { leaf: {} }, "5200"],
    ["messages with a two-byte field number", { leaves: [{ number: 1 }, {}] }, "82040208018204 00"],
    ["repeated strings, including empty strings", { texts: ["a", ""] }, "4201614200"],
  ])("encodes and decodes %s", (_, value, expected) => {
    expect(hex(Everything.encode(value))).toBe(expected.replace(/\s/g, ""));
    expect(hex(Everything.encode(Everything.decode(unhex(expected))))).toBe(expected.replace(/\s/g, ""));
  });

  test("the encoder reserves headroom before the message", () => {
    expect(hex(Leaf.encode({ number: 1 }, 5))).toBe("00000000000801");
  });

  test("unknown fields of every wire type are skipped, and repeated numbers may be unpacked", () => {
    expect(
      Everything.decode(unhex("a00696 01 a106 0102030405060708 a206 0161 a506 01020304 3801 3802")).numbers,
    ).toEqual([1, 2]);
  });

  test("integers above 2^53 are rounded monotonically", () => {
    expect(Everything.decode(unhex("08ffffffffffffffff7f")).number).toBe(2 ** 63);
  });

  test.each([
    ["an unterminated varint", "0880"],
    ["a varint of eleven bytes", "08ffffffffffffffffffff01"],
    ["a length beyond the end", "220561"],
    ["a wrong wire type", "0a0161"],
    ["a group", "0b0c"],
    ["a message longer than its parent", "5202220561"],
    ["a packed field that ends in a number", "3a0180 01"],
    ["a fixed field cut short", "a10601"],
  ])("rejects %s", (_, bad) => {
    expect(() => Everything.decode(unhex(bad))).toThrow(ProtoError);
  });

  test("nesting depth is limited", () => {
    const deep = (levels: number): Tree => ({ name: "x", children: levels === 0 ? [] : [deep(levels - 1)] });
    expect(Tree.decode(Tree.encode(deep(20)))).toEqual(deep(20));
    expect(() => Tree.decode(Tree.encode(deep(100)))).toThrow("nested too deeply");
  });

  test("a key with a character outside the byte range is rejected", () => {
    expect(() => Everything.encode({ binary: "☃" })).toThrow("binary string");
  });

  test("messages round-trip", async () => {
    const leaf = fc.record({ number: fc.maxSafeInteger(), text: fc.string() });
    // fast-check's own arbitrary takes seconds to build.
    const anyCharacter = fc
      .oneof(fc.nat(0xd7ff), fc.integer({ min: 0xe000, max: 0x10ffff }))
      .map((code) => String.fromCodePoint(code));
    const binary = fc.uint8Array({ maxLength: 20 }).map((part) => String.fromCharCode(...part));
    const everything: fc.Arbitrary<Everything> = fc.record({
      number: fc.maxSafeInteger(),
      identifier: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
      flag: fc.boolean(),
      text: fc.string({ unit: anyCharacter }),
      blob: fc.uint8Array({ size: "large" }),
      binary,
      numbers: fc.array(fc.maxSafeInteger()),
      texts: fc.array(fc.string()),
      binaries: fc.array(binary),
      leaf: fc.option(leaf, { nil: undefined }),
      leaves: fc.array(leaf),
    });
    await fc.assert(
      fc.property(everything, (value) => expect(Everything.decode(Everything.encode(value))).toEqual(value)),
    );
  });

  test("any input yields a message or a ProtoError", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (noise) => {
        try {
          Everything.decode(noise);
        } catch (error) {
          expect(error).toBeInstanceOf(ProtoError);
        }
      }),
      { numRuns: 5_000 },
    );
  });
});
