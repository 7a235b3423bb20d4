/** Accepts HTTP connections on a TCP port, with or without TLS. Clients choose between HTTP/1.1 and HTTP/2. */
import type { Socket, TCPSocketListener } from "bun";
import { createSecureContext } from "node:tls";
import { tlsCiphers } from "#lib/base/index.ts";
import { openFilesMax } from "#lib/base/io.ts";
import { alpnList } from "#lib/socket/io.ts";
import { ClientLimits } from "../client-limits.ts";
import { Http1ServerConnection } from "../http1/server-connection.ts";
import { Http2ServerConnection } from "../http2/server-connection.ts";
import type { OnRequest } from "../message.ts";
import { DownstreamConnection, type DownstreamTimeouts } from "./downstream-connection.ts";

export interface HttpServerOptions {
  readonly hostname: string;
  /** With 0, the kernel chooses a free port. */
  readonly port: number;
  readonly tls?: HttpServerTls | undefined;
  readonly onRequest: (client: HttpClient) => OnRequest;
  readonly timeouts?: DownstreamTimeouts;
  /** The listeners of one process should share the limits. By default, a listener has its own. */
  readonly limits?: ClientLimits;
}

export interface HttpServerTls {
  /** This pair, in PEM, serves the names that have no certificate of their own. */
  readonly key: string;
  readonly cert: string;
  /**
   * Each handshake calls `find`, so that a new certificate is used at once. The name is empty if the client has sent
   * none.
   */
  readonly find: (serverName: string) => TlsContext | undefined;
  /** Returns the certificate that answers the challenge TLS-ALPN-01 of an ACME server (RFC 8737). */
  readonly findChallenge?: (serverName: string) => TlsContext | undefined;
}

/** A context holds a key with its certificate, ready for handshakes. */
export type TlsContext = object;

/** Takes both in PEM. Throws if the key does not belong to the certificate. */
export function loadTlsContext(pair: { readonly key: string; readonly cert: string }): TlsContext {
  return (createSecureContext(pair) as unknown as { readonly context: TlsContext }).context;
}

export interface HttpClient {
  readonly address: string;
  readonly isSecure: boolean;
}

export interface HttpServer {
  readonly port: number;
  /** Lets exchanges finish, for as long as `graceMs`. */
  close(graceMs: number): Promise<void>;
}

const timeoutsDefault: DownstreamTimeouts = { requestHeadMs: 15_000, idleMs: 75_000, sendMs: 300_000 };
const keepAliveMs = 30_000;
/** A client with HTTP/2 sends this first. */
const preface = "PRI * HTTP/2.0";

/** A proxy needs a second file for each request, and a process that has run out of files accepts no client at all. */
export const createClientLimits = (): ClientLimits =>
  new ClientLimits({ connectionsMax: Math.min(20_000, Math.floor(openFilesMax() * 0.45)) });

export function listenHttp(options: HttpServerOptions): HttpServer {
  const { hostname, port, tls, onRequest, timeouts = timeoutsDefault, limits = createClientLimits() } = options;
  const connections = new Set<DownstreamConnection>();
  let onEmpty = (): void => undefined;

  const acceptConnection = (socket: Socket<DownstreamConnection>): void => {
    socket.data = new DownstreamConnection(socket);
    socket.setNoDelay(true);
    socket.setKeepAlive(true, keepAliveMs);
    const unnamed = tls?.find("");
    if (unnamed !== undefined) useCertificate(socket, unnamed);
    connections.add(socket.data);
    limits.add(socket.data);
  };

  const begin = (connection: DownstreamConnection, isHttp2: boolean): void => {
    const client = { address: connection.address, isSecure: tls !== undefined };
    const common = { onRequest: onRequest(client), onChange: () => connection.http!.changed() };
    connection.begin(isHttp2 ? new Http2ServerConnection(common) : new Http1ServerConnection(common), limits);
  };

  const listener: TCPSocketListener<DownstreamConnection> = Bun.listen<DownstreamConnection>({
    hostname,
    port,
    allowHalfOpen: true,
    ...(tls && { tls: { key: tls.key, cert: tls.cert, ciphers: tlsCiphers, ALPNProtocols: protocols } }),
    socket: {
      open: acceptConnection,
      ...(tls && handshakeCallbacks(tls)),
      handshake: (socket, isValid) => {
        if (socket.data.challenge !== undefined) socket.end();
        else if (isValid || socket.data.http === undefined) begin(socket.data, socket.alpnProtocol === "h2");
      },
      data({ data: connection }, bytes) {
        if (connection.http !== undefined) return connection.http.received(bytes);
        connection.early = connection.early === undefined ? bytes.slice() : Buffer.concat([connection.early, bytes]);
        if (tls !== undefined) return;
        const start = Buffer.from(connection.early.subarray(0, preface.length)).toString("latin1");
        if (start === preface || !preface.startsWith(start)) begin(connection, start === preface);
      },
      drain: (socket) => socket.data.http?.drained(),
      end(socket) {
        if (socket.data.http === undefined) socket.end();
        else socket.data.http.ended();
      },
      error: (socket, error) => socket.data.http?.lost(error),
      close({ data: connection }) {
        connections.delete(connection);
        limits.delete(connection);
        if (connections.size === 0) onEmpty();
        connection.http?.lost(new Error("the client closed the connection"));
      },
    },
  });

  const sweep = setInterval(() => {
    const nowMs = performance.now();
    for (const connection of connections) connection.checkTimeouts(nowMs, timeouts);
  }, timeouts.requestHeadMs / 3);
  sweep.unref();

  return {
    port: listener.port,
    async close(graceMs) {
      listener.stop();
      clearInterval(sweep);
      for (const connection of connections) connection.shutDown();
      if (connections.size === 0) return;
      const empty = Promise.withResolvers<void>();
      onEmpty = empty.resolve;
      const timer = setTimeout(empty.resolve, graceMs);
      await empty.promise;
      clearTimeout(timer);
      for (const connection of connections) connection.terminate();
    },
  };
}

/**
 * Bun has these callbacks for node:tls, and does not describe them in its types. With TLS 1.2 it calls `serverName`
 * first, with TLS 1.3 `alpnCallback`.
 */
const handshakeCallbacks = ({ find, findChallenge }: HttpServerTls): object => ({
  serverName: (_: unknown, name: string, socket: Socket<DownstreamConnection> | undefined) =>
    socket?.data.challenge ?? find(name),
  /** Returns false to let Bun choose one of `protocols`. */
  alpnCallback(socket: Socket<DownstreamConnection>, name: string | undefined, offered: Uint8Array): string | false {
    const challenge = challengeOnly.equals(offered) ? findChallenge?.(name ?? "") : undefined;
    if (challenge === undefined) return false;
    socket.data.challenge = challenge;
    useCertificate(socket, challenge);
    return challengeProtocol;
  },
});

const useCertificate = (socket: Socket<DownstreamConnection>, context: TlsContext): void =>
  (socket as unknown as { setKeyCert(context: TlsContext): void }).setKeyCert(context);

const challengeProtocol = "acme-tls/1";
const protocols = alpnList("h2", "http/1.1");
const challengeOnly = alpnList(challengeProtocol);
