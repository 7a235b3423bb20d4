/** The pool opens connections to upstream servers, and keeps them for further requests. */
import type { Socket } from "bun";
import { connect } from "node:net";
import { Http1ClientConnection } from "../http1/client-connection.ts";
import { Http2ClientConnection } from "../http2/client-connection.ts";
import {
  type BodyWriter,
  type ClientConnection,
  ConnectionError,
  type RequestHead,
  type ResponseEvents,
  type Server,
} from "../message.ts";
import { HttpSocket } from "./http-socket.ts";

interface UpstreamConnection {
  readonly key: string;
  readonly codec: ClientConnection;
  readonly http: HttpSocket;
  /** The socket is undefined until it is connected. */
  socket: Socket<UpstreamConnection> | undefined;
}

/** Servers close idle connections after 60 seconds or more. The pool closes them earlier. */
const idleTimeoutSeconds = 30;
const idleConnectionsMax = 256;
const connectTimeoutMs = 2_000;

export class ConnectionPool {
  /** These connections can take a request. The newest is last and is used first, so that surplus ones end. */
  readonly #free = new Map<string, UpstreamConnection[]>();

  /** This map has all connections, also those with a request. */
  readonly #open = new Map<string, Set<UpstreamConnection>>();

  request(server: Server, head: RequestHead, events: ResponseEvents): BodyWriter {
    const key = keyOf(server);
    const kept = this.#take(key);
    const connection = kept ?? this.#connect(server, key);
    const isReused = kept !== undefined;
    let hasResponse = false;
    const release = (): void => this.#release(connection);
    // A connection with HTTP/2 takes further requests at once.
    if (server.isHttp2) queueMicrotask(release);
    return connection.codec.request(head, {
      onResponse(response) {
        hasResponse = true;
        if (!response.hasBody && response.status !== 101) release();
        events.onResponse(response);
      },
      onData: (bytes) => events.onData(bytes),
      onEnd(trailers) {
        release();
        events.onEnd(trailers);
      },
      onDrained: () => events.onDrained(),
      onAborted(reason) {
        const isStale = isReused && !hasResponse;
        events.onAborted(
          new ConnectionError(
            reason,
            connection.socket === undefined ? "connectFailure" : isStale ? "staleConnection" : "reset",
          ),
        );
      },
    });
  }

  /**
   * Ends all connections to the server if its machine is gone. They would otherwise wait for minutes, because a machine
   * that has died closes nothing. A server that accepts or refuses a new connection can still finish its requests.
   */
  async closeIfUnreachable(server: Server): Promise<void> {
    const before = [...(this.#open.get(keyOf(server)) ?? [])];
    if (before.length === 0 || (await isReachable(server))) return;
    for (const connection of before) connection.socket?.terminate();
  }

  close(): void {
    for (const connections of this.#free.values()) for (const connection of connections) connection.socket?.end();
    this.#free.clear();
  }

  #take(key: string): UpstreamConnection | undefined {
    const connections = this.#free.get(key);
    for (;;) {
      const connection = connections?.pop();
      if (connection === undefined) return undefined;
      connection.socket?.timeout(0);
      if (connection.codec.canRequest) return connection;
    }
  }

  #release(connection: UpstreamConnection): void {
    const connections = this.#free.get(connection.key) ?? [];
    if (connection.codec.isIdle) connection.socket?.timeout(idleTimeoutSeconds);
    if (!connection.codec.canRequest || connections.includes(connection)) return;
    if (connections.length >= idleConnectionsMax) return void connection.socket?.end();
    connections.push(connection);
    this.#free.set(connection.key, connections);
  }

  #remove(connection: UpstreamConnection): void {
    const open = this.#open.get(connection.key);
    if (open?.delete(connection) && open.size === 0) this.#open.delete(connection.key);
    const connections = this.#free.get(connection.key);
    const at = connections?.indexOf(connection) ?? -1;
    if (at >= 0) connections!.splice(at, 1);
    if (connections?.length === 0) this.#free.delete(connection.key);
  }

  #connect({ address, port, isHttp2 }: Server, key: string): UpstreamConnection {
    const onChange = (): void => connection.http.changed();
    const codec = isHttp2
      ? new Http2ClientConnection({ onChange, scheme: "http" })
      : new Http1ClientConnection({ onChange });
    const connection: UpstreamConnection = { key, codec, http: new HttpSocket(codec), socket: undefined };
    this.#open.set(key, (this.#open.get(key) ?? new Set()).add(connection));
    const close = (reason: Error): void => {
      clearTimeout(timer);
      this.#remove(connection);
      connection.http.lost(reason);
    };
    const timer = setTimeout(() => {
      close(new Error("connecting took too long"));
      connection.socket?.terminate();
    }, connectTimeoutMs);
    const handler: Bun.SocketHandler<UpstreamConnection> = {
      open(socket) {
        clearTimeout(timer);
        if (codec.isOver) return void socket.terminate();
        connection.socket = socket;
        socket.data = connection;
        socket.setNoDelay(true);
        connection.http.open(socket);
        connection.http.flush();
      },
      data: (socket, bytes) => socket.data.http.received(bytes),
      drain: (socket) => socket.data.http.drained(),
      end: (socket) => socket.data.http.ended(),
      timeout: (socket) => void socket.end(),
      error: (_, error) => close(error),
      close: () => close(new Error("the server closed the connection")),
      connectError: (_, error) => close(error),
    };
    Bun.connect<UpstreamConnection>({ hostname: address, port, socket: handler }).catch((error: Error) => close(error));
    return connection;
  }
}

const keyOf = ({ address, port, isHttp2 }: Server): string => `${address}:${port}${isHttp2 ? "/2" : ""}`;

function isReachable({ address, port }: Server): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = connect({ host: address, port, timeout: connectTimeoutMs }, () => resolve(true));
  socket.on("timeout", () => resolve(false));
  socket.on("error", ({ code = "" }: NodeJS.ErrnoException) =>
    resolve(!["EHOSTUNREACH", "ENETUNREACH"].includes(code)),
  );
  return promise.finally(() => socket.destroy());
}
