/** Messages that HTTP/2 can carry but that HTTP/1.1 would interpret differently. */
import { expect, test } from "bun:test";
import type { Header, OnRequest } from "../message.ts";
import { Http2ClientConnection } from "./client-connection.ts";
import { Http2Connection, type Http2Events } from "./connection.ts";
import { errorCodes } from "./http2-error.ts";
import { Http2ServerConnection } from "./server-connection.ts";

const nothing = (): void => undefined;
const ignored: Http2Events = {
  onHeaders: nothing,
  onData: nothing,
  onReset: nothing,
  onDrained: nothing,
  onGoAway: nothing,
  onPong: nothing,
  onError: nothing,
};
const pseudo: readonly Header[] = [
  [":method", "POST"],
  [":scheme", "http"],
  [":authority", "a.test"],
  [":path", "/"],
];
const smuggled = "x\r\n\r\nGET /admin HTTP/1.1\r\nhost: a.test";

/** Returns the events that the server's handler receives. */
function send(headers: readonly Header[], body: string, trailers: readonly Header[] = []): readonly string[] {
  const seen: string[] = [];
  const server = new Http2ServerConnection({
    onChange: nothing,
    onRequest() {
      seen.push("request");
      const note = (name: string) => () => void seen.push(name);
      return { onData: note("data"), onEnd: note("end"), onAborted: note("aborted"), onDrained: nothing };
    },
  });
  const client = new Http2Connection("client", ignored);
  const headersAt = client.output.length;
  const stream = client.open([...pseudo, ...headers]);
  // The client has no method that ends a stream with its first frame. The flags are the fifth byte.
  if (body === "") client.output[headersAt + 4]! |= 1;
  else client.data(stream, Buffer.from(body), trailers.length === 0);
  if (trailers.length > 0) client.trailers(stream, trailers);
  server.receive(client.output);
  return seen;
}

const length = (value: number): readonly Header[] => [["content-length", String(value)]];

test("a body must match its Content-Length", () => {
  expect(send(length(3), "abc")).toEqual(["request", "data", "end"]);
  expect(send(length(0), "")).toEqual(["request"]);
  expect(send(length(3), "")).toEqual([]);
  expect(send(length(4), "abc")).toEqual(["request", "aborted"]);
  expect(send(length(2), "abc")).toEqual(["request", "aborted"]);
  expect(send(length(4), "abc", [["sum", "1"]])).toEqual(["request", "data", "aborted"]);
});

test("a rejected upload does not hang on an exhausted flow-control window", () => {
  let response: Parameters<OnRequest>[1] | undefined;
  const server = new Http2ServerConnection({
    onChange: nothing,
    onRequest(_, stream) {
      response = stream;
      return { onData: nothing, onEnd: nothing, onAborted: nothing, onDrained: nothing };
    },
  });
  const resets: number[] = [];
  const client = new Http2Connection("client", { ...ignored, onReset: (_, code) => void resets.push(code) });
  const exchangeFrames = (): void => {
    while (client.output.length + server.output.length > 0) {
      for (const [from, to] of [
        [client, server],
        [server, client],
      ] as const) {
        const bytes = new Uint8Array(from.output);
        from.sent(bytes.length);
        to.receive(bytes);
      }
    }
  };
  const stream = client.open(pseudo);
  client.data(stream, new Uint8Array(1_000_000), true);
  exchangeFrames();
  expect(client.queuedBytes(stream)).toBeGreaterThan(0);

  response!.respond({ status: 403, headers: [], hasBody: false });
  exchangeFrames();
  expect(resets).toEqual([errorCodes.noError]);
});

test("line breaks in request headers and trailers are rejected", () => {
  expect(send([], "abc", [["sum", "1"]])).toEqual(["request", "data", "end"]);
  for (const field of [
    ["sum", smuggled],
    [smuggled, "1"],
    ["transfer-encoding", "chunked"],
  ] as const) {
    expect(send([field], "abc")).toEqual([]);
    expect(send([], "abc", [field])).toEqual(["request", "data", "aborted"]);
  }
});

test("line breaks in response headers and trailers are rejected", () => {
  const receive = (headers: readonly Header[], trailers: readonly Header[]): readonly string[] => {
    const seen: string[] = [];
    const note = (name: string) => () => void seen.push(name);
    const client = new Http2ClientConnection({ onChange: nothing, scheme: "http" });
    client.request(
      { method: "GET", authority: "a.test", target: "/", headers: [], hasBody: false },
      {
        onResponse: note("response"),
        onEnd: note("end"),
        onAborted: note("aborted"),
        onData: nothing,
        onDrained: nothing,
      },
    );
    const server = new Http2Connection("server", ignored);
    server.receive(client.output);
    server.headers(1, [[":status", "200"], ...headers]);
    server.trailers(1, trailers);
    client.receive(server.output);
    return seen;
  };
  expect(receive([["a", "1"]], [["b", "2"]])).toEqual(["response", "end"]);
  expect(receive([[smuggled, "1"]], [["b", "2"]])).toEqual(["aborted"]);
  expect(receive([], [["b", smuggled]])).toEqual(["response", "aborted"]);
});

test("a ping flood closes the connection, but many pings over time do not", () => {
  const server = new Http2ServerConnection({ onChange: nothing, onRequest: () => expect.unreachable() });
  const client = new Http2Connection("client", ignored);
  const ping = (times: number): boolean => {
    for (let count = 0; count < times; count++) client.ping();
    server.receive(client.output);
    client.sent(client.output.length);
    return server.isOver;
  };
  expect([ping(90), ping(90), ping(101)]).toEqual([false, false, true]);
});
