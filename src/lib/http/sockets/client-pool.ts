/** Connections to servers, which are kept for further requests. */
import type { Socket } from "bun";
import { connect } from "node:net";
import { Http1ClientConnection } from "../http1/client-connection.ts";
import { Http2ClientConnection } from "../http2/client-connection.ts";
import type { BodyWriter, ClientConnection, RequestHead, ResponseEvents } from "../message.ts";
import { HttpSocket } from "./http-socket.ts";

export interface Server {
  readonly address: string;
  readonly port: number;
  /** The server speaks HTTP/2 without TLS and without an upgrade. Default: HTTP/1.1. */
  readonly isHttp2?: boolean;
}

/** How an exchange without a response has failed. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  /** There was no connection, so the server has not seen the request. */
  readonly isUnsent: boolean;
  /** The server has closed a kept connection, probably before it has seen the request. */
  readonly isUnanswered: boolean;

  constructor(cause: Error, { isUnsent, isUnanswered }: Pick<ConnectionError, "isUnsent" | "isUnanswered">) {
    super(cause.message, { cause });
    this.isUnsent = isUnsent;
    this.isUnanswered = isUnanswered;
  }
}

interface Link {
  readonly key: string;
  readonly connection: ClientConnection;
  readonly pump: HttpSocket;
  socket: Socket<Link> | undefined;
  isOpen: boolean;
}

/** Shorter than the time after which servers close idle connections: 60 seconds and more. */
const idleSeconds = 30;
const idleMax = 256;
const connectMs = 2_000;

export class ClientPool {
  /** Connections that can take a request. The newest is last and is used first, so that surplus ones end. */
  readonly #free = new Map<string, Link[]>();

  /** All connections, also those with a request. */
  readonly #open = new Map<string, Set<Link>>();

  request(server: Server, head: RequestHead, events: ResponseEvents): BodyWriter {
    const key = keyOf(server);
    const kept = this.#take(key);
    const link = kept ?? this.#connect(server, key);
    const isReused = kept !== undefined;
    let hasResponse = false;
    const back = (): void => this.#release(link);
    // A connection with HTTP/2 takes further requests at once.
    if (server.isHttp2) queueMicrotask(back);
    return link.connection.request(head, {
      onResponse(response) {
        hasResponse = true;
        if (!response.hasBody && response.status !== 101) back();
        events.onResponse(response);
      },
      onData: (bytes) => events.onData(bytes),
      onEnd(trailers) {
        back();
        events.onEnd(trailers);
      },
      onDrained: () => events.onDrained(),
      onAborted(reason) {
        events.onAborted(
          new ConnectionError(reason, { isUnsent: !link.isOpen, isUnanswered: isReused && !hasResponse }),
        );
      },
    });
  }

  /**
   * Ends all connections to the server if its machine is gone. They would otherwise wait for minutes, because a machine that has
   * died closes nothing. A server that accepts or refuses a new connection can still finish its requests.
   */
  async closeIfUnreachable(server: Server): Promise<void> {
    const before = [...(this.#open.get(keyOf(server)) ?? [])];
    if (before.length === 0 || (await isReachable(server))) return;
    for (const link of before) link.socket?.terminate();
  }

  close(): void {
    for (const links of this.#free.values()) for (const link of links) link.socket?.end();
    this.#free.clear();
  }

  #take(key: string): Link | undefined {
    const links = this.#free.get(key);
    for (;;) {
      const link = links?.pop();
      if (link === undefined) return undefined;
      link.socket?.timeout(0);
      if (link.connection.canRequest) return link;
    }
  }

  #release(link: Link): void {
    const links = this.#free.get(link.key) ?? [];
    if (link.connection.isIdle) link.socket?.timeout(idleSeconds);
    if (!link.connection.canRequest || links.includes(link)) return;
    if (links.length >= idleMax) return void link.socket?.end();
    links.push(link);
    this.#free.set(link.key, links);
  }

  #remove(link: Link): void {
    const open = this.#open.get(link.key);
    if (open?.delete(link) && open.size === 0) this.#open.delete(link.key);
    const links = this.#free.get(link.key);
    const at = links?.indexOf(link) ?? -1;
    if (at >= 0) links!.splice(at, 1);
    if (links?.length === 0) this.#free.delete(link.key);
  }

  #connect({ address, port, isHttp2 }: Server, key: string): Link {
    const onChange = (): void => link.pump.changed();
    const connection = isHttp2
      ? new Http2ClientConnection({ onChange, scheme: "http" })
      : new Http1ClientConnection({ onChange });
    const link: Link = { key, connection, pump: new HttpSocket(connection), socket: undefined, isOpen: false };
    this.#open.set(key, (this.#open.get(key) ?? new Set()).add(link));
    const close = (reason: Error): void => {
      clearTimeout(timer);
      this.#remove(link);
      link.pump.lost(reason);
    };
    const timer = setTimeout(() => {
      close(new Error("connecting took too long"));
      link.socket?.terminate();
    }, connectMs);
    const handler: Bun.SocketHandler<Link> = {
      open(socket) {
        clearTimeout(timer);
        if (connection.isOver) return void socket.terminate();
        Object.assign(link, { socket, isOpen: true });
        socket.data = link;
        socket.setNoDelay(true);
        link.pump.open(socket);
        link.pump.flush();
      },
      data: (socket, bytes) => socket.data.pump.received(bytes),
      drain: (socket) => socket.data.pump.drained(),
      end: (socket) => socket.data.pump.ended(),
      timeout: (socket) => void socket.end(),
      error: (_, error) => close(error),
      close: () => close(new Error("the server closed the connection")),
      connectError: (_, error) => close(error),
    };
    Bun.connect<Link>({ hostname: address, port, socket: handler }).catch((error: Error) => close(error));
    return link;
  }
}

const keyOf = ({ address, port, isHttp2 }: Server): string => `${address}:${port}${isHttp2 ? "/2" : ""}`;

function isReachable({ address, port }: Server): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = connect({ host: address, port, timeout: connectMs }, () => resolve(true));
  socket.on("timeout", () => resolve(false));
  socket.on("error", ({ code = "" }: NodeJS.ErrnoException) =>
    resolve(!["EHOSTUNREACH", "ENETUNREACH"].includes(code)),
  );
  return promise.finally(() => socket.destroy());
}
