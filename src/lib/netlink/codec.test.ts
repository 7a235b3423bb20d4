import { describe, expect, test } from "bun:test";
import {
  decodeAcknowledgement,
  decodeAttributes,
  decodeAttributeList,
  decodeMessages,
  decodeString,
  decodeU32be,
  MessageWriter,
  NLM_F,
} from "./codec.ts";
import * as nft from "./nft-expressions.ts";
import { NftBatch } from "./nftables.ts";

const hex = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString("hex")
    .replace(/(.{8})(?=.)/g, "$1 ");
const bytes = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text.replaceAll(" ", ""), "hex"));

describe("messages", () => {
  test("are encoded with a header, and nested attributes padded to four bytes", () => {
    const writer = new MessageWriter(8);
    writer.begin({ type: 16, flags: NLM_F.request | NLM_F.ack, sequence: 7 });
    writer.u8(0, 0).u16(0);
    writer.attributeString(3, "eth0");
    writer.nested(18, () => void writer.attributeU32be(2, 0x01020304));
    writer.end();
    expect(hex(writer.bytes())).toBe(
      [
        // length 44, type 16, flags 5, sequence 7, port 0
        "2c000000 10000500 07000000 00000000",
        "00000000",
        // length 9, type 3, "eth0\0", three bytes of padding
        "09000300 65746830 00000000",
        // length 12, type 18 | nested; length 8, type 2
        "0c001280 08000200 01020304",
      ].join(" "),
    );
  });

  test("several messages in one datagram are decoded, and a truncated one is ignored", () => {
    const writer = new MessageWriter();
    for (const sequence of [1, 2]) writer.begin({ type: 20, flags: 1, sequence }).u8(9).end();
    const datagram = writer.bytes();
    expect(decodeMessages(datagram).map((each) => [each.type, each.sequence, [...each.body]])).toEqual([
      [20, 1, [9]],
      [20, 2, [9]],
    ]);
    expect(decodeMessages(datagram.subarray(0, 30))).toHaveLength(1);
    expect(decodeMessages(bytes("ff000000"))).toEqual([]);
  });

  test("attributes are keyed by type without their flags; lists keep every value", () => {
    const writer = new MessageWriter();
    writer.nested(4, () => {
      writer.attributeU32be(1, 10);
      writer.attributeU32be(1, 11);
    });
    const outer = decodeAttributes(writer.bytes());
    expect([...outer.keys()]).toEqual([4]);
    expect(decodeAttributeList(outer.get(4) ?? new Uint8Array(0)).map(decodeU32be)).toEqual([10, 11]);
    expect(decodeString(bytes("65746830 00ff"))).toBe("eth0");
  });

  test("acknowledgments are decoded as success, or as an errno with the kernel's message", () => {
    const message = (flags: number, body: string) => ({ type: 2, flags, sequence: 1, body: bytes(body) });
    const header = "24000000 10000500 01000000 00000000";
    expect(decodeAcknowledgement(message(0x100, `00000000 ${header}`))).toEqual({ errno: 0, detail: "" });
    expect(decodeAcknowledgement(message(0x100, `efffffff ${header}`))).toEqual({ errno: 17, detail: "" });
    // Capped, with TLVs: attribute 1 is the text.
    expect(decodeAcknowledgement(message(0x300, `eaffffff ${header} 08000100 62616400`))).toEqual({
      errno: 22,
      detail: "bad",
    });
  });
});

describe("nf_tables batches", () => {
  /** The messages of a batch as `type flags` and their bodies. */
  function messages(batch: NftBatch) {
    return decodeMessages(batch.finish().writer.bytes());
  }

  test("wrap operations in begin and end messages, and only the last operation requests an acknowledgment", () => {
    const all = messages(new NftBatch().addTable("t").deleteTable("t"));
    expect(all.map(({ type, flags, sequence }) => [type, flags, sequence])).toEqual([
      [0x10, 1, 1],
      [0x0a00, 0x401, 2],
      [0x0a02, 5, 3],
      [0x11, 1, 4],
    ]);
    // Family ipv4, version 0, resource 0; name.
    expect(hex(all[1]!.body)).toBe("02000000 06000100 74000000");
    expect(hex(all[0]!.body)).toBe("0000000a");
  });

  test("a rule is a list of expressions, as the nft tool would send it", () => {
    const [, rule] = messages(
      new NftBatch().addRule("t", "c", [
        nft.loadAddress("IPv4", "destination", 8),
        nft.verdict({ type: "goto", chain: "d" }),
      ]),
    );
    expect(hex(rule!.body)).toBe(
      [
        "02000000",
        "06000100 74000000",
        "06000200 63000000",
        // expressions
        "70000480",
        // payload: register 8, network header, offset 16, four bytes
        "34000180 0c000100 7061796c 6f616400 24000280 08000100 00000008 08000200 00000001 08000300 00000010 08000400 00000004",
        // immediate into the verdict register: goto d
        "38000180 0e000100 696d6d65 64696174 65000000 24000280 08000100 00000000 18000280 14000280 08000100 fffffffc 06000200 64000000",
      ].join(" "),
    );
  });

  test("many elements are split across messages, so that no attribute overflows", () => {
    const elements = Array.from({ length: 5000 }, (_, index) => ({ key: nft.hostU32(index), data: new Uint8Array(8) }));
    const all = messages(new NftBatch().addElements("t", "s", elements)).slice(1, -1);
    expect(all.length).toBeGreaterThan(1);
    const keys = all.flatMap(({ body }) => {
      const list = decodeAttributes(body.subarray(4)).get(3) ?? new Uint8Array(0);
      expect(list.length).toBeLessThan(65_536);
      return decodeAttributeList(list).map((each) => {
        const key = decodeAttributes(decodeAttributes(each).get(1) ?? new Uint8Array(0)).get(1);
        return new DataView(key!.buffer, key!.byteOffset).getUint32(0, true);
      });
    });
    expect(keys).toEqual(elements.map((_, index) => index));
  });
});
