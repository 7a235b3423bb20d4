import { afterAll, describe, expect, test } from "bun:test";
import { openWebSocket, WebSocketUpgradeError } from "./websocket.ts";

const server = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  fetch(request, self) {
    const { pathname } = new URL(request.url);
    if (pathname === "/no") return Response.json({ kind: "Status", message: "not you" }, { status: 403 });
    if (self.upgrade(request, { headers: { "Sec-WebSocket-Protocol": "echo" } })) return undefined;
    return new Response("no upgrade", { status: 400 });
  },
  websocket: {
    maxPayloadLength: 64 * 1024 * 1024,
    open: (socket) => void socket.ping(),
    message(socket, message) {
      if (message.length === 3 && message.toString() === "end") socket.close();
      else socket.send(message);
    },
  },
});
afterAll(() => server.stop(true));

const open = (path: string, signal: AbortSignal = new AbortController().signal) =>
  openWebSocket({ url: `http://127.0.0.1:${server.port}${path}`, protocol: "echo", credentials: {}, signal });

describe("a WebSocket", () => {
  test("receives messages with every payload length encoding, until a close frame", async () => {
    const connection = await open("/");
    const sizes = [0, 1, 125, 126, 65_535, 65_536, 3_000_000];
    for (const size of sizes) await connection.send(new Uint8Array(size).fill(size % 251));
    await connection.send(new TextEncoder().encode("end"));
    const got: { size: number; same: boolean }[] = [];
    for await (const message of connection.messages) {
      got.push({ size: message.length, same: message.every((byte) => byte === message.length % 251) });
    }
    expect(got).toEqual(sizes.map((size) => ({ size, same: true })));
  });

  test("a rejected upgrade's error includes the response body", async () => {
    const refused = await open("/no").catch((error: unknown) => error);
    if (!(refused instanceof WebSocketUpgradeError)) throw refused;
    expect({ status: refused.status, body: JSON.parse(refused.body) }).toEqual({
      status: 403,
      body: { kind: "Status", message: "not you" },
    });
  });

  test("a refused connection returns the system error", async () => {
    const closed = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: () => new Response() });
    const { port } = closed;
    await closed.stop(true);
    const error = await openWebSocket({
      url: `http://127.0.0.1:${port}/`,
      protocol: "echo",
      credentials: {},
      signal: new AbortController().signal,
    }).catch((each: unknown) => each);
    expect((error as NodeJS.ErrnoException).code).toBe("ECONNREFUSED");
  });

  test("an abort signal ends the message stream", async () => {
    const abort = new AbortController();
    const connection = await open("/", abort.signal);
    const ended = (async () => {
      for await (const _ of connection.messages) continue;
    })().catch(() => undefined);
    abort.abort();
    await ended;
    await connection.send(new Uint8Array(1)); // has no effect
  });
});
