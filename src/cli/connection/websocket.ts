/**
 * Opens a WebSocket to the API server: the TLS connection and the handshake (RFC 6455 §4.1). `lib/websocket` handles
 * the framing with backpressure, whereas Bun's own WebSocket buffers without limit.
 */
import { randomBytes } from "node:crypto";
import { connect as connectPlain, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { HttpsTransportOptions } from "#api/client/index.ts";
import { createByteReader } from "#lib/base/index.ts";
import { formatHead, sendUpgrade } from "#lib/http/http1/index.ts";
import { acceptKeyOf, createWebSocket } from "#lib/websocket/index.ts";
import type { WebSocketConnection } from "./connection.ts";

export interface WebSocketOptions {
  /** `https://host:port/path?query` */
  readonly url: string;
  readonly protocol: string;
  readonly credentials: HttpsTransportOptions;
  readonly signal: AbortSignal;
}

/** The server rejected the WebSocket upgrade. */
export class WebSocketUpgradeError extends Error {
  override readonly name = "WebSocketUpgradeError";
  readonly status: number;
  readonly body: string;
  constructor(status: number, body: string) {
    super(`the server rejected the stream request with HTTP status ${status}`);
    this.status = status;
    this.body = body;
  }
}

/** An error body is a Status or one line of text, so anything longer is truncated. */
const refusalBytesMax = 64 * 1024;

export async function openWebSocket(options: WebSocketOptions): Promise<WebSocketConnection> {
  const url = new URL(options.url);
  const socket = await connect(url, options);
  const end = () => socket.destroy();
  options.signal.addEventListener("abort", end, { once: true });
  socket.once("close", () => options.signal.removeEventListener("abort", end));
  const key = randomBytes(16).toString("base64");
  try {
    options.signal.throwIfAborted();
    const { response, stream } = await sendUpgrade(socket, requestHead(url, options, key));
    const { status, headers } = response;
    if (status !== 101) {
      const length = Math.min(Number(headers.get("content-length") ?? 0) || 0, refusalBytesMax);
      throw new WebSocketUpgradeError(
        status,
        new TextDecoder().decode(await createByteReader(stream.readable).read(length)),
      );
    }
    if (headers.get("sec-websocket-accept") !== (await acceptKeyOf(key))) throw new WebSocketUpgradeError(status, "");
    const connection = createWebSocket(stream, { type: "client", newMask: () => randomBytes(4) });
    return {
      messages: untilFailure(connection.messages(), socket, options.signal),
      // A write fails only if the connection has closed, which the reader of `messages` sees.
      send: (message) => connection.send(message).catch(() => undefined),
      close: end,
    };
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Rethrows socket errors, which the byte stream would otherwise report as a normal end. */
async function* untilFailure(
  messages: AsyncIterable<Uint8Array>,
  socket: Socket,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  yield* messages;
  if (socket.errored) throw socket.errored;
  signal.throwIfAborted();
}

function connect(url: URL, { credentials }: WebSocketOptions): Promise<Socket> {
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  const { ca, cert, insecureSkipTlsVerify, key, serverName } = credentials;
  const isAddress = /^[\d.]+$|:/.test(host);
  const { promise, reject, resolve } = Promise.withResolvers<Socket>();
  const socket: Socket =
    url.protocol === "https:"
      ? connectTls({
          host,
          port,
          ...(ca ? { ca } : {}),
          ...(cert ? { cert } : {}),
          ...(key ? { key } : {}),
          ...((serverName ?? !isAddress) ? { servername: serverName ?? host } : {}),
          rejectUnauthorized: !insecureSkipTlsVerify,
          ALPNProtocols: ["http/1.1"],
        })
      : connectPlain({ host, port });
  socket.once(url.protocol === "https:" ? "secureConnect" : "connect", () => resolve(socket));
  socket.on("error", reject); // later errors reach the reader of `messages`
  return promise;
}

function requestHead(url: URL, { credentials, protocol }: WebSocketOptions, key: string): string {
  const headers: [string, string][] = [
    ["Host", url.host],
    ["Connection", "Upgrade"],
    ["Upgrade", "websocket"],
    ["Sec-WebSocket-Version", "13"],
    ["Sec-WebSocket-Key", key],
    ["Sec-WebSocket-Protocol", protocol],
    ...Object.entries(credentials.impersonation ?? {}),
  ];
  if (credentials.token) headers.push(["Authorization", `Bearer ${credentials.token}`]);
  return formatHead(`GET ${url.pathname}${url.search} HTTP/1.1`, headers);
}
