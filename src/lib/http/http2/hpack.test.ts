import { describe, expect, test } from "bun:test";
import { buildHuffmanTree } from "./hpack-tables.ts";
import type { HuffmanNode } from "./hpack-tables.ts";
import { HpackDecoder, HpackEncoder, HpackError } from "./hpack.ts";
import type { Header } from "./hpack.ts";

const limits = { tableBytesMax: 4096, listBytesMax: 16_384 };

function hex(text: string): Uint8Array {
  return Uint8Array.from(text.replace(/\s/g, "").match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

function lines(decoder: HpackDecoder, block: string): string[] {
  return decoder.decode(hex(block)).map(([name, value]) => `${name}: ${value}`);
}

describe("hpack", () => {
  test("the Huffman code is complete: every bit sequence reaches a symbol", () => {
    const depths: number[] = [];
    const walk = (node: HuffmanNode | number | undefined, depth: number): void => {
      if (typeof node === "object") for (const child of node) walk(child, depth + 1);
      else depths.push(node === undefined ? Number.NaN : depth);
    };
    walk(buildHuffmanTree(), 0);
    expect(depths.length).toBe(257);
    expect(depths.reduce((sum, depth) => sum + 2 ** -depth, 0)).toBe(1);
  });

  test("decodes the RFC's requests, plain and with Huffman code, one after another on a connection (appendix C.3, C.4)", () => {
    const plain = new HpackDecoder(limits);
    const huffman = new HpackDecoder(limits);
    const cases = [
      [
        "828684410f7777772e6578616d706c652e636f6d",
        "828684418cf1e3c2e5f23a6ba0ab90f4ff",
        [":method: GET", ":scheme: http", ":path: /", ":authority: www.example.com"],
      ],
      [
        "828684be58086e6f2d6361636865",
        "828684be5886a8eb10649cbf",
        [":method: GET", ":scheme: http", ":path: /", ":authority: www.example.com", "cache-control: no-cache"],
      ],
      [
        "828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565",
        "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf",
        [
          ":method: GET",
          ":scheme: https",
          ":path: /index.html",
          ":authority: www.example.com",
          "custom-key: custom-value",
        ],
      ],
    ] as const;
    for (const [first, second, expected] of cases) {
      expect(lines(plain, first)).toEqual([...expected]);
      expect(lines(huffman, second)).toEqual([...expected]);
    }
  });

  test("decodes the RFC's responses, with a table so small that entries are evicted (appendix C.6)", () => {
    const decoder = new HpackDecoder({ ...limits, tableBytesMax: 256 });
    expect(
      lines(
        decoder,
        "488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff6e919d29ad171863c78f0b97c8e9ae82ae43d3",
      ),
    ).toEqual([
      ":status: 302",
      "cache-control: private",
      "date: Mon, 21 Oct 2013 20:13:21 GMT",
      "location: https://www.example.com",
    ]);
    expect(lines(decoder, "4883640effc1c0bf")).toEqual([
      ":status: 307",
      "cache-control: private",
      "date: Mon, 21 Oct 2013 20:13:21 GMT",
      "location: https://www.example.com",
    ]);
  });

  test("headers round-trip, and are shorter the second time", () => {
    const headers = [
      [":status", "200"],
      [":path", "/etcdserverpb.KV/Put"],
      ["content-type", "application/grpc"],
      ["grpc-status", "0"],
      ["authorization", ""],
    ] as const;
    const expected = headers.map(([name, value]): Header => [name, value]);
    const encoder = new HpackEncoder();
    const decoder = new HpackDecoder(limits);
    expect(decoder.decode(encoder.encode(headers, true))).toEqual(expected);
    const { generation } = encoder;
    const again = encoder.encode(headers, true);
    expect([again.length, encoder.generation]).toEqual([5, generation]);
    expect(decoder.decode(again)).toEqual(expected);
    // Inserting a field shifts the indexes of earlier fields.
    expect(decoder.decode(encoder.encode([["x", "y"]], true))).toEqual([["x", "y"]]);
    expect(encoder.generation).not.toBe(generation);
    expect(decoder.decode(encoder.encode(headers, true))).toEqual(expected);
  });

  test("fields are not indexed beyond the table size, or when indexing is off", () => {
    const encoder = new HpackEncoder();
    const decoder = new HpackDecoder(limits);
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 100; i++) {
        const header: Header = [`name-${i}`, "x".repeat(100)];
        expect(decoder.decode(encoder.encode([header], i % 2 === 0))).toEqual([header]);
      }
    }
    expect(encoder.generation).toBeLessThan(4_096 / 132);
    encoder.stopIndexing();
    const again: Header = ["name-0", "x".repeat(100)];
    expect(decoder.decode(encoder.encode([again], true))).toEqual([again]);
    // The size update is sent once, at the start of the first block.
    expect(encoder.encode([["a", "b"]], true)).toEqual(hex("0001610162"));
  });

  test.each([
    ["an entry that does not exist", "be"],
    ["entry zero", "80"],
    ["a table larger than allowed", "3fe21f"],
    ["a table size update behind a header", "8220"],
    ["an integer without end", "ffffffffffffff"],
    ["a string longer than the block", "400a63"],
    ["padding that is not ones", "408825a849e95ba97d00 0161"],
    ["padding longer than seven bits", "4088ffffffffffffffff 0161"],
    ["a list too long", "44".repeat(0) + `00 0161 7f81 7f${"61".repeat(256)}`.repeat(80)],
  ])("rejects %s", (_, block) => {
    expect(() => new HpackDecoder(limits).decode(hex(block))).toThrow(HpackError);
  });
});
