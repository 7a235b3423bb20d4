import { describe, expect, test } from "bun:test";
import zlib from "node:zlib";
import * as fc from "fast-check";
import { type ByteStream, streamFromChunks } from "#lib/base/index.ts";
import { splitIntoChunks, arbitraryChunkSizes } from "#test/support/splits.ts";
import { createCompressor, createDecompressor } from "./header-compression.ts";
import { SpdyConnection } from "./connection.ts";
import type { SpdyStream } from "./stream.ts";
import { spdyDictionary } from "./dictionary.ts";
import {
  bodyLengthOf,
  decodeFrame,
  encodeFrame,
  frameHeaderBytes,
  type SendableFrame,
  type SpdyFrame,
} from "./frames.ts";

const utf8 = (text: string) => new TextEncoder().encode(text);
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

describe("header compression", () => {
  /** Compresses `blocks` as one zlib stream, flushing after each block. */
  async function deflated(blocks: readonly Uint8Array[], level: number, strategy?: number): Promise<Uint8Array[]> {
    const stream = zlib.createDeflate({
      dictionary: spdyDictionary,
      level,
      ...(strategy === undefined ? {} : { strategy }),
    });
    const results: Uint8Array[] = [];
    let chunks: Buffer[] = [];
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    for (const block of blocks) {
      stream.write(block);
      await new Promise<void>((resolve) => stream.flush(zlib.constants.Z_SYNC_FLUSH, () => resolve()));
      results.push(new Uint8Array(Buffer.concat(chunks)));
      chunks = [];
    }
    stream.destroy();
    return results;
  }

  test("the dictionary has the checksum that SPDY streams specify", () => {
    expect(spdyDictionary.length).toBe(1423);
    expect(Buffer.from(createCompressor()(utf8("x"))).readUInt32BE(2)).toBe(0xe3c6a7c2);
  });

  test("decompresses zlib output: stored, fixed and dynamic blocks, with the dictionary", async () => {
    const blocks = [
      utf8("\0\0\0\u0002streamtypeerror port 8080 accept-encoding"),
      utf8("accept-charset content-type text/html,image/png 301 Moved Permanently"),
      crypto.getRandomValues(new Uint8Array(3000)),
      utf8("abcabcabcabc".repeat(300)),
      utf8(Array.from({ length: 400 }, (_, index) => `line ${(index * 7919) % 1000}`).join("\n")),
    ];
    const { Z_FIXED, Z_HUFFMAN_ONLY } = zlib.constants;
    for (const [level, strategy] of [[1], [9], [9, Z_FIXED], [6, Z_HUFFMAN_ONLY]] as const) {
      const decompress = createDecompressor();
      const read = (await deflated(blocks, level, strategy)).map((block) => Buffer.from(decompress(block)));
      expect(read.map((block, index) => block.equals(blocks[index]!))).toEqual(blocks.map(() => true));
    }
  });

  test("zlib reads each block as soon as it is written", async () => {
    const stream = zlib.createInflate({ dictionary: spdyDictionary });
    const compress = createCompressor();
    for (let length = 0; length < 3000; length += 97) {
      const block = utf8("content-type: text/html ".repeat(200).slice(length, length + 500) + length);
      const read = new Promise<Buffer>((resolve) => void stream.once("data", resolve));
      stream.write(compress(block));
      expect((await read).equals(block)).toBe(true);
    }
  });

  test("rejects a stream without the dictionary, and corrupt or oversized blocks", () => {
    const read = (bytes: Uint8Array) => () => createDecompressor()(bytes);
    expect(read(zlib.deflateSync("x"))).toThrow();
    expect(read(Uint8Array.of(1, 2, 3, 4, 5, 6, 7))).toThrow();
    expect(read(zlib.deflateSync(new Uint8Array(32 * 1024 * 1024), { dictionary: spdyDictionary }))).toThrow(
      "too large",
    );
  });
});

test("frames round-trip", async () => {
  const headers = fc.dictionary(fc.stringMatching(/^[a-z-]{1,20}$/), fc.stringMatching(/^[ -~]{0,40}$/));
  const id = fc.integer({ min: 1, max: 0x7fffffff });
  const frame: fc.Arbitrary<SendableFrame> = fc.oneof(
    fc.record({ type: fc.constant("synStream" as const), streamId: id, headers, fin: fc.boolean() }),
    fc.record({ type: fc.constant("synReply" as const), streamId: id, headers, fin: fc.boolean() }),
    fc.record({ type: fc.constant("headers" as const), streamId: id, headers, fin: fc.boolean() }),
    fc.record({ type: fc.constant("reset" as const), streamId: id, status: fc.nat(11) }),
    fc.record({ type: fc.constant("ping" as const), id }),
    fc.record({ type: fc.constant("goAway" as const), lastStreamId: id, status: fc.nat(2) }),
    fc.record({ type: fc.constant("windowUpdate" as const), streamId: id, delta: id }),
    fc.record({ type: fc.constant("settings" as const), initialWindow: id }),
    fc.record({
      type: fc.constant("data" as const),
      streamId: id,
      payload: fc.uint8Array({ maxLength: 500 }),
      fin: fc.boolean(),
    }),
  );
  await fc.assert(
    fc.property(fc.array(frame, { maxLength: 10 }), (frames) => {
      const compress = createCompressor();
      const decompress = createDecompressor();
      for (const each of frames) {
        const bytes = encodeFrame(each, compress);
        const head = bytes.subarray(0, frameHeaderBytes);
        expect(bodyLengthOf(head)).toBe(bytes.length - frameHeaderBytes);
        expect(decodeFrame(head, bytes.subarray(frameHeaderBytes), decompress)).toEqual(each);
      }
    }),
  );
});

describe("a connection", () => {
  test("parses the same streams for any chunking", async () => {
    const payloads = fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 3 });
    const property = fc.property(payloads, arbitraryChunkSizes, async (sent, sizes) => {
      const compress = createCompressor();
      const frames = sent.flatMap((payload, index): SendableFrame[] => [
        { type: "synStream", streamId: 2 * index + 1, headers: { index: String(index) }, fin: false },
        { type: "data", streamId: 2 * index + 1, payload, fin: true },
      ]);
      const bytes = Buffer.concat(frames.map((each) => encodeFrame(each, compress)));
      const found: Promise<unknown>[] = [];
      const onStream = ({ headers, readable }: SpdyStream): void =>
        void found.push(new Response(readable).bytes().then((payload) => [headers["index"], payload]));
      const stream = {
        readable: streamFromChunks(splitIntoChunks(bytes, sizes)),
        writable: new WritableStream<Uint8Array>(),
      };
      await new SpdyConnection(stream, { role: "server", onStream }).closed;
      expect(await Promise.all(found)).toEqual(sent.map((payload, index) => [String(index), payload]));
    });
    await fc.assert(property);
  });

  function pair(): [ByteStream, ByteStream] {
    const there = new TransformStream<Uint8Array, Uint8Array>();
    const back = new TransformStream<Uint8Array, Uint8Array>();
    return [
      { readable: back.readable, writable: there.writable },
      { readable: there.readable, writable: back.writable },
    ];
  }

  test("multiplexes many streams, which end independently", async () => {
    const [near, far] = pair();
    const echo = async (stream: SpdyStream) => {
      await stream.reply();
      for await (const chunk of stream.readable) await stream.write(utf8(`${stream.headers.name}:${text(chunk)}`));
      await stream.end();
    };
    const server = new SpdyConnection(far, { role: "server", onStream: (stream) => void echo(stream) });
    const client = new SpdyConnection(near, { role: "client", onStream: () => undefined });
    const answers = await Promise.all(
      ["a", "b", "c"].map(async (name) => {
        const stream = await client.open({ name });
        await stream.write(utf8("hello"));
        await stream.end();
        return new Response(stream.readable).text();
      }),
    );
    expect(answers).toEqual(["a:hello", "b:hello", "c:hello"]);
    await client.close();
    await server.closed;
  });

  test("blocks the sender while the reader is stalled, and loses nothing", async () => {
    const [near, far] = pair();
    let accepted: SpdyStream | undefined;
    void new SpdyConnection(far, {
      role: "server",
      onStream: (stream) => {
        accepted = stream;
      },
    });
    const client = new SpdyConnection(near, { role: "client", onStream: () => undefined });
    const stream = await client.open({});
    const total = 8 * 1024 * 1024;
    let sent = 0;
    const sending = (async () => {
      for (; sent < total; sent += 64 * 1024) await stream.write(new Uint8Array(64 * 1024).fill(sent >> 16));
      await stream.end();
    })();
    let before = -1;
    while (sent !== before) {
      before = sent;
      for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => void setImmediate(resolve));
    }
    expect(sent).toBeLessThan(2 * 1024 * 1024);
    let received = 0;
    for await (const chunk of accepted!.readable) {
      expect(chunk[0]).toBe((received >> 16) & 255);
      received += chunk.length;
    }
    await sending;
    expect(received).toBe(total);
  });

  test("honors flow control once the peer uses it, and sends WINDOW_UPDATE for consumed bytes", async () => {
    const [near, far] = pair();
    const frames: SpdyFrame[] = [];
    const writer = near.writable.getWriter();
    const compress = createCompressor();
    const decompress = createDecompressor();
    const send = (frame: SendableFrame) => writer.write(encodeFrame(frame, compress));
    let accepted: SpdyStream | undefined;
    void new SpdyConnection(far, {
      role: "server",
      onStream: (stream) => {
        accepted = stream;
      },
    });
    void (async () => {
      let rest = new Uint8Array();
      for await (const chunk of near.readable) {
        rest = Uint8Array.from([...rest, ...chunk]);
        while (rest.length >= 8 && rest.length >= 8 + bodyLengthOf(rest)) {
          const length = 8 + bodyLengthOf(rest);
          frames.push(decodeFrame(rest.subarray(0, 8), rest.subarray(8, length), decompress));
          rest = rest.slice(length);
        }
      }
    })();
    const turns = async () => {
      for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => void setImmediate(resolve));
    };
    const sentBytes = () => frames.reduce((sum, frame) => sum + (frame.type === "data" ? frame.payload.length : 0), 0);

    await send({ type: "settings", initialWindow: 1000 });
    await send({ type: "synStream", streamId: 1, headers: {}, fin: false });
    await turns();
    const writing = accepted!.write(new Uint8Array(2500));
    await turns();
    expect(sentBytes()).toBe(1000);
    await send({ type: "windowUpdate", streamId: 1, delta: 1500 });
    await writing;
    await turns();
    expect(sentBytes()).toBe(2500);

    await send({ type: "data", streamId: 1, payload: new Uint8Array(300), fin: true });
    await new Response(accepted!.readable).arrayBuffer();
    await turns();
    expect(frames).toContainEqual({ type: "windowUpdate", streamId: 1, delta: 300 });
    expect(frames).toContainEqual({ type: "windowUpdate", streamId: 0, delta: 300 });
    await send({ type: "ping", id: 7 });
    await turns();
    expect(frames).toContainEqual({ type: "ping", id: 7 });
  });

  test("ends its streams with an error when the connection closes", async () => {
    const [near, far] = pair();
    let accepted: SpdyStream | undefined;
    const server = new SpdyConnection(far, {
      role: "server",
      onStream: (stream) => {
        accepted = stream;
      },
    });
    const client = new SpdyConnection(near, { role: "client", onStream: () => undefined });
    await client.open({});
    await client.close();
    await server.closed;
    await expect(new Response(accepted!.readable).text()).rejects.toThrow("closed");
  });
});

describe("a hostile peer", () => {
  function serve(frames: (encode: (frame: SendableFrame) => Uint8Array) => readonly Uint8Array[]) {
    const compress = createCompressor();
    const opened: SpdyStream[] = [];
    const bytes = {
      readable: streamFromChunks(frames((frame) => encodeFrame(frame, compress))),
      writable: new WritableStream(),
    };
    const { closed } = new SpdyConnection(bytes, { role: "server", onStream: (stream) => void opened.push(stream) });
    return closed.then(() => opened.length);
  }
  const open = (streamId: number, headers = {}): SendableFrame => ({
    type: "synStream",
    streamId,
    headers,
    fin: false,
  });

  test("cannot open more than 2,048 streams", async () => {
    expect(await serve((encode) => Array.from({ length: 3_000 }, (_, at) => encode(open(at * 2 + 1))))).toBe(2_048);
  });

  test("cannot open a stream twice", async () => {
    await expect(serve((encode) => [encode(open(1)), encode(open(1))])).rejects.toThrow("opened twice");
  });

  test("cannot send headers that decompress to a large size", async () => {
    await expect(serve((encode) => [encode(open(1, { a: "x".repeat(100_000) }))])).rejects.toThrow("too large");
  });

  test("cannot announce a frame of 16 MiB", async () => {
    await expect(serve(() => [Uint8Array.of(0, 0, 0, 1, 0, 255, 255, 255)])).rejects.toThrow("too large");
  });
});
