/** A pool of reusable connections to upstream servers. */
import type { Socket } from "bun";
import { connect } from "node:net";
import { alpnList } from "#lib/socket/io.ts";
import { Http1ClientConnection } from "../http1/client-connection.ts";
import { Http2ClientConnection } from "../http2/client-connection.ts";
import {
  type BodyWriter,
  type ClientConnection,
  ConnectionError,
  type ConnectionFailure,
  type Header,
  type InterimResponseHead,
  type RequestHead,
  type ResponseEvents,
  type ResponseHead,
  type UpstreamServer,
  type UpstreamTlsOptions,
  type TlsContext,
} from "../message.ts";
import { fairScheduler } from "./fair-scheduler.ts";
import { HttpSocket } from "./http-socket.ts";

interface UpstreamConnection {
  readonly key: string;
  /** Address and port. */
  readonly address: string;
  readonly codec: ClientConnection;
  readonly http: HttpSocket;
  /** Undefined until connected. */
  socket: Socket<UpstreamConnection> | undefined;
  /** The failure to report if the connection closes at this stage. Undefined once requests are being sent. */
  failure: ConnectionFailure | undefined;
  /** Whether the connection is in the free list. */
  isFree: boolean;
  /** Returns the connection to the pool. */
  readonly release: () => void;
}

/**
 * Idle check interval. The pool closes an idle connection within two intervals, before servers do (after 60 s or more).
 */
const idleTimeoutSeconds = 16;
const idleConnectionsMax = { ofServer: 256, inAll: 1_024 };
const connectTimeoutMs = 2_000;
/** Even a fast client pauses its server briefly. */
const slowPauseMs = 20;
const slowWindowBytes = 64 * 1024;
/** Estimated CPU time for a new connection's first reads and its close, charged to the client in advance. */
const connectionWorkMs = 0.3;
/** Pseudo-client to which the closing of all abandoned connections is charged. */
const abandoned = "abandoned";

export interface ConnectionPoolOptions {
  /**
   * Called for a socket whose data has had to wait for a slow client. Bun reads everything that the kernel has
   * buffered, up to 512 KiB, so a small receive window limits the memory that a slow client ties up.
   */
  readonly limitReceiveWindow?: (fd: number, bytes: number) => void;
}

export class ConnectionPool {
  /** Connections available for a request. The newest is used first, so that surplus ones time out. */
  readonly #free = new Map<string, UpstreamConnection[]>();

  /** All connections by address, including busy ones. */
  readonly #open = new Map<string, Set<UpstreamConnection>>();

  readonly #options: ConnectionPoolOptions;
  #freeCount = 0;

  constructor(options: ConnectionPoolOptions = {}) {
    this.#options = options;
  }

  request(server: UpstreamServer, head: RequestHead, events: ResponseEvents): BodyWriter {
    const key = keyOf(server);
    const kept = this.#take(key);
    const connection = kept ?? this.#connect(server, key);
    // An HTTP/2 connection is immediately available for more requests.
    if (server.protocol === "h2") this.#release(connection);
    return connection.codec.request(head, new PooledEvents(events, connection, kept !== undefined));
  }

  /**
   * Closes all connections to a server whose host is unreachable. A dead host closes nothing, so they would otherwise
   * hang for minutes. A host that accepts or refuses a new connection is alive, and its requests are left to finish.
   */
  async closeIfUnreachable(server: Address): Promise<void> {
    const before = [...(this.#open.get(addressOf(server)) ?? [])];
    if (before.length === 0 || (await isReachable(server))) return;
    for (const connection of before) {
      connection.failure ??= "staleConnection";
      connection.socket?.terminate();
    }
  }

  close(): void {
    for (const connections of this.#free.values()) for (const connection of connections) connection.socket?.end();
    this.#free.clear();
    this.#freeCount = 0;
  }

  #take(key: string): UpstreamConnection | undefined {
    const connections = this.#free.get(key);
    for (;;) {
      const connection = connections?.pop();
      if (connection === undefined) return undefined;
      this.#freeCount--;
      connection.isFree = false;
      if (connection.codec.canRequest) return connection;
    }
  }

  #release(connection: UpstreamConnection): void {
    if (!connection.codec.canRequest || connection.isFree) return;
    const connections = this.#free.get(connection.key) ?? [];
    const isSurplus = connections.length >= idleConnectionsMax.ofServer || this.#freeCount >= idleConnectionsMax.inAll;
    if (isSurplus && connection.codec.isIdle && connection.socket) return void connection.socket.end();
    if (connections.push(connection) === 1) this.#free.set(connection.key, connections);
    connection.isFree = true;
    this.#freeCount++;
  }

  #remove(connection: UpstreamConnection): void {
    const open = this.#open.get(connection.address);
    if (open?.delete(connection) && open.size === 0) this.#open.delete(connection.address);
    const connections = this.#free.get(connection.key);
    const at = connections?.indexOf(connection) ?? -1;
    if (at >= 0) this.#freeCount -= connections!.splice(at, 1).length;
    if (connections?.length === 0) this.#free.delete(connection.key);
  }

  #connect(server: UpstreamServer, key: string): UpstreamConnection {
    const { address, port, protocol, tls } = server;
    const onChange = (): void => connection.http.changed();
    const codec =
      protocol === "h2"
        ? new Http2ClientConnection({ onChange, scheme: tls ? "https" : "http" })
        : new Http1ClientConnection({ onChange, isTunnel: protocol === "tcp" });
    let pausedAtMs: number | undefined;
    let isLimited = false;
    let writtenBytesAtCheck = 0;
    const http = new HttpSocket(codec, () => {
      if (codec instanceof Http1ClientConnection && codec.isAbandoned) return closeInTurn();
      const isSlow = pausedAtMs !== undefined && performance.now() - pausedAtMs > slowPauseMs;
      pausedAtMs = codec.isPaused ? (pausedAtMs ?? performance.now()) : undefined;
      if (isLimited || !isSlow) return;
      isLimited = true;
      this.#options.limitReceiveWindow?.((connection.socket as unknown as { readonly fd: number }).fd, slowWindowBytes);
    });
    const connection: UpstreamConnection = {
      key,
      address: addressOf(server),
      codec,
      http,
      socket: undefined,
      failure: "connectFailure",
      isFree: false,
      release: () => this.#release(connection),
    };
    this.#open.set(connection.address, (this.#open.get(connection.address) ?? new Set()).add(connection));
    const close = (reason: Error): void => {
      clearTimeout(timer);
      this.#remove(connection);
      http.lost(reason);
      connection.socket?.terminate();
    };
    // Closing a socket with a lot of unread data is slow, and a client can abandon thousands at once.
    const closeInTurn = (): void => fairScheduler.run(abandoned, () => close(serverGone));
    let timer: Timer | undefined;
    const begin = (socket: Socket<UpstreamConnection>): void => {
      clearTimeout(timer);
      connection.failure = undefined;
      socket.timeout(idleTimeoutSeconds);
      http.open(socket);
      http.flush();
    };
    const handler: Bun.SocketHandler<UpstreamConnection> = {
      open(socket) {
        connection.socket = socket;
        if (http.isClosed) {
          socket.terminate();
          return;
        }
        socket.setNoDelay(true);
        if (tls === undefined) begin(socket);
        else connection.failure = "handshakeFailure";
      },
      ...(tls && {
        handshake(socket, _isAuthorized, error) {
          const refusal = refusalOf(socket, tls, error);
          if (refusal === undefined) begin(socket);
          else close(new Error(refusal));
        },
      }),
      data: (_, bytes) => http.received(bytes),
      drain: () => http.drained(),
      end: () => http.ended(),
      // Close the connection if it is idle and has sent nothing since the last check.
      timeout(socket) {
        if (codec.isIdle && http.writtenBytes === writtenBytesAtCheck) return close(serverGone);
        writtenBytesAtCheck = http.writtenBytes;
        socket.timeout(idleTimeoutSeconds);
      },
      error: (_, error) => close(error),
      close: () => close(serverGone),
      connectError: (_, error) => close(error),
    };
    const dial = (): void => {
      if (codec.isOver) return close(serverGone);
      const timeoutMs = server.connectTimeoutMs ?? (tls ? 2 : 1) * connectTimeoutMs;
      timer = setTimeout(() => close(new Error("the connection attempt timed out")), timeoutMs);
      const options = { hostname: address, port, socket: handler, ...(tls && { tls: tlsOptionsOf(tls, protocol) }) };
      Bun.connect<UpstreamConnection>(options).catch(close);
    };
    // Dial later, because the client may cancel the request within the same read. No connection is opened in that case.
    const client = fairScheduler.current;
    queueMicrotask(() => fairScheduler.run(client, dial, connectionWorkMs));
    return connection;
  }
}

/** Forwards a response's events, and returns the connection to the pool at the end. */
class PooledEvents implements ResponseEvents {
  readonly #events: ResponseEvents;
  readonly #connection: UpstreamConnection;
  /** Whether the connection was reused and the server has not responded to this request yet. */
  #mayBeStale: boolean;

  constructor(events: ResponseEvents, connection: UpstreamConnection, isReused: boolean) {
    this.#events = events;
    this.#connection = connection;
    this.#mayBeStale = isReused;
  }

  onInterim(head: InterimResponseHead): void {
    this.#events.onInterim?.(head);
  }

  onResponse(head: ResponseHead): void {
    this.#mayBeStale = false;
    if (!head.hasBody && head.status !== 101) this.#connection.release();
    this.#events.onResponse(head);
  }

  onData(bytes: Uint8Array): void {
    this.#events.onData(bytes);
  }

  onEnd(trailers: readonly Header[]): void {
    this.#connection.release();
    this.#events.onEnd(trailers);
  }

  onDrained(): void {
    this.#events.onDrained();
  }

  onAborted(reason: Error): void {
    const failure = this.#connection.failure ?? (this.#mayBeStale ? "staleConnection" : "reset");
    this.#events.onAborted(reason instanceof ConnectionError ? reason : new ConnectionError(reason, failure));
  }
}

const serverGone = new Error("the server closed the connection");

const tlsOptionsOf = ({ context, serverName = "" }: UpstreamTlsOptions, protocol = "http/1.1") => ({
  // Bun supports `secureContext` for node:tls, but omits it from its types.
  ...(context && { secureContext: context }),
  // Unless the name is explicitly empty, Bun sends the IP address as SNI, which RFC 6066 §3 forbids and Jetty rejects.
  serverName,
  // `refusalOf` verifies the certificate, because the expected names may differ from `serverName`.
  rejectUnauthorized: false,
  ALPNProtocols: alpnList(protocol),
});

/** Returns why requests must not be sent to this server, or undefined. */
function refusalOf(
  socket: Socket<UpstreamConnection>,
  { names }: UpstreamTlsOptions,
  error: Error | null,
): string | undefined {
  const certificate = socket.getPeerX509Certificate();
  if (!certificate) return `the TLS handshake has failed: ${error?.message ?? "no certificate"}`;
  if (names === undefined) return undefined;
  const isOtherName = (error as NodeJS.ErrnoException | null)?.code === "ERR_TLS_CERT_ALTNAME_INVALID";
  if (error && !isOtherName) return `its certificate is not trusted: ${error.message}`;
  const others: readonly string[] = certificate.subjectAltName?.split(", ") ?? [];
  const fits = (name: string): boolean =>
    name.includes("://") ? others.includes(`URI:${name}`) : certificate.checkHost(name) !== undefined;
  return names.some(fits) ? undefined : `its certificate is not for ${names.join(" or ")}`;
}

const contextNumbers = new WeakMap<TlsContext, number>();
let lastContextNumber = 0;

/** Requests share a connection only if they would have verified its server in the same way. */
function keyOf({ address, port, protocol = "http/1.1", tls }: UpstreamServer): string {
  const plain = `${address}:${port}/${protocol}`;
  if (tls === undefined) return plain;
  const { context, serverName, names } = tls;
  if (context && !contextNumbers.has(context)) contextNumbers.set(context, ++lastContextNumber);
  return JSON.stringify([plain, context && contextNumbers.get(context), serverName, names]);
}

type Address = Pick<UpstreamServer, "address" | "port">;

const addressOf = ({ address, port }: Address): string => `${address}:${port}`;

function isReachable({ address, port }: Address): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = connect({ host: address, port, timeout: connectTimeoutMs }, () => resolve(true));
  socket.on("timeout", () => resolve(false));
  socket.on("error", ({ code = "" }: NodeJS.ErrnoException) =>
    resolve(!["EHOSTUNREACH", "ENETUNREACH"].includes(code)),
  );
  return promise.finally(() => socket.destroy());
}
