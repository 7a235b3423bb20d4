/** Any split of any message gives the same result, even if the socket is not read while the connection is paused. */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { splitIntoChunks, arbitraryChunkSizes } from "#test/support/splits.ts";
import { readClientHello } from "./client-hello.ts";
import { Http1ClientConnection } from "./http1/client-connection.ts";
import { Http1ServerConnection } from "./http1/server-connection.ts";
import { readUpgradeResponse } from "./http1/upgrade.ts";
import { Http2ClientConnection } from "./http2/client-connection.ts";
import { Http2ServerConnection } from "./http2/server-connection.ts";
import type { BodyEvents, BodyWriter, HttpConnection, Header, OnRequest } from "./message.ts";
import { readProxyHeader } from "./proxy-protocol.ts";

const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");
const onChange = (): void => undefined;

interface Message {
  readonly chunks: readonly string[];
  readonly trailers: readonly Header[];
  readonly hasLength: boolean;
}

const chunk = fc.oneof(
  { weight: 5, arbitrary: fc.string({ unit: fc.constantFrom("\r", "\n", "0", "a", ";"), minLength: 1 }) },
  { weight: 1, arbitrary: fc.integer({ min: 1, max: 40_000 }).map((length) => "x".repeat(length)) },
);
const message: fc.Arbitrary<Message> = fc
  .record({ chunks: fc.array(chunk, { maxLength: 4 }), hasTrailer: fc.boolean(), hasLength: fc.boolean() })
  .map(({ chunks, hasTrailer, hasLength }) => ({
    chunks,
    hasLength,
    trailers: hasTrailer && !hasLength ? [["x-sum", "7"]] : [],
  }));

interface Received {
  body: string;
  trailers: readonly Header[];
}

const expected = ({ chunks, trailers }: Message): Received => ({ body: chunks.join(""), trailers });

/** A reader that consumes bytes and responds only when the connection has nothing else to do. */
class SlowReader {
  readonly received: Received[] = [];
  readonly #later: (() => void)[] = [];

  read(writer: () => BodyWriter, onEnd: () => void = onChange): BodyEvents {
    const seen: Received = { body: "", trailers: [] };
    this.received.push(seen);
    return {
      onData: (bytes) => {
        const { length } = bytes;
        seen.body += Buffer.from(bytes).toString("latin1");
        this.later(() => writer().consume(length));
      },
      onEnd: (trailers) => {
        seen.trailers = trailers;
        this.later(onEnd);
      },
      onDrained: onChange,
      onAborted: (reason) => {
        seen.body += ` (${reason.message})`;
      },
    };
  }

  later(work: () => void): void {
    this.#later.push(work);
  }

  /** Returns false if nothing was left to do. */
  catchUp(): boolean {
    const all = this.#later.splice(0);
    for (const work of all) work();
    return all.length > 0;
  }
}

/** Throws if the connection stays paused after its reader has consumed everything. */
function feed(connection: HttpConnection, bytes: Uint8Array, sizes: readonly number[], reader: SlowReader): void {
  for (const piece of splitIntoChunks(bytes, sizes)) {
    while (connection.isPaused) if (!reader.catchUp()) throw new Error("the connection is paused for ever");
    connection.receive(piece);
    // The bytes are valid during the call only.
    piece.fill(0);
  }
}

function takeOutput(connection: HttpConnection): Uint8Array {
  const bytes = new Uint8Array(connection.output);
  connection.sent(bytes.length);
  return bytes;
}

function http1Text(startLine: string, { chunks, trailers, hasLength }: Message): string {
  const whole = chunks.join("");
  if (hasLength) return `${startLine}\r\nhost: a\r\ncontent-length: ${whole.length}\r\n\r\n${whole}`;
  const body = chunks.map((each, index) => `${each.length.toString(16)}${index === 1 ? ";a=b" : ""}\r\n${each}\r\n`);
  const end = trailers.map(([name, value]) => `${name}: ${value}\r\n`);
  return `${startLine}\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n${body.join("")}0\r\n${end.join("")}\r\n`;
}

describe("HTTP/1.1", () => {
  test("a server reads pipelined requests", async () => {
    const requests = fc.array(fc.tuple(fc.constantFrom("", "\r\n"), message), { minLength: 1, maxLength: 3 });
    const property = fc.property(requests, arbitraryChunkSizes, (sent, sizes) => {
      const reader = new SlowReader();
      const onRequest: OnRequest = (head, stream) => {
        const answer = (): void => stream.respond({ status: 204, headers: [], hasBody: false });
        if (!head.hasBody) reader.later(answer);
        return reader.read(() => stream, answer);
      };
      const connection = new Http1ServerConnection({ onRequest, onChange });
      const text = sent.map(([before, each]) => before + http1Text("POST / HTTP/1.1", each)).join("");
      feed(connection, bytesOf(text), sizes, reader);
      while (reader.catchUp());
      expect(reader.received).toEqual(sent.map(([, each]) => expected(each)));
      expect([connection.isIdle, connection.isOver, connection.hasPartialHead]).toEqual([true, false, false]);
    });
    await fc.assert(property, { numRuns: 300 });
  });

  test("a client reads a response after interim responses", async () => {
    const property = fc.property(fc.nat(2), message, arbitraryChunkSizes, (interims, sent, sizes) => {
      const reader = new SlowReader();
      const connection = new Http1ClientConnection({ onChange });
      const statuses: number[] = [];
      const note = ({ status }: { readonly status: number }): void => void statuses.push(status);
      const head = { method: "GET", authority: "a", target: "/", headers: [], hasBody: false };
      const writer: BodyWriter = connection.request(head, {
        ...reader.read(() => writer),
        onInterim: note,
        onResponse: note,
      });
      takeOutput(connection);
      const text =
        "HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\n".repeat(interims) + http1Text("HTTP/1.1 200 OK", sent);
      feed(connection, bytesOf(text), sizes, reader);
      expect([statuses, reader.received]).toEqual([[...Array<number>(interims).fill(103), 200], [expected(sent)]]);
      expect(connection.canRequest).toBe(true);
    });
    await fc.assert(property, { numRuns: 300 });
  });

  test("a server rejects or parses a corrupted request in the same way for any chunking", async () => {
    const small = message.filter(({ chunks }) => chunks.join("").length < 100);
    const damage = fc.tuple(fc.nat(), fc.constantFrom("", "\r", "\n", " ", ":", "\0", "f"));
    const outcome = (bytes: Uint8Array, sizes: readonly number[]) => {
      const reader = new SlowReader();
      const connection = new Http1ServerConnection({ onRequest: (_, stream) => reader.read(() => stream), onChange });
      feed(connection, bytes, sizes, reader);
      return [reader.received.map(({ body }) => body), Buffer.from(connection.output).toString().slice(0, 12)];
    };
    const property = fc.property(small, damage, arbitraryChunkSizes, (sent, [position, replacement], sizes) => {
      const text = http1Text("POST / HTTP/1.1", sent);
      const at = position % text.length;
      const bytes = bytesOf(text.slice(0, at) + replacement + text.slice(at + 1));
      expect(outcome(bytes, sizes)).toEqual(outcome(bytes, [bytes.length]));
    });
    await fc.assert(property, { numRuns: 2_000 });
  });
});

test("the HTTP/2 client and server parse concurrent streams", async () => {
  const send = (writer: BodyWriter, { chunks, trailers }: Message): void => {
    for (const each of chunks) writer.write(bytesOf(each));
    writer.end(trailers);
  };
  const exchanges = fc.array(fc.tuple(message, message), { minLength: 1, maxLength: 3 });
  const property = fc.property(exchanges, arbitraryChunkSizes, (sent, sizes) => {
    const ofServer = new SlowReader();
    const ofClient = new SlowReader();
    const onRequest: OnRequest = ({ target }, stream) =>
      ofServer.read(
        () => stream,
        () => {
          stream.respond({ status: 200, headers: [], hasBody: true });
          send(stream, sent[Number(target.slice(1))]![1]);
        },
      );
    const server = new Http2ServerConnection({ onRequest, onChange });
    const client = new Http2ClientConnection({ scheme: "http", onChange });
    for (const [index, [request]] of sent.entries()) {
      const head = { method: "POST", authority: "a", target: `/${index}`, headers: [], hasBody: true };
      const writer: BodyWriter = client.request(head, { ...ofClient.read(() => writer), onResponse: onChange });
      send(writer, request);
    }
    while (client.output.length + server.output.length > 0 || ofServer.catchUp() || ofClient.catchUp()) {
      feed(server, takeOutput(client), sizes, ofServer);
      feed(client, takeOutput(server), sizes, ofClient);
    }
    expect(ofServer.received).toEqual(sent.map(([request]) => expected(request)));
    expect(ofClient.received).toEqual(sent.map(([, response]) => expected(response)));
  });
  await fc.assert(property);
});

describe("a connection preamble parser", () => {
  const vector = (lengthBytes: number, ...parts: readonly Uint8Array[]): Buffer => {
    const length = Buffer.alloc(lengthBytes);
    length.writeUIntBE(Buffer.concat(parts).length, 0, lengthBytes);
    return Buffer.concat([length, ...parts]);
  };
  const name = vector(2, vector(2, Buffer.of(0), vector(2, bytesOf("A.test"))));
  const protocols = vector(2, vector(2, vector(1, bytesOf("h2"))));
  const extensions = vector(2, Buffer.of(0, 0), name, Buffer.of(0, 16), protocols);
  const hello = Buffer.concat([
    Buffer.of(1),
    vector(3, Buffer.alloc(34), vector(1), vector(2, Buffer.of(0x13, 1)), vector(1, Buffer.of(0)), extensions),
  ]);
  const inRecords = (sizes: readonly number[]): Buffer =>
    Buffer.concat([...splitIntoChunks(hello, sizes)].flatMap((piece) => [Buffer.of(22, 3, 1), vector(2, piece)]));
  const binary = bytesOf("\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0f\xc0\0\x02\x07\x0a\0\0\x01\0\x01\0\x50\x04\0\0");

  const cases: readonly (readonly [string, (bytes: Uint8Array) => unknown, fc.Arbitrary<Buffer>, object])[] = [
    [
      "a ClientHello in any records",
      readClientHello,
      arbitraryChunkSizes.map(inRecords),
      { serverName: "a.test", protocols: ["h2"] },
    ],
    [
      "PROXY, version 1",
      readProxyHeader,
      fc.constant(bytesOf("PROXY TCP6 2001:DB8::7 ::1 1 80\r\n")),
      { source: "2001:db8::7" },
    ],
    ["PROXY, version 2", readProxyHeader, fc.constant(binary), { source: "192.0.2.7", length: binary.length }],
    [
      "the response to an upgrade",
      readUpgradeResponse,
      fc.constant(bytesOf("HTTP/1.1 101 Go\r\nupgrade: a\r\n\r\n")),
      { status: 101 },
    ],
  ];

  test.each([...cases])("waits for all of %s, and ignores what follows", async (_, read, messages, result) => {
    const property = fc.property(messages, fc.uint8Array(), (bytes, following) => {
      const early = new Set(Array.from(bytes.keys(), (length) => read(bytes.subarray(0, length))));
      expect([...early]).toEqual(["incomplete"]);
      expect(read(Buffer.concat([bytes, following]))).toMatchObject(result);
    });
    await fc.assert(property, { numRuns: 30 });
  });

  test.each([...cases])("does not throw for any corruption of %s", async (_, read, messages) => {
    const property = fc.property(messages, fc.nat(), fc.nat(255), (bytes, position, byte) => {
      expect(read(bytes.with(position % bytes.length, byte))).toBeDefined();
    });
    await fc.assert(property, { numRuns: 500 });
  });
});
