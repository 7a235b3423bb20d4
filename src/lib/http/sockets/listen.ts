/** Accepts HTTP connections on a TCP port, with or without TLS. Clients choose between HTTP/1.1 and HTTP/2. */
import { clientAddressOf, PerClientCounter } from "#lib/base/index.ts";
import { type ListenAddress, openFilesMax } from "#lib/base/io.ts";
import { ClientLimits, type ConnectionLimits } from "../client-limits.ts";
import { exchangeOverheadBytes } from "../message.ts";
import { DownstreamConnection, type DownstreamOptions, type DownstreamTimeouts } from "./downstream-connection.ts";

export interface HttpServerOptions extends Omit<
  DownstreamOptions,
  "limits" | "streams" | "streamsOfClientMax" | "onClose"
> {
  /** The address to listen on, or an already listening socket to adopt. With port 0, the kernel chooses a free port. */
  readonly at: ListenAddress | { readonly fd: number };
  /** Maximum concurrent HTTP/2 streams per client, across all its connections. Unlimited by default. */
  readonly streamsOfClientMax?: number;
  /** Connections from addresses for which this returns false are reset. By default, all clients are accepted. */
  readonly acceptsClient?: ((address: string) => boolean) | undefined;
  readonly timeouts?: DownstreamTimeouts;
  /** Listeners in one process should share their limits. By default, each listener has its own. */
  readonly limits?: ConnectionLimits;
}

export interface HttpServer {
  /** Known only if the server opened the socket itself. */
  readonly port: number;
  /** Stops accepting connections, and gives running exchanges up to `graceMs` to finish. */
  close(graceMs: number): Promise<void>;
}

const timeoutsDefault: DownstreamTimeouts = { requestHeadMs: 15_000, idleMs: 75_000, sendMs: 300_000 };
/**
 * How long `close` waits for a client to send one more request. The response to that request tells the client that the
 * connection is closing.
 */
const drainMs = 5_000;

/**
 * Returns limits based on the file descriptor limit. A proxy needs a second descriptor per request, and a process that
 * runs out accepts no clients at all.
 */
export function createClientLimits(): ClientLimits {
  const connectionsMax = Math.min(20_000, Math.floor(openFilesMax() * 0.45));
  return new ClientLimits({
    connectionsMax,
    heldBytesMax: Math.min(64 * 1024 * 1024, connectionsMax * exchangeOverheadBytes),
    // On a host with plenty of memory, the engine would otherwise retain several times the limit as garbage.
    collectGarbage: () => void setImmediate(() => Bun.gc(true)),
  });
}

export function listenHttp({
  at,
  timeouts = timeoutsDefault,
  limits = createClientLimits(),
  streamsOfClientMax = Infinity,
  acceptsClient,
  ...given
}: HttpServerOptions): HttpServer {
  const connections = new Set<DownstreamConnection>();
  let onEmpty = (): void => undefined;
  const onClose = (connection: DownstreamConnection): void => {
    connections.delete(connection);
    limits.delete(connection);
    if (connections.size === 0) onEmpty();
  };
  const options = { ...given, limits, streams: new PerClientCounter(), streamsOfClientMax, onClose };
  const listener = Bun.listen<DownstreamConnection>({
    // Bun's type definitions lack the `fd` option.
    ...(at as ListenAddress),
    allowHalfOpen: true,
    socket: {
      ...DownstreamConnection.plainHandlers,
      open(socket) {
        socket.data = new DownstreamConnection(socket, options);
        connections.add(socket.data);
        limits.add(socket.data);
        if (acceptsClient?.(clientAddressOf(socket)) === false) socket.data.terminate();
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
      const empty = Promise.withResolvers<void>();
      onEmpty = empty.resolve;
      const timers = [
        setTimeout(() => connections.forEach((each) => each.shutDown()), Math.min(drainMs, graceMs / 2)),
        setTimeout(empty.resolve, graceMs),
      ];
      for (const connection of connections) connection.drain();
      if (connections.size > 0) await empty.promise;
      for (const timer of [sweep, ...timers]) clearTimeout(timer);
      for (const connection of connections) connection.terminate();
    },
  };
}
