/**
 * A WebSocket client (RFC 6455) with backpressure: it reads only as fast as the caller takes messages, and sends only
 * as fast as the network accepts them. Bun's own WebSocket buffers without limit.
 */
import { createHash, randomBytes } from "node:crypto";
import { connect as connectPlain, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { HttpsTransportOptions } from "#api/client/index.ts";

export interface WebSocketOptions {
  /** `https://host:port/path?query` */
  readonly url: string;
  readonly protocol: string;
  readonly credentials: HttpsTransportOptions;
  readonly signal: AbortSignal;
}

/** The server refused to open a WebSocket. */
export class UpgradeRefused extends Error {
  override readonly name = "UpgradeRefused";
  readonly status: number;
  readonly body: string;
  constructor(status: number, body: string) {
    super(`the server answered the request for a stream with HTTP status ${status}`);
    this.status = status;
    this.body = body;
  }
}

export interface WebSocketConnection {
  /**
   * Messages in order, until the server closes the connection. While the caller takes none, the server cannot send
   * more.
   */
  readonly messages: AsyncIterable<Uint8Array>;
  /** Resolves when the socket accepts more data. Does nothing after the connection has ended. */
  send(message: Uint8Array): Promise<void>;
  close(): void;
}

const headBytesMax = 64 * 1024;
const messageBytesMax = 16 * 1024 * 1024;
const handshakeGuid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const opcode = { continuation: 0, text: 1, binary: 2, close: 8, ping: 9, pong: 10 } as const;

export async function openWebSocket(options: WebSocketOptions): Promise<WebSocketConnection> {
  const url = new URL(options.url);
  const socket = await connect(url, options);
  const end = () => socket.destroy();
  options.signal.addEventListener("abort", end, { once: true });
  socket.once("close", () => options.signal.removeEventListener("abort", end));
  const key = randomBytes(16).toString("base64");
  socket.write(requestHead(url, options, key));
  const reader = new ByteReader(socket);
  try {
    const { headers, status } = parseHead(await reader.readUntil("\r\n\r\n", headBytesMax));
    if (status !== 101) {
      const length = Math.min(Number(headers.get("content-length") ?? 0), headBytesMax);
      throw new UpgradeRefused(status, new TextDecoder().decode(await reader.read(length)));
    }
    const accept = createHash("sha1")
      .update(key + handshakeGuid)
      .digest("base64");
    if (headers.get("sec-websocket-accept") !== accept) throw new UpgradeRefused(status, "");
  } catch (error) {
    socket.destroy();
    throw error;
  }
  const send = (code: number, payload: Uint8Array) => writeFrame(socket, code, payload);
  return {
    messages: readMessages(reader, send),
    send: (message) => send(opcode.binary, message),
    close: end,
  };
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
  return [
    `GET ${url.pathname}${url.search} HTTP/1.1`,
    `Host: ${url.host}`,
    "Connection: Upgrade",
    "Upgrade: websocket",
    "Sec-WebSocket-Version: 13",
    `Sec-WebSocket-Key: ${key}`,
    `Sec-WebSocket-Protocol: ${protocol}`,
    ...(credentials.token ? [`Authorization: Bearer ${credentials.token}`] : []),
    "\r\n",
  ].join("\r\n");
}

function parseHead(head: string): { readonly status: number; readonly headers: ReadonlyMap<string, string> } {
  const [first = "", ...lines] = head.split("\r\n");
  const headers = lines.flatMap((line): [string, string][] => {
    const [, name, value] = /^([^:]+):\s*(.*)$/.exec(line) ?? [];
    return name === undefined ? [] : [[name.toLowerCase(), value ?? ""]];
  });
  return { status: Number(first.split(" ")[1]), headers: new Map(headers) };
}

async function* readMessages(
  reader: ByteReader,
  send: (code: number, payload: Uint8Array) => Promise<void>,
): AsyncGenerator<Uint8Array> {
  let parts: Uint8Array[] = [];
  for (;;) {
    const head = await reader.read(2);
    const [first = 0, second = 0] = head;
    if (head.length < 2) return; // the connection ended without a close frame
    let length = second & 0x7f;
    if (length === 126) length = new DataView((await reader.read(2)).buffer).getUint16(0);
    else if (length === 127) length = Number(new DataView((await reader.read(8)).buffer).getBigUint64(0));
    if (length > messageBytesMax) {
      throw new Error(`the server sent a message of ${length} bytes; the limit is ${messageBytesMax}`);
    }
    const payload = await reader.read(length);
    const code = first & 0x0f;
    if (code === opcode.close) return;
    if (code === opcode.ping) await send(opcode.pong, payload);
    if (code > opcode.binary) continue;
    parts.push(payload);
    if ((first & 0x80) === 0) continue;
    yield parts.length === 1 ? payload : Buffer.concat(parts);
    parts = [];
  }
}

/** RFC 6455 requires clients to mask the payload. */
function writeFrame(socket: Socket, code: number, payload: Uint8Array): Promise<void> {
  if (socket.destroyed || !socket.writable) return Promise.resolve();
  const short = payload.length < 126;
  const head = short ? 2 : payload.length < 65_536 ? 4 : 10;
  const frame = new Uint8Array(head + 4 + payload.length);
  const view = new DataView(frame.buffer);
  frame[0] = 0x80 | code;
  frame[1] = 0x80 | (short ? payload.length : head === 4 ? 126 : 127);
  if (head === 4) view.setUint16(2, payload.length);
  if (head === 10) view.setBigUint64(2, BigInt(payload.length));
  const mask = randomBytes(4);
  frame.set(mask, head);
  for (let index = 0; index < payload.length; index += 1) {
    frame[head + 4 + index] = (payload[index] ?? 0) ^ (mask[index & 3] ?? 0);
  }
  if (socket.write(frame)) return Promise.resolve();
  return new Promise((resolve) => {
    const done = () => {
      socket.off("drain", done).off("close", done);
      resolve();
    };
    socket.on("drain", done).on("close", done);
  });
}

/** Reads exact numbers of bytes from a socket, and no more than needed. */
class ByteReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array(0);

  constructor(socket: Socket) {
    this.#chunks = socket[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>;
  }

  /** Returns fewer bytes only at the end of the stream. */
  async read(length: number): Promise<Uint8Array<ArrayBuffer>> {
    const parts: Uint8Array[] = [];
    let missing = length;
    while (missing > 0) {
      if (this.#rest.length === 0 && !(await this.#more())) break;
      const part = this.#rest.subarray(0, missing);
      this.#rest = this.#rest.subarray(part.length);
      missing -= part.length;
      parts.push(part);
    }
    const whole = new Uint8Array(length - missing);
    let offset = 0;
    for (const part of parts) {
      whole.set(part, offset);
      offset += part.length;
    }
    return whole;
  }

  async readUntil(mark: string, lengthMax: number): Promise<string> {
    let text = "";
    while (!text.endsWith(mark)) {
      const [byte] = await this.read(1);
      if (byte === undefined) throw new Error("the server closed the connection without an answer");
      if (text.length >= lengthMax) throw new Error(`the head of the server's response exceeds ${lengthMax} bytes`);
      text += String.fromCharCode(byte);
    }
    return text;
  }

  async #more(): Promise<boolean> {
    const next = await this.#chunks.next();
    if (next.done) return false;
    this.#rest = next.value;
    return true;
  }
}
