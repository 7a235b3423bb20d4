/**
 * Watches and followed logs over a WebSocket, as the fabric8 Java client requests them. Each event is one text message.
 * Logs are sent as binary messages, or in base64 with the `base64.binary.k8s.io` protocol.
 */
import { offeredProtocols } from "#api/index.ts";
import { concatBytes } from "#lib/base/index.ts";
import { acceptKeyOf, createWebSocket, type WebSocketConnection } from "#lib/websocket/index.ts";
import type { RequestContext } from "../../context.ts";
import type { Tunnel } from "../../types.ts";

/** Returns undefined if the response should be sent as plain HTTP. */
export async function streamOverWebSocket(
  { request, info }: RequestContext,
  response: Response,
): Promise<Tunnel | undefined> {
  const key = request.headers.get("sec-websocket-key");
  const isWatch = info.type === "resource" && info.verb === "watch" && hasJson(response);
  const isLog = info.type === "resource" && info.subresource === "log";
  if (!response.ok || !response.body || key === null || !(isWatch || isLog)) return undefined;
  const fromClient = new TransformStream<Uint8Array>();
  const toClient = new TransformStream<Uint8Array>();
  const socket = createWebSocket(
    { readable: fromClient.readable, writable: toClient.writable },
    { type: "server", messageBytesMax: 4096 },
  );
  const offered = offeredProtocols(request.headers.get("sec-websocket-protocol")).protocols;
  // A browser that offered protocols closes the socket unless one is chosen.
  const protocol = isLog ? offered.find((name) => logProtocols.includes(name)) : offered[0];
  // A client disconnect ends the response, which settles this promise.
  void send(socket, response.body, isWatch ? eventWriter(socket) : logWriter(socket, protocol)).catch(() =>
    socket.close(1011),
  );
  return {
    headers: new Headers({
      Upgrade: "websocket",
      Connection: "Upgrade",
      "Sec-WebSocket-Accept": await acceptKeyOf(key),
      ...(protocol === undefined ? {} : { "Sec-WebSocket-Protocol": protocol }),
    }),
    stream: { readable: toClient.readable, writable: fromClient.writable },
  };
}

const base64Protocol = "base64.binary.k8s.io";
const logProtocols = ["binary.k8s.io", base64Protocol];

const hasJson = ({ headers }: Response): boolean =>
  headers.get("content-type")?.startsWith("application/json") ?? false;

/** Sends the next bytes of a response. */
type Writer = (bytes: Uint8Array) => Promise<void>;

async function send(socket: WebSocketConnection, body: ReadableStream<Uint8Array>, write: Writer): Promise<void> {
  const reader = body.getReader();
  const receiving = receive(socket).finally(() => reader.cancel());
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) break;
      await write(value);
    }
    await socket.close();
  } finally {
    await reader.cancel();
    await receiving;
  }
}

function logWriter(socket: WebSocketConnection, protocol: string | undefined): Writer {
  if (protocol !== base64Protocol) return (bytes) => socket.send(bytes);
  return (bytes) => socket.sendText(new TextEncoder().encode(bytes.toBase64()));
}

const newline = 0x0a;

function eventWriter(socket: WebSocketConnection): Writer {
  let rest: readonly Uint8Array[] = [];
  return async (bytes) => {
    let start = 0;
    for (let end = bytes.indexOf(newline); end >= 0; end = bytes.indexOf(newline, start)) {
      await socket.sendText(concatBytes([...rest, bytes.subarray(start, end)]));
      rest = [];
      start = end + 1;
    }
    if (start < bytes.length) rest = [...rest, bytes.subarray(start)];
  };
}

/** Responds to pings, the only thing clients send. Resolves when the client closes the socket. */
async function receive(socket: WebSocketConnection): Promise<void> {
  for await (const _ of socket.messages()) continue;
}
