/** An HTTP server on a TCP port, with or without TLS. Clients choose between HTTP/1.1 and HTTP/2. */
import type { Socket, TCPSocketListener } from "bun";
import { createSecureContext } from "node:tls";
import { tlsCiphers, withoutMapping } from "#lib/base/index.ts";
import { openFilesMax } from "#lib/base/io.ts";
import { alpnList } from "#lib/socket/io.ts";
import { ClientLimits, type LimitedConnection } from "../client-limits.ts";
import { Http1ServerConnection } from "../http1/server-connection.ts";
import { Http2ServerConnection } from "../http2/server-connection.ts";
import type { OnRequest, ServerConnection } from "../message.ts";
import { HttpSocket } from "./http-socket.ts";

export interface HttpServerOptions {
  readonly hostname: string;
  /** 0: any free one. */
  readonly port: number;
  readonly tls?: HttpServerTls;
  readonly onRequest: (client: HttpClient) => OnRequest;
  readonly patience?: Patience;
  /** Listeners of one process should share them. Default: limits for this one alone. */
  readonly limits?: ClientLimits;
}

/** How long clients may take. */
export interface Patience {
  /** For a TLS handshake, and for the head of a request. */
  readonly headMs: number;
  /** Without a request. */
  readonly idleMs: number;
  /** Without reading any byte of a response that waits. */
  readonly stalledMs: number;
}

export interface HttpServerTls {
  /** PEM. For names without a certificate of their own. */
  readonly key: string;
  readonly cert: string;
  /** Asked in each handshake, so that a new certificate is used at once. The name is empty if the client has sent none. */
  readonly find: (serverName: string) => TlsContext | undefined;
  /** The certificate that answers the challenge TLS-ALPN-01 of an ACME server (RFC 8737). */
  readonly findChallenge?: (serverName: string) => TlsContext | undefined;
}

/** A key with its certificate, ready for handshakes. */
export type TlsContext = object;

/** PEM. Throws when they do not fit. */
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

const patienceDefault: Patience = { headMs: 15_000, idleMs: 75_000, stalledMs: 300_000 };
const keepAliveMs = 30_000;
/** What clients with HTTP/2 send first. */
const preface = "PRI * HTTP/2.0";

/** The connection of one client. */
class Link implements LimitedConnection {
  readonly address: string;
  /** Undefined before the version of the protocol is known. */
  connection: ServerConnection | undefined;
  pump: HttpSocket | undefined;
  /** What came before. */
  early: Uint8Array | undefined;
  /** Set if the client is an ACME server. */
  challenge: TlsContext | undefined;
  readonly #socket: Socket<Link>;
  /** What the client has to do next, and since when. */
  #state: "head" | "idle" | "stalled" | "busy" = "head";
  #stateSinceMs = performance.now();
  /** At the last check. */
  #writtenBytes = 0;
  #unsentBytes = 0;

  constructor(socket: Socket<Link>) {
    this.#socket = socket;
    this.address = withoutMapping(socket.remoteAddress);
  }

  begin(connection: ServerConnection, limits: ClientLimits): void {
    this.connection = connection;
    this.pump = new HttpSocket(connection, () => {
      const { unsentBytes } = connection;
      if (unsentBytes === this.#unsentBytes) return;
      this.#unsentBytes = unsentBytes;
      limits.setUnsent(this, unsentBytes);
    });
    this.pump.open(this.#socket);
    this.pump.flush();
    if (this.early !== undefined) this.pump.received(this.early);
    this.early = undefined;
  }

  /** Ends the connection if the client takes too long. */
  check(nowMs: number, patience: Patience): void {
    const { connection, pump } = this;
    const isStalled = this.#unsentBytes > 0 && pump?.writtenBytes === this.#writtenBytes;
    const isHead = connection === undefined || connection.hasPartialHead;
    const state = isStalled ? "stalled" : isHead ? "head" : connection.isIdle ? "idle" : "busy";
    // A connection with short requests is idle at each check.
    const hasWorked = state === "idle" && pump?.writtenBytes !== this.#writtenBytes;
    if (state !== this.#state || hasWorked) {
      this.#state = state;
      this.#stateSinceMs = nowMs;
    }
    this.#writtenBytes = pump?.writtenBytes ?? 0;
    if (state === "busy" || nowMs - this.#stateSinceMs < patience[`${state}Ms`]) return;
    if (state === "idle") this.shutDown();
    else this.terminate();
  }

  shutDown(): void {
    this.connection?.shutDown();
    this.pump?.flush();
  }

  terminate(): void {
    this.#socket.terminate();
  }
}

/** A proxy needs a second file for each request, and a process that has run out of files accepts no client at all. */
export const createClientLimits = (): ClientLimits =>
  new ClientLimits({ connectionsMax: Math.min(20_000, Math.floor(openFilesMax() * 0.45)) });

export function listenHttp(options: HttpServerOptions): HttpServer {
  const { hostname, port, tls, onRequest, patience = patienceDefault, limits = createClientLimits() } = options;
  const links = new Set<Link>();
  let onEmpty = (): void => undefined;

  const begin = (link: Link, isHttp2: boolean): void => {
    const client = { address: link.address, isSecure: tls !== undefined };
    const common = { onRequest: onRequest(client), onChange: () => link.pump!.changed() };
    link.begin(isHttp2 ? new Http2ServerConnection(common) : new Http1ServerConnection(common), limits);
  };

  const listener: TCPSocketListener<Link> = Bun.listen<Link>({
    hostname,
    port,
    allowHalfOpen: true,
    ...(tls && { tls: { key: tls.key, cert: tls.cert, ciphers: tlsCiphers, ALPNProtocols: protocols } }),
    socket: {
      open(socket) {
        socket.data = new Link(socket);
        socket.setNoDelay(true);
        socket.setKeepAlive(true, keepAliveMs);
        const unnamed = tls?.find("");
        if (unnamed !== undefined) useCertificate(socket, unnamed);
        links.add(socket.data);
        limits.add(socket.data);
      },
      ...(tls && handshakeCallbacks(tls)),
      handshake: (socket, isValid) => {
        if (socket.data.challenge !== undefined) socket.end();
        else if (isValid || socket.data.pump === undefined) begin(socket.data, socket.alpnProtocol === "h2");
      },
      data({ data: link }, bytes) {
        if (link.pump !== undefined) return link.pump.received(bytes);
        link.early = link.early === undefined ? bytes.slice() : Buffer.concat([link.early, bytes]);
        if (tls !== undefined) return;
        const start = Buffer.from(link.early.subarray(0, preface.length)).toString("latin1");
        if (start === preface || !preface.startsWith(start)) begin(link, start === preface);
      },
      drain: (socket) => socket.data.pump?.drained(),
      end(socket) {
        if (socket.data.pump === undefined) socket.end();
        else socket.data.pump.ended();
      },
      error: (socket, error) => socket.data.pump?.lost(error),
      close({ data: link }) {
        links.delete(link);
        limits.delete(link);
        if (links.size === 0) onEmpty();
        link.pump?.lost(new Error("the client closed the connection"));
      },
    },
  });

  const sweep = setInterval(() => {
    const nowMs = performance.now();
    for (const link of links) link.check(nowMs, patience);
  }, patience.headMs / 3);
  sweep.unref();

  return {
    port: listener.port,
    async close(graceMs) {
      listener.stop();
      clearInterval(sweep);
      for (const link of links) link.shutDown();
      if (links.size === 0) return;
      const empty = Promise.withResolvers<void>();
      onEmpty = empty.resolve;
      const timer = setTimeout(empty.resolve, graceMs);
      await empty.promise;
      clearTimeout(timer);
      for (const link of links) link.terminate();
    },
  };
}

/**
 * Bun has these callbacks for node:tls, and does not describe them in its types. With TLS 1.2 it calls `serverName` first,
 * with TLS 1.3 `alpnCallback`.
 */
const handshakeCallbacks = ({ find, findChallenge }: HttpServerTls): object => ({
  serverName: (_: unknown, name: string, socket: Socket<Link> | undefined) => socket?.data.challenge ?? find(name),
  /** False: one of `protocols` is chosen. */
  alpnCallback(socket: Socket<Link>, name: string | undefined, offered: Uint8Array): string | false {
    const challenge = challengeOnly.equals(offered) ? findChallenge?.(name ?? "") : undefined;
    if (challenge === undefined) return false;
    socket.data.challenge = challenge;
    useCertificate(socket, challenge);
    return challengeProtocol;
  },
});

const useCertificate = (socket: Socket<Link>, context: TlsContext): void =>
  (socket as unknown as { setKeyCert(context: TlsContext): void }).setKeyCert(context);

const challengeProtocol = "acme-tls/1";
const protocols = alpnList("h2", "http/1.1");
const challengeOnly = alpnList(challengeProtocol);
