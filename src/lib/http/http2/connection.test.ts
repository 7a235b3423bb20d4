/** Feeds frames to a connection, and checks its output frames and events as lines of text. */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { mulberry32 } from "#lib/base/fake-world.ts";
import { frameFlags, frameTypes, FrameWriter, connectionPreface, uint32At } from "./frames.ts";
import { HpackDecoder, HpackEncoder } from "./hpack.ts";
import type { Header } from "./hpack.ts";
import { Http2Connection } from "./connection.ts";
import type { Http2Limits } from "./limits.ts";

const typeNames = new Map<number, string>(Object.entries(frameTypes).map(([name, type]) => [type, name]));
const request: readonly Header[] = [
  [":method", "POST"],
  [":path", "/s/m"],
];
const answer: readonly Header[] = [[":status", "200"]];
const bytes = (count: number): Uint8Array => new Uint8Array(count).fill(120);

/** Drives one side of a connection. The test acts as the peer, reading and writing raw frames. */
class Wire {
  readonly lines: string[] = [];
  readonly end: Http2Connection;
  readonly #decoder = new HpackDecoder({ tableBytesMax: 4_096, listBytesMax: 65_536 });
  readonly #encoder = new HpackEncoder();
  readonly #role: "client" | "server";
  consumes = true;

  constructor(role: "client" | "server", limits: Partial<Http2Limits> = {}) {
    this.#role = role;
    const note = (line: string): void => void this.lines.push(`  ${line}`);
    this.end = new Http2Connection(
      role,
      {
        onHeaders: (stream, headers, isEnd) =>
          note(`headers ${stream} ${headers.map((header) => header.join("=")).join(" ")}${isEnd ? " end" : ""}`),
        onData: (stream, data, isEnd) => {
          note(`data ${stream} ${data.length} bytes${isEnd ? " end" : ""}`);
          if (this.consumes) this.end.consume(stream, data.length);
        },
        onReset: (stream, code) => note(`reset ${stream} code ${code}`),
        onDrained: (stream) => note(`drained ${stream}`),
        onGoAway: () => note("go away"),
        onPong: () => note("pong"),
        onError: (error) => note(`error ${error.code}: ${error.message}`),
      },
      limits,
    );
    this.read();
    this.lines.length = 0;
    if (role === "server") this.end.receive(connectionPreface);
    this.send((writer) => writer.settings([]));
    this.read();
    this.lines.length = 0;
  }

  /** Sends frames as the peer, then records the output. */
  send(...write: ((writer: FrameWriter) => void)[]): this {
    const writer = new FrameWriter();
    for (const each of write) each(writer);
    this.end.receive(writer.view().slice());
    return this.read();
  }

  headers(stream: number, headers: readonly Header[], isEnd = false): this {
    const block = this.#encoder.encode(headers, true);
    const end = isEnd ? frameFlags.endStream : 0;
    return this.send((writer) => writer.frame(frameTypes.headers, end | frameFlags.endHeaders, stream, block));
  }

  data(stream: number, count: number, isEnd = false): this {
    return this.send((writer) => writer.frame(frameTypes.data, isEnd ? frameFlags.endStream : 0, stream, bytes(count)));
  }

  window(stream: number, increment: number): this {
    return this.send((writer) => writer.numbers(frameTypes.windowUpdate, stream, increment));
  }

  /** Drains the output of the connection under test. */
  read(): this {
    while (this.end.output.length > 0) {
      const output = this.end.output.slice();
      this.end.sent(output.length);
      this.#note(output);
    }
    return this;
  }

  #note(output: Uint8Array): void {
    const hasPreface =
      this.#role === "client" && output[0] === connectionPreface[0] && output[1] === connectionPreface[1];
    let at = hasPreface ? connectionPreface.length : 0;
    while (at < output.length) {
      const length = (output[at]! << 16) | (output[at + 1]! << 8) | output[at + 2]!;
      const payload = output.subarray(at + 9, at + 9 + length);
      const type = output[at + 3]!;
      const stream = uint32At(output, at + 5);
      const isEnd = (type === frameTypes.data || type === frameTypes.headers) && output[at + 4]! & frameFlags.endStream;
      const what =
        type === frameTypes.headers
          ? this.#decoder
              .decode(payload)
              .map((header) => header.join("="))
              .join(" ")
          : type === frameTypes.data
            ? `${length} bytes`
            : [...Array(length >> 2).keys()].map((i) => uint32At(payload, i * 4)).join(" ");
      this.lines.push(`> ${typeNames.get(type)} ${stream} ${what}${isEnd ? " end" : ""}`.trimEnd());
      at += 9 + length;
    }
  }

  take(): string[] {
    return this.lines.splice(0);
  }
}

describe("http2", () => {
  test("carries a request with data, and a response with data and trailers", () => {
    const wire = new Wire("server");
    wire.headers(1, request).data(1, 5, true);
    wire.end.headers(1, answer);
    wire.end.data(1, bytes(3));
    wire.end.trailers(1, [["grpc-status", "0"]]);
    expect(wire.read().take()).toEqual([
      "  headers 1 :method=POST :path=/s/m",
      "  data 1 5 bytes end",
      "> headers 1 :status=200",
      "> data 1 3 bytes",
      "> headers 1 grpc-status=0 end",
    ]);
    expect(wire.end.streamCount).toBe(0);
  });

  test("an early response stops the client's upload", () => {
    const wire = new Wire("server");
    wire.headers(1, request);
    wire.end.trailers(1, answer);
    expect(wire.read().data(1, 5, true).take()).toEqual([
      "  headers 1 :method=POST :path=/s/m",
      "> headers 1 :status=200 end",
      "> reset 1 0",
    ]);
  });

  test("DATA frames respect the stream window, the connection window and stream scheduling", () => {
    const wire = new Wire("server", { connectionWindowBytes: 65_535 });
    wire.send((writer) => writer.settings([[4, 10]]));
    wire.headers(1, request, true).headers(3, request, true).take();
    wire.end.data(1, bytes(25));
    wire.end.data(1, bytes(5));
    wire.end.trailers(1, answer);
    wire.end.data(3, bytes(12));
    expect(wire.end.queuedBytes(1)).toBe(20);
    expect(wire.read().take()).toEqual(["> data 1 10 bytes", "> data 3 10 bytes"]);
    expect(wire.window(3, 100).take()).toEqual(["  drained 3", "> data 3 2 bytes"]);
    expect(wire.window(1, 17).take()).toEqual(["> data 1 17 bytes"]);
    expect(wire.window(1, 100).take()).toEqual(["> data 1 3 bytes", "> headers 1 :status=200 end"]);
  });

  test("streams share the connection window round-robin", () => {
    const wire = new Wire("server");
    wire.send((writer) => writer.settings([[4, 1_000_000]]));
    for (const stream of [1, 3]) wire.headers(stream, request, true);
    wire.take();
    for (const stream of [1, 3]) wire.end.data(stream, bytes(60_000));
    // The window is 65,535 bytes: the first stream sends its 60,000, and the second blocks after the remainder.
    expect(
      wire
        .read()
        .take()
        .map((line) => line.split(" ")[2]),
    ).toEqual(["1", "1", "1", "1", "3"]);
    wire.end.data(1, bytes(40_000));
    expect(wire.read().take()).toEqual([]);
    expect(
      wire
        .window(0, 70_000)
        .take()
        .filter((line) => line.startsWith(">")),
    ).toEqual([
      "> data 3 16384 bytes",
      "> data 1 16384 bytes",
      "> data 3 16384 bytes",
      "> data 1 16384 bytes",
      "> data 3 4464 bytes",
    ]);
  });

  test("small writes are coalesced into frames, but bytes already given to the socket never change", () => {
    const wire = new Wire("server");
    wire.headers(1, request, true).headers(3, request, true).take();
    for (let i = 0; i < 40; i++) wire.end.data(1, bytes(1_000));
    wire.end.data(3, bytes(5));
    wire.end.data(1, bytes(6));
    const seen = wire.end.output.slice();
    wire.end.data(1, bytes(7));
    expect(wire.end.output.slice(0, seen.length)).toEqual(seen);
    wire.end.data(1, bytes(8), true);
    expect(wire.read().take()).toEqual([
      "> data 1 16384 bytes",
      "> data 1 16384 bytes",
      "> data 1 7232 bytes",
      "> data 3 5 bytes",
      "> data 1 6 bytes",
      "> data 1 7 bytes",
      "> data 1 8 bytes end",
    ]);
  });

  test("data stays buffered per stream under socket backpressure", () => {
    const wire = new Wire("server", { outputBytesHigh: 1_000 });
    wire.headers(1, request, true).take();
    wire.end.data(1, bytes(900));
    wire.end.data(1, bytes(900));
    wire.end.data(1, bytes(900));
    expect([wire.end.output.length, wire.end.queuedBytes(1)]).toEqual([1_809, 900]);
    wire.end.sent(500);
    expect(wire.end.queuedBytes(1)).toBe(900);
    wire.end.sent(500);
    expect(wire.end.queuedBytes(1)).toBe(0);
    expect(wire.take()).toEqual(["  drained 1"]);
  });

  test("unconsumed bytes are not credited to the flow-control window", () => {
    const wire = new Wire("server", { streamWindowBytes: 100, connectionWindowBytes: 65_535 });
    wire.consumes = false;
    wire.headers(1, request).data(1, 60).data(1, 40).take();
    expect(wire.data(1, 1).take()).toEqual(["  reset 1 code 3", "> reset 1 3"]);
    wire.headers(3, request).data(3, 60).take();
    wire.end.consume(3, 49);
    expect(wire.read().take()).toEqual([]);
    wire.end.consume(3, 1);
    expect(wire.read().take()).toEqual(["> windowUpdate 3 50"]);
  });

  test("an aborted stream returns its share of the connection's window", () => {
    const wire = new Wire("server", { connectionWindowBytes: 100_000, streamWindowBytes: 60_000 });
    wire.consumes = false;
    wire.headers(1, request);
    for (let i = 0; i < 3; i++) wire.data(1, 15_000);
    wire.take();
    wire.end.reset(1, 8);
    expect(wire.read().take()).toEqual(["> reset 1 8"]);
    // This data was still in flight. Another 5,000 bytes reach half of the window, which is then credited.
    expect(wire.data(1, 5_000).take()).toEqual(["> windowUpdate 0 50000"]);
  });

  test("streams are refused beyond the limit, and after sending GOAWAY", () => {
    const wire = new Wire("server", { streamsMax: 1 });
    wire.headers(1, request).take();
    expect(wire.headers(3, request).take()).toEqual(["> reset 3 7"]);
    wire.end.trailers(1, answer);
    wire.end.goAway();
    wire.read().take();
    expect(wire.headers(5, request, true).take()).toEqual(["> reset 5 7"]);
  });

  test("a client receives responses and trailers, and a GOAWAY fails unprocessed streams", () => {
    const wire = new Wire("client");
    expect([wire.end.open(request), wire.end.open(request)]).toEqual([1, 3]);
    wire.end.data(1, bytes(4), true);
    expect(wire.read().take()).toEqual([
      "> headers 1 :method=POST :path=/s/m",
      "> headers 3 :method=POST :path=/s/m",
      "> data 1 4 bytes end",
    ]);
    wire.send((writer) => writer.numbers(frameTypes.goAway, 0, 1, 0));
    expect(wire.take()).toEqual(["  reset 3 code 7", "  go away"]);
    expect(wire.end.canOpen).toBe(false);
    wire
      .headers(1, answer)
      .data(1, 2)
      .headers(1, [["grpc-status", "0"]], true);
    expect(wire.take()).toEqual(["  headers 1 :status=200", "  data 1 2 bytes", "  headers 1 grpc-status=0 end"]);
    expect(wire.end.streamCount).toBe(0);
  });

  test("header blocks longer than a frame are split and reassembled", () => {
    const long: Header = ["x", "y".repeat(20_000)];
    const wire = new Wire("server");
    wire.headers(1, request, true).take();
    wire.end.headers(1, [long]);
    const output = wire.end.output.slice();
    expect([output[3], output[4], output[16_384 + 9 + 3], output[16_384 + 9 + 4]]).toEqual([
      frameTypes.headers,
      0,
      frameTypes.continuation,
      frameFlags.endHeaders,
    ]);
    const block = new HpackEncoder().encode([...request, long], false);
    const other = new Wire("server");
    other.send(
      (writer) => writer.frame(frameTypes.headers, frameFlags.endStream, 1, block, 0, 10_000),
      (writer) => writer.frame(frameTypes.continuation, frameFlags.endHeaders, 1, block, 10_000),
    );
    expect(other.take()).toEqual([`  headers 1 :method=POST :path=/s/m x=${long[1]} end`]);
  });

  test("pings are acknowledged; padding and priorities are ignored", () => {
    const wire = new Wire("server");
    wire.send((writer) => writer.numbers(frameTypes.ping, 0, 7, 9));
    expect(wire.take()).toEqual(["> ping 0 7 9"]);
    wire.headers(1, request).take();
    wire.send(
      (writer) => writer.frame(frameTypes.priority, 0, 1, bytes(5)),
      (writer) => writer.frame(frameTypes.data, frameFlags.padded, 1, Uint8Array.from([2, 65, 65, 65, 0, 0])),
    );
    expect(wire.take()).toEqual(["  data 1 3 bytes"]);
  });

  test.each<[string, (wire: Wire) => unknown, number]>([
    ["a frame that is too large", (wire) => wire.data(1, 16_385), 6],
    ["data on a stream that was not opened", (wire) => wire.data(1, 1), 1],
    ["a peer's stream with an ID of the wrong parity", (wire) => wire.headers(2, request), 1],
    ["a stream number that goes back to an unused one", (wire) => wire.headers(5, request).data(7, 1), 1],
    ["headers on stream 0", (wire) => wire.headers(0, request), 1],
    ["settings of odd size", (wire) => wire.send((w) => w.frame(frameTypes.settings, 0, 0, bytes(5))), 6],
    ["a window increment of zero", (wire) => wire.window(0, 0), 1],
    ["a window beyond 2^31", (wire) => wire.window(0, 2 ** 31 - 1), 3],
    ["an initial window beyond 2^31", (wire) => wire.send((w) => w.settings([[4, 2 ** 31]])), 3],
    ["a push", (wire) => wire.send((w) => w.numbers(frameTypes.pushPromise, 1, 0)), 1],
    ["a ping of the wrong size", (wire) => wire.send((w) => w.numbers(frameTypes.ping, 0, 1)), 6],
    ["a broken header block", (wire) => wire.send((w) => w.frame(1, frameFlags.endHeaders, 1, bytes(1).fill(0xff))), 9],
    [
      "a header block interrupted by another frame",
      (wire) =>
        wire.send(
          (w) => w.frame(frameTypes.headers, 0, 1, bytes(1)),
          (w) => w.frame(0, 0, 1, bytes(1)),
        ),
      1,
    ],
    [
      "a header block without end",
      (wire) => {
        wire.send((w) => w.frame(frameTypes.headers, 0, 1, bytes(0)));
        for (let i = 0; i < 5_000; i++) wire.send((w) => w.frame(frameTypes.continuation, 0, 1, bytes(0)));
      },
      11,
    ],
  ])("%s closes the connection", (_, action, code) => {
    const wire = new Wire("server");
    action(wire);
    expect(wire.end.error?.code).toBe(code);
    expect(wire.lines.some((line) => line.startsWith("> goAway"))).toBe(true);
    expect(
      wire
        .headers(9, request)
        .take()
        .filter((line) => line.startsWith("  headers 9")),
    ).toEqual([]);
  });

  test("a client that does not speak HTTP/2 is refused at the first byte", () => {
    const lines: string[] = [];
    const ignore = (): void => {};
    const events = { onHeaders: ignore, onData: ignore, onReset: ignore, onDrained: ignore };
    const end = new Http2Connection("server", {
      ...events,
      onGoAway: ignore,
      onPong: ignore,
      onError: (error) => lines.push(error.message),
    });
    end.receive(new TextEncoder().encode("GET / HTTP/1.1\r\n"));
    expect(lines).toEqual(["the client does not speak HTTP/2"]);
  });

  test("the connection closes if the client does not read its responses", () => {
    const wire = new Wire("server", { outputBytesMax: 10_000 });
    const pings = new FrameWriter();
    for (let i = 0; i < 1_000; i++) pings.numbers(frameTypes.ping, 0, 0, 0);
    wire.end.receive(pings.view());
    expect(wire.end.error?.code).toBe(11);
  });

  test("the result does not depend on how the input is split", async () => {
    const record = (cut: (whole: Uint8Array) => Uint8Array[]): string[] => {
      const writer = new FrameWriter();
      const encoder = new HpackEncoder();
      for (const stream of [1, 3, 5]) {
        writer.frame(frameTypes.headers, frameFlags.endHeaders, stream, encoder.encode(request, true));
        writer.frame(frameTypes.data, 0, stream, bytes(100 * stream));
        writer.numbers(frameTypes.ping, 0, stream, 0);
        writer.frame(frameTypes.data, frameFlags.endStream, stream, bytes(1));
      }
      const wire = new Wire("server");
      for (const part of cut(writer.view())) wire.end.receive(part);
      return wire
        .read()
        .take()
        .filter((line) => !line.startsWith("> data"));
    };
    const whole = record((all) => [all]);
    expect(whole).toHaveLength(12);
    await fc.assert(
      fc.property(fc.nat(), (seed) => {
        const random = mulberry32(seed);
        const cut = (all: Uint8Array): Uint8Array[] => {
          const parts: Uint8Array[] = [];
          for (let at = 0; at < all.length;) {
            const to = at + 1 + Math.floor(random() * 40);
            parts.push(all.slice(at, to));
            at = to;
          }
          return parts;
        };
        // Pings are acknowledged on arrival, so only their position among the lines may differ.
        expect(record(cut).toSorted()).toEqual(whole.toSorted());
      }),
    );
  });

  test("any input either keeps the connection open or ends it with an error code", async () => {
    await fc.assert(
      fc.property(
        fc.array(
          fc.record({
            type: fc.nat({ max: 10 }),
            flags: fc.nat({ max: 63 }),
            stream: fc.nat({ max: 6 }),
            payload: fc.uint8Array({ maxLength: 30 }),
          }),
          { maxLength: 20 },
        ),
        fc.boolean(),
        (frames, isServer) => {
          const wire = new Wire(isServer ? "server" : "client");
          if (!isServer) for (let i = 0; i < 2; i++) wire.end.open(request);
          const writer = new FrameWriter();
          for (const frame of frames) writer.frame(frame.type, frame.flags, frame.stream, frame.payload);
          wire.end.receive(writer.view());
          while (wire.end.output.length > 0) wire.end.sent(wire.end.output.length);
        },
      ),
      { numRuns: 2_000 },
    );
  });
});
