/** A raw HTTP client and backend that do not normalize what they send or receive. */
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import {
  connect as connectTls,
  type ConnectionOptions,
  createServer as createTlsServer,
  type TlsOptions,
  type TLSSocket,
} from "node:tls";
import { Http1ClientConnection } from "#lib/http/http1/client-connection.ts";
import type { Header } from "#lib/http/index.ts";
import { address } from "./test-proxy.ts";

export interface RawRequest {
  readonly host?: string;
  readonly target?: string;
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The client's loopback source address. */
  readonly from?: string;
  /** Bytes to send first, even before the TLS handshake. */
  readonly preamble?: string | Uint8Array;
  readonly tls?: ConnectionOptions;
}

export interface RawResponse {
  /** 0 if the connection closed without a complete response. */
  readonly status: number;
  /** Repeated headers are joined with newlines. */
  readonly headers: Readonly<Record<string, string>>;
  readonly bytes: Buffer;
  readonly text: string;
  /** The common name in the server's certificate. */
  readonly certificate: string | undefined;
}

/** Sends one request on a new connection. */
export async function sendRawRequest(port: number, request: RawRequest = {}): Promise<RawResponse> {
  const {
    host = "a.test",
    target = "/",
    method = "GET",
    headers = {},
    body = "",
    from = address,
    preamble,
    tls,
  } = request;
  const plain = connect({ host: address, port, localAddress: from }).on("error", () => undefined);
  if (preamble) await new Promise((resolve) => plain.write(preamble, resolve));
  const socket = tls
    ? connectTls({ socket: plain, servername: host.replace(/:.*/, ""), rejectUnauthorized: false, ...tls })
    : plain;
  const { promise, resolve } = Promise.withResolvers<number>();
  const chunks: Buffer[] = [];
  let head: { readonly status: number; readonly headers: readonly Header[] } = { status: 0, headers: [] };
  let certificate: string | undefined;
  const codec = new Http1ClientConnection({ onChange() {} });
  const length: readonly Header[] = body === "" ? [] : [["content-length", String(body.length)]];
  const writer = codec.request(
    { method, authority: host, target, headers: [...Object.entries(headers), ...length], hasBody: body !== "" },
    {
      onResponse: (given) => {
        head = given;
        if (!given.hasBody) resolve(given.status);
      },
      onData: (bytes) => void chunks.push(Buffer.from(bytes)),
      onEnd: () => resolve(head.status),
      onDrained() {},
      onAborted: () => resolve(0),
    },
  );
  writer.write(Buffer.from(body));
  writer.end();
  socket.write(Buffer.from(codec.output));
  socket.on("secureConnect", () => (certificate = String((socket as TLSSocket).getPeerCertificate().subject.CN)));
  socket
    .on("data", (bytes: Buffer) => codec.receive(bytes))
    .on("close", () => codec.ended())
    .on("error", () => undefined);
  const status = await promise;
  socket.destroy();
  const bytes = Buffer.concat(chunks);
  return { status, headers: joined(head.headers), bytes, text: bytes.toString(), certificate };
}

const joined = (headers: readonly Header[]): Record<string, string> =>
  Object.fromEntries(
    Array.from(
      Map.groupBy(headers, ([name]) => name),
      ([name, all]) => [name, all.map(([, value]) => value).join("\n")],
    ),
  );

export interface ReceivedRequest {
  readonly method: string;
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly socket: Socket;
}

export interface BackendReply {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

export interface Backend extends Disposable {
  readonly port: number;
  readonly seen: ReceivedRequest[];
}

/**
 * Responds to each request head with the result of `reply`, or not at all if it is undefined. Handles one request per
 * connection.
 */
export async function startBackend(
  reply: (seen: ReceivedRequest) => BackendReply | undefined = () => ({}),
  tls?: TlsOptions,
): Promise<Backend> {
  const seen: ReceivedRequest[] = [];
  const sockets = new Set<Socket>();
  const serve = (socket: Socket): void => {
    let text = "";
    sockets.add(socket.on("error", () => undefined).on("close", () => sockets.delete(socket)));
    socket.on("data", (bytes: Buffer) => {
      const wasComplete = text.includes("\r\n\r\n");
      text += bytes.toString("latin1");
      if (wasComplete || !text.includes("\r\n\r\n")) return;
      const [first = "", ...lines] = text.split("\r\n\r\n", 1)[0].split("\r\n");
      const [method = "", target = ""] = first.split(" ");
      const headers = lines.map((line): Header => [
        line.split(":", 1)[0].toLowerCase(),
        line.slice(line.indexOf(":") + 1).trim(),
      ]);
      seen.push({ method, target, headers: joined(headers), socket });
      const answer = reply(seen.at(-1)!);
      if (answer === undefined) return;
      const { status = 200, body = "ok" } = answer;
      const fields = Object.entries({ "content-length": body.length, connection: "close", ...answer.headers });
      socket.end(
        `HTTP/1.1 ${status} X\r\n${fields.map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n${body}`,
      );
    });
  };
  const server = tls ? createTlsServer(tls, serve) : createServer(serve);
  await new Promise<void>((resolve) => server.listen(0, address, resolve));
  return {
    port: (server.address() as AddressInfo).port,
    seen,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

export const basicAuthHeader = (credentials: string) => ({
  authorization: `Basic ${Buffer.from(credentials).toBase64()}`,
});
