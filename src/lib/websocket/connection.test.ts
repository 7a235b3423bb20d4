import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { concatBytes, createByteReader, streamFromChunks } from "#lib/base/index.ts";
import { splitIntoChunks, arbitraryChunkSizes } from "#test/support/splits.ts";
import { acceptKeyOf, createWebSocket, fragmentsMax, type WebSocketRole } from "./connection.ts";
import { encodeFrame, opcodes, readFrame, WebSocketError } from "./frames.ts";

const mask = Uint8Array.of(1, 2, 3, 4);
const roles: readonly WebSocketRole[] = [{ type: "server" }, { type: "client", newMask: () => mask }];
const more = 0x00;
const final = 0x80;

test("the accept key matches the example in RFC 6455 §1.3", async () => {
  expect(await acceptKeyOf("dGhlIHNhbXBsZSBub25jZQ==")).toBe("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
});

describe.each([...roles])("a $type", (role) => {
  const isServer = role.type === "server";

  /** Builds a frame from the peer, with `first` as its first byte. */
  function frame(first: number, payload = "", isMasked = isServer): Uint8Array {
    const bytes = encodeFrame(0, Buffer.from(payload), isMasked ? mask : undefined);
    bytes[0] = first;
    return bytes;
  }

  /** Builds the header of a frame from the peer, without mask and payload. */
  function announce(first: number, length: number): Uint8Array {
    const head = Buffer.from([first, (isServer ? 0x80 : 0) | 127, 0, 0, 0, 0, 0, 0, 0, 0]);
    head.writeBigUInt64BE(BigInt(length), 2);
    return head;
  }

  async function receive(frames: readonly Uint8Array[], sizes: readonly number[] = [Infinity]) {
    const written: Uint8Array[] = [];
    const readable = streamFromChunks(splitIntoChunks(concatBytes(frames), sizes));
    const writable = new WritableStream<Uint8Array>({ write: (chunk) => void written.push(chunk) });
    const messages: string[] = [];
    let error: unknown;
    try {
      for await (const message of createWebSocket({ readable, writable }, role).messages()) {
        messages.push(Buffer.from(message).toString());
      }
    } catch (thrown) {
      error = thrown;
    }
    const reader = createByteReader(new Blob([concatBytes(written) as Uint8Array<ArrayBuffer>]).stream());
    const answer = await readFrame(reader, { isMasked: !isServer, dataBytesMax: 0 });
    return { messages, error, opcode: answer?.opcode, payload: Buffer.from(answer?.payload ?? []) };
  }

  test("parses the same messages for any chunking", async () => {
    const fragment = fc.constantFrom(0, 1, 125, 126, 300).map((length) => "x".repeat(length));
    const messages = fc.array(fc.array(fragment, { minLength: 1, maxLength: 3 }), { maxLength: 3 });
    const property = fc.property(messages, arbitraryChunkSizes, async (sent, sizes) => {
      const frames = sent.flatMap((fragments) =>
        fragments.map((each, index) =>
          frame((index === fragments.length - 1 ? final : more) | (index === 0 ? opcodes.binary : 0), each),
        ),
      );
      expect((await receive(frames, sizes)).messages).toEqual(sent.map((fragments) => fragments.join("")));
    });
    await fc.assert(property);
  });

  test("joins fragments, answers a ping between them, and stops at a close frame", async () => {
    const result = await receive([
      frame(more | opcodes.text, "a"),
      frame(final | opcodes.ping, "p"),
      frame(final | opcodes.pong),
      frame(final | opcodes.continuation, "b"),
      frame(final | opcodes.binary),
      frame(final | opcodes.close),
      frame(final | opcodes.binary, "late"),
    ]);
    expect(result).toEqual({ messages: ["ab", ""], error: undefined, opcode: opcodes.pong, payload: Buffer.from("p") });
  });

  test("accepts a message with the maximum number of fragments", async () => {
    const middle = Array.from({ length: fragmentsMax - 2 }, () => frame(more));
    const { messages } = await receive([frame(more | opcodes.binary, "a"), ...middle, frame(final, "b")]);
    expect(messages).toEqual(["ab"]);
  });

  test("ends without an error when the stream ends within a frame", async () => {
    const { messages, error } = await receive([announce(final | opcodes.binary, 5).subarray(0, 5)]);
    expect({ messages, error }).toEqual({ messages: [], error: undefined });
  });

  const begin = frame(more | opcodes.binary);
  const bytesMax = (isServer ? 32 : 16) * 1024 * 1024;
  const refused: [string, number, Uint8Array[]][] = [
    ["endless empty fragments", 1009, [begin, ...Array.from({ length: fragmentsMax }, () => frame(more))]],
    ["a frame above the limit", 1009, [announce(final | opcodes.binary, bytesMax + 1)]],
    [
      "fragments that are above the limit together",
      1009,
      [frame(more | opcodes.binary, "a"), announce(final, bytesMax)],
    ],
    ["reserved bits", 1002, [frame(final | 0x40 | opcodes.binary)]],
    ["a reserved opcode", 1002, [frame(final | 3)]],
    ["the wrong masking for the peer's role", 1002, [frame(final | opcodes.binary, "a", !isServer)]],
    ["a long ping", 1002, [frame(final | opcodes.ping, "x".repeat(126))]],
    ["a fragmented ping", 1002, [frame(more | opcodes.ping)]],
    ["a continuation without a message", 1002, [frame(final | opcodes.continuation)]],
    ["a message within a message", 1002, [begin, frame(final | opcodes.binary)]],
  ];
  test.each(refused)("rejects %s with code %d", async (_, code, frames) => {
    const { messages, error, opcode, payload } = await receive(frames);
    expect({ messages, opcode, code: payload.readUInt16BE() }).toEqual({ messages: [], opcode: opcodes.close, code });
    expect(error instanceof WebSocketError).toBe(!isServer);
  });
});
