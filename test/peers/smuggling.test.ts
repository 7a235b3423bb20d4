/** Sends malformed and delayed requests through the Ingress to real servers, whose connections it shares. */
import { describe, expect, test } from "bun:test";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import * as fc from "fast-check";
import { findGo } from "#scripts/go-binaries.ts";
import { installedPythonPackages } from "#scripts/python-packages.ts";
import { mustRun } from "#scripts/run.ts";
import { sendRawRequest } from "../integration/ingress/raw-http.ts";
import { address, startTestProxy } from "../integration/ingress/test-proxy.ts";
import { freePort } from "../support/free-ports.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { serve } from "./nginx.ts";

const sources = join(import.meta.dir, "backends");
const packages = installedPythonPackages("servers");
const python = (words: string) => [
  `PYTHONPATH=${packages}:${sources}`,
  ...`python3 -B -m ${words} --log-level critical`.split(" "),
];
const uvicorn = (parser: string, port: number) =>
  python(`uvicorn echo:asgi --lifespan off --timeout-keep-alive 600 --http ${parser} --port ${port}`);

const commands: Readonly<Record<string, (port: number) => readonly string[] | Promise<readonly string[]>>> = {
  "uvicorn with httptools": (port) => uvicorn("httptools", port),
  "uvicorn with h11": (port) => uvicorn("h11", port),
  gunicorn: (port) =>
    python(`gunicorn echo:wsgi --threads 32 --keep-alive 600 --no-control-socket --bind ${address}:${port}`),
  "Node.js": (port) => ["node", join(sources, "echo.mjs"), String(port)],
  async Go(port) {
    const binary = join(testDirectory(), "echo");
    await mustRun([await findGo(), "build", "-o", binary, join(sources, "echo.go")]);
    return [binary, String(port)];
  },
};

const hidden = "GET /admin/marker HTTP/1.1\r\nHost: a.test\r\n\r\n";
const length = `Content-Length: ${hidden.length}`;
const chunked = "Transfer-Encoding: chunked";
const size = hidden.length.toString(16);
const upgrade = (protocol: string) => `Connection: upgrade\r\nUpgrade: ${protocol}`;

/** Header lines, and the bytes that follow the head. */
const wellFramed = fc.constantFrom([length, hidden], [chunked, `${size}\r\n${hidden}\r\n0\r\n\r\n`], ["A: b", hidden]);
const misframed = fc.tuple(
  fc.constantFrom(
    length,
    chunked,
    `${length}\r\n${chunked}`,
    `${length}\r\nContent-Length: 0`,
    `Content-Length: 0${hidden.length}`,
    `Content-Length: +${hidden.length}`,
    "Content-Length: 00",
    "Content-Length: 999",
    `Content_Length: 9`,
    `${length}\r\nTransfer_Encoding: chunked`,
    `${length}\r\n ${chunked}`,
    `A: b\n${chunked}`,
    `A: b\r${length}`,
    "Transfer-Encoding : chunked",
    `${chunked}, identity`,
  ),
  fc.constantFrom(
    hidden,
    `0\r\n\r\n${hidden}`,
    `0\r\n${hidden}`,
    `${size};a\n${hidden}\r\n0\r\n\r\n`,
    `0x${size}\r\n${hidden}\r\n0\r\n\r\n`,
    `1\r\na${hidden}`,
  ),
);
const attacks = fc.record({
  method: fc.constantFrom("GET", "POST", "HEAD", "OPTIONS", "DELETE", "PUT", "TRACE", "head"),
  path: fc.constantFrom("/slow", "/fast"),
  version: fc.constantFrom("1.1", "1.1", "1.1", "1.0", "2"),
  extras: fc.subarray(
    [
      upgrade("x"),
      upgrade("websocket"),
      upgrade("h2c"),
      "Upgrade: x",
      "Connection: keep-alive, content-length, transfer-encoding",
      "Proxy-Connection: upgrade",
      "Expect: 100-continue",
      "Expect: y 100-continue",
      "Sec-WebSocket-Key1: x",
    ],
    { maxLength: 2 },
  ),
  framing: fc.oneof(wellFramed, misframed),
  /** The client pauses after this many bytes of the body. */
  pauseAt: fc.constantFrom(0, 0, 4, Infinity),
});
type Attack = typeof attacks extends fc.Arbitrary<infer Value> ? Value : never;

/** httptools skips this body, and reads it as a request if it arrives late. */
const upgradeWithBody: Attack = {
  method: "POST",
  path: "/slow",
  version: "1.1",
  extras: [upgrade("x")],
  framing: [length, hidden],
  pauseAt: 0,
};

async function sendAttack(port: number, { method, path, version, extras, framing, pauseAt }: Attack): Promise<void> {
  const [lines, body] = framing;
  const session = version === "2" ? connectHttp2(`http://${address}:${port}`).on("error", () => undefined) : undefined;
  const headers = {
    ":method": method,
    ":path": path,
    ":authority": "a.test",
    "content-length": /Length: (\d+)/.exec(lines)?.[1],
  };
  const stream: Duplex = session?.request(headers, { endStream: false }) ?? connect(port, address).setNoDelay();
  stream.on("error", () => undefined).resume();
  const head = [`${method} ${path} HTTP/${version}`, "Host: a.test", ...extras, lines, "\r\n"].join("\r\n");
  stream.write((session ? "" : head) + body.slice(0, pauseAt));
  // The pauses are part of the attack. Some attacks get no response, so the client then disconnects regardless.
  await Bun.sleep(30);
  stream.write(body.slice(pauseAt));
  if (session) stream.end();
  await Bun.sleep(100);
  (session ?? stream).destroy();
}

describe.skipIf(cannotRun(!packages && "uvicorn and gunicorn are not installed"))("request smuggling", () => {
  test.each(Object.entries(commands))(
    "reaches no protected path and swaps no response, with %s",
    async (_, commandFor) => {
      const port = freePort();
      const log = join(testDirectory(), "requests");
      await using _backend = await serve(["env", `REQUEST_LOG=${log}`, ...(await commandFor(port))], port);
      await using front = await startTestProxy();
      front.service("app", [port]);
      front.route("open", { host: "a.test", service: "app" });
      const annotations = { "allowlist-source-range": "127.0.0.2" };
      front.route("admin", { host: "a.test", path: "/admin", service: "app", annotations });
      let victims = 0;
      const property = fc.property(fc.array(attacks, { minLength: 20, maxLength: 20 }), async (batch) => {
        await Promise.all(batch.map((attack) => sendAttack(front.port, attack)));
        const targets = batch.map(() => `/slow/victim-${victims++}`);
        const responses = await Promise.all(targets.map((target) => sendRawRequest(front.port, { target })));
        expect(responses.map(({ text }) => text)).toEqual(targets);
        expect(await Bun.file(log).text()).not.toContain("/admin");
      });
      await fc.assert(property, { numRuns: 25, endOnFailure: true, examples: [[[upgradeWithBody]]] });
      await sendRawRequest(front.port, { target: "/admin/control", from: "127.0.0.2" });
      expect((await Bun.file(log).text()).split("\n")).toContainValues(["/admin/control", "/slow", "/fast"]);
    },
  );
});
