/** A backend connection is reused only if both ends must agree on where the last exchange ended. */
import { expect, test } from "bun:test";
import { Http1ClientConnection } from "./client-connection.ts";
import { parseRequest } from "./head.ts";
import { headLimitsDefault } from "./limits.ts";

const ok = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
const upgrade = "Connection: upgrade\r\nUpgrade: x\r\n";
const oneByte = "Content-Length: 1\r\n";

function start() {
  const connection = new Http1ClientConnection({ onChange() {} });
  const outcomes: (number | string)[] = [];
  /** Forwards a client's request, and returns what the backend receives. */
  const forward = (method: string, lines = "", onResponse = () => {}): string => {
    const bytes = Buffer.from(`${method} / HTTP/1.1\r\nHost: a\r\n${lines}\r\n`);
    const writer = connection.request(parseRequest(bytes, bytes.length, headLimitsDefault).head, {
      onResponse({ status }) {
        outcomes.push(status);
        onResponse();
      },
      onAborted: ({ message }) => void outcomes.push(message),
      onData() {},
      onEnd() {},
      onDrained() {},
    });
    writer.write(Buffer.from("x"));
    writer.end();
    return Buffer.from(connection.output).toString();
  };
  return { connection, outcomes, forward, respond: (text: string) => connection.receive(Buffer.from(text)) };
}

test("a request body cannot smuggle a second request", () => {
  expect(start().forward("GET", upgrade)).toContain("upgrade: x");
  expect(start().forward("POST", upgrade + oneByte)).not.toContain("upgrade");
  expect(start().forward("POST", `${upgrade}Transfer-Encoding: chunked\r\n`)).not.toContain("upgrade");
  expect(start().forward("GET", oneByte)).toContain("connection: close");
  expect(start().forward("POST", "Content-Length: 010\r\n")).toContain("content-length: 10\r\n");
});

test.each(["h2c", "h2c-14", "HTTP/2.0", "TLS/1.2"])(
  "an upgrade to %s, which carries further requests, is ignored",
  (name) => {
    expect(start().forward("GET", upgrade.replace("x", name))).not.toContain("upgrade");
  },
);

test.each([
  ["GET", "", ok, true],
  ["POST", oneByte, ok, true],
  ["GET", "", ok.replace("200", "204"), true],
  ["GET", upgrade, ok, false],
  ["GET", oneByte, ok, false],
  ["HEAD", "", ok, false],
  ["GET", "", `HTTP/1.1 204 OK\r\n${oneByte}\r\n`, false],
])("after %s with %j and the response %j, connection reuse is %p", (method, lines, response, isReused) => {
  const { connection, forward, respond } = start();
  forward(method, lines);
  respond(response);
  expect(connection.canRequest).toBe(isReused);
});

test("trailing bytes after a response are not treated as the next response", () => {
  const { outcomes, forward, respond } = start();
  forward("GET", "", () => void forward("GET"));
  respond(ok + ok);
  expect(outcomes).toEqual([200, "the server sent data without a request"]);
});

test("status 101 alone does not upgrade the connection", () => {
  const { outcomes, forward, respond } = start();
  forward("GET", upgrade);
  respond("HTTP/1.1 101 OK\r\n\r\n");
  expect(outcomes).toEqual(["the server switched protocols without an Upgrade header"]);
});

test.each(["HTTP/1.1 200 OK\r\nContent-Length: 0\n\n", "HTTP/1.1 200 OK\nContent-Length: 0\n\r\n"])(
  "the response %j is delivered, and closes the connection",
  (response) => {
    const { connection, outcomes, forward, respond } = start();
    forward("GET");
    respond(response);
    expect([outcomes, connection.canRequest]).toEqual([[200], false]);
  },
);
