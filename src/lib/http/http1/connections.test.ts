import { describe, expect, test } from "bun:test";
import type { BodyEvents, Header, RequestHead, ResponseHead, ServerStream } from "../message.ts";
import { Http1ClientConnection } from "./client-connection.ts";
import { Http1ServerConnection } from "./server-connection.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");

interface Seen {
  readonly head: RequestHead;
  readonly stream: ServerStream;
  body: string;
  trailers: readonly Header[] | undefined;
  aborted: string | undefined;
}

/** A server that records requests. `answer` runs when the head of a request has arrived. */
function server(answer: (seen: Seen) => void = () => undefined) {
  const seen: Seen[] = [];
  const connection = new Http1ServerConnection({
    onChange: () => undefined,
    onRequest(head, stream): BodyEvents {
      const each: Seen = { head, stream, body: "", trailers: undefined, aborted: undefined };
      seen.push(each);
      answer(each);
      return {
        onData(data) {
          each.body += Buffer.from(data).toString("latin1");
          stream.consume(data.length);
        },
        onEnd: (trailers) => {
          each.trailers = trailers;
        },
        onDrained: () => undefined,
        onAborted: (reason) => {
          each.aborted = reason.message;
        },
      };
    },
  });
  const output = (): string => {
    const text = Buffer.from(connection.output).toString("latin1");
    connection.sent(connection.output.length);
    return text;
  };
  return { connection, seen, output };
}

const ok: ResponseHead = { status: 200, headers: [["content-length", "2"]], hasBody: true };

describe("requests", () => {
  test("a request parses the same byte by byte as in one chunk", () => {
    const text =
      "POST /a?b=c HTTP/1.1\r\nHost: X.test\r\nTransfer-Encoding: chunked\r\nX-A:  1 \r\n\r\n3\r\nabc\r\n10;x=y\r\n0123456789abcdef\r\n0\r\nsum: 7\r\n\r\n";
    const whole = server();
    const pieces = server();
    whole.connection.receive(bytes(text));
    for (const byte of bytes(text)) pieces.connection.receive(Uint8Array.of(byte));
    for (const { seen } of [whole, pieces]) {
      expect(seen).toHaveLength(1);
      const [{ head, body, trailers }] = seen as [Seen];
      expect(head).toEqual({
        method: "POST",
        authority: "x.test",
        target: "/a?b=c",
        headers: [["x-a", "1"]],
        hasBody: true,
        upgrade: undefined,
      });
      expect([body, trailers]).toEqual(["abc0123456789abcdef", [["sum", "7"]]]);
    }
  });

  test("requests on one connection are served in order", () => {
    const { connection, seen, output } = server();
    const get = (path: string) => `GET ${path} HTTP/1.1\r\nhost: a\r\n\r\n`;
    connection.receive(bytes(get("/1") + get("/2")));
    expect(seen.map(({ head }) => head.target)).toEqual(["/1"]);
    for (const index of [0, 1]) {
      seen[index]!.stream.respond(ok);
      seen[index]!.stream.write(bytes("ok"));
      seen[index]!.stream.end();
    }
    expect(seen.map(({ head }) => head.target)).toEqual(["/1", "/2"]);
    expect(output()).toBe("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok".repeat(2));
    expect([connection.isIdle, connection.isOver]).toEqual([true, false]);
  });

  test("the socket is paused while too many pipelined bytes are buffered", () => {
    const { connection, seen } = server();
    connection.receive(bytes("GET / HTTP/1.1\r\nhost: a\r\n\r\n".repeat(1_000)));
    expect([seen.length, connection.isPaused]).toEqual([1, true]);
  });

  // Each is ambiguous or meaningless.
  const refused: readonly (readonly [string, number, string])[] = [
    ["two lengths", 400, "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\ncontent-length: 1\r\n\r\nx"],
    ["a list of lengths", 400, "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 1, 1\r\n\r\nx"],
    ["a negative length", 400, "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: -1\r\n\r\nx"],
    ["a length with a sign", 400, "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: +1\r\n\r\nx"],
    [
      "a length and chunks",
      400,
      "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n",
    ],
    ["another transfer encoding", 501, "POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: gzip, chunked\r\n\r\n"],
    [
      "a repeated transfer encoding",
      501,
      "POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\ntransfer-encoding: x\r\n\r\n",
    ],
    ["chunks in HTTP/1.0", 400, "POST / HTTP/1.0\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n"],
    ["a space before the colon", 400, "GET / HTTP/1.1\r\nhost : a\r\n\r\n"],
    ["a folded line", 400, "GET / HTTP/1.1\r\nhost: a\r\nx: 1\r\n 2\r\n\r\n"],
    ["a line feed alone", 400, "GET / HTTP/1.1\r\nhost: a\nx: 1\r\n\r\n"],
    ["a carriage return alone", 400, "GET / HTTP/1.1\r\nhost: a\rx: 1\r\n\r\n"],
    ["a zero byte", 400, "GET / HTTP/1.1\r\nhost: a\r\nx: \0\r\n\r\n"],
    ["no host", 400, "GET / HTTP/1.1\r\n\r\n"],
    ["two hosts", 400, "GET / HTTP/1.1\r\nhost: a\r\nhost: b\r\n\r\n"],
    ["a host with a path", 400, "GET / HTTP/1.1\r\nhost: a/b\r\n\r\n"],
    ["a space in the path", 400, "GET /a b HTTP/1.1\r\nhost: a\r\n\r\n"],
    ["another version", 400, "GET / HTTP/2.0\r\nhost: a\r\n\r\n"],
    ["a path without a slash", 400, "GET a HTTP/1.1\r\nhost: a\r\n\r\n"],
    ["a long head", 431, `GET / HTTP/1.1\r\nhost: a\r\nx: ${"x".repeat(40_000)}`],
    ["many headers", 431, `GET / HTTP/1.1\r\nhost: a\r\n${"x: 1\r\n".repeat(200)}\r\n`],
  ];
  for (const [what, status, text] of refused)
    test(`rejects ${what}`, () => {
      const { connection, seen, output } = server();
      connection.receive(bytes(text));
      expect(seen).toEqual([]);
      expect(output()).toStartWith(`HTTP/1.1 ${status} `);
      expect(connection.isOver).toBe(true);
    });

  const badChunks = [
    "x\r\n",
    "-1\r\n",
    "0x1\r\na\r\n",
    "1\r\nab\r\n",
    "1\nab\r\n",
    "ffffffffffffffff\r\n",
    "1 1\r\na\r\n",
  ];
  for (const chunk of badChunks)
    test(`rejects the chunk ${JSON.stringify(chunk)}`, () => {
      const { connection, seen } = server();
      connection.receive(bytes(`POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n${chunk}`));
      expect(seen[0]!.aborted).toBeString();
      expect(connection.isOver).toBe(true);
    });

  test("a client can upgrade to any protocol except HTTP/2, which would bypass inspection", () => {
    const upgrades = ["websocket", "SPDY/3.1", "h2c", "H2C", "h2c, websocket"].map((upgrade) => {
      const { connection, seen } = server();
      connection.receive(bytes(`GET / HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: ${upgrade}\r\n\r\n`));
      return seen[0]!.head.upgrade;
    });
    expect(upgrades).toEqual(["websocket", "SPDY/3.1", undefined, undefined, undefined]);
  });

  test("hop-by-hop headers are not forwarded", () => {
    const { connection, seen } = server();
    const headers = ["connection: x-secret, keep-alive", "keep-alive: 5", "x-secret: 1", "te: trailers", "x: 1"];
    connection.receive(bytes(`GET / HTTP/1.1\r\nhost: a\r\n${headers.join("\r\n")}\r\n\r\n`));
    expect(seen[0]!.head.headers).toEqual([["x", "1"]]);
  });
});

describe("responses", () => {
  const answered = (request: string, head: ResponseHead, body = "", minor = 1) => {
    const { connection, output } = server(({ stream }) => {
      stream.respond(head);
      if (body !== "") stream.write(bytes(body));
      if (head.hasBody) stream.end([["sum", "1"]]);
    });
    connection.receive(bytes(`${request} HTTP/1.${minor}\r\nhost: a\r\n\r\n`));
    return { text: output(), isOver: connection.isOver };
  };
  const unknown: ResponseHead = { status: 200, headers: [], hasBody: true };

  test("use chunked encoding if the length is unknown", () => {
    const { text, isOver } = answered("GET /", unknown, "hello");
    expect(text).toBe("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\nsum: 1\r\n\r\n");
    expect(isOver).toBe(false);
  });

  test("an HTTP/1.0 client gets a close-delimited body instead", () => {
    const { text, isOver } = answered("GET /", unknown, "hello", 0);
    expect(text).toBe("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\nhello");
    expect(isOver).toBe(true);
  });

  test("a HEAD response has Content-Length but no body", () => {
    expect(answered("HEAD /", { ...ok, hasBody: false }).text).toBe("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n");
  });

  test("a body shorter than its Content-Length closes the connection", () => {
    expect(answered("GET /", ok, "o").isOver).toBe(true);
  });

  test("a client that does not read applies backpressure to the writer", () => {
    const { connection, seen } = server();
    connection.receive(bytes("GET / HTTP/1.1\r\nhost: a\r\n\r\n"));
    const { stream } = seen[0]!;
    stream.respond(unknown);
    let written = 0;
    while (!stream.isFull) {
      stream.write(new Uint8Array(10_000));
      written += 10_000;
    }
    expect(written).toBeLessThan(400_000);
    connection.sent(connection.output.length);
    expect<boolean>(stream.isFull).toBe(false);
  });
});

describe("client and server", () => {
  /** Transfers bytes until neither side has output. */
  function pair(answer: (seen: Seen) => void) {
    const { connection: far, seen } = server(answer);
    const near = new Http1ClientConnection({ onChange: () => undefined });
    const move = (): void => {
      while (near.output.length > 0 || far.output.length > 0) {
        const out = near.output.slice();
        const back = far.output.slice();
        near.sent(out.length);
        far.sent(back.length);
        far.receive(out);
        near.receive(back);
      }
    };
    return { near, far, seen, move };
  }
  const get: RequestHead = { method: "GET", authority: "a", target: "/", headers: [], hasBody: false };

  test("a keep-alive connection is reused for sequential requests", () => {
    const { near, move } = pair(({ stream, head }) => {
      stream.respond({ status: 200, headers: [], hasBody: true });
      stream.write(bytes(head.target));
      stream.end();
    });
    const bodies: string[] = [];
    for (const target of ["/1", "/2", "/3"]) {
      expect(near.canRequest).toBe(true);
      near.request(
        { ...get, target },
        {
          onResponse: ({ status }) => bodies.push(String(status)),
          onData: (data) => bodies.push(Buffer.from(data).toString()),
          onEnd: () => bodies.push("end"),
          onDrained: () => undefined,
          onAborted: (reason) => bodies.push(reason.message),
        },
      );
      move();
    }
    expect(bodies).toEqual(["200", "/1", "end", "200", "/2", "end", "200", "/3", "end"]);
  });

  test("after status 101, both directions carry raw bytes", () => {
    const { near, far, seen, move } = pair(({ stream }) => {
      stream.respond({ status: 101, headers: [], hasBody: false, upgrade: "echo" });
    });
    let received = "";
    const writer = near.request(
      { ...get, upgrade: "echo" },
      {
        onResponse: ({ status, upgrade }) => {
          received += `${status} ${upgrade} `;
        },
        onData: (data) => {
          received += Buffer.from(data).toString();
        },
        onEnd: () => {
          received += " end";
        },
        onDrained: () => undefined,
        onAborted: () => undefined,
      },
    );
    move();
    writer.write(bytes("GET / not HTTP\r\n\r\n"));
    move();
    expect(seen[0]!.body).toBe("GET / not HTTP\r\n\r\n");
    seen[0]!.stream.write(bytes("answer"));
    move();
    seen[0]!.stream.end();
    expect(far.isOver).toBe(true);
    near.ended();
    expect(received).toBe("101 echo answer end");
  });
});
