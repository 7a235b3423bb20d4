/** Opens a gRPC client's connection over TCP, plain or with TLS, or over a Unix socket. */
import type { Socket, SocketHandler } from "bun";
import { checkServerIdentity } from "node:tls";
import type { PeerCertificate } from "node:tls";
import { joinHostPort, type World } from "#lib/base/index.ts";
import { alpnList, SocketWriter } from "#lib/socket/io.ts";
import { ClientConnection } from "../client-connection.ts";
import type { CallEvents, ClientCall, ClientMethod } from "../client-connection.ts";
import type { MessageInit } from "../proto.ts";
import type { RpcError } from "../status.ts";

export interface ClientTls {
  /** PEM-encoded. Without `ca`, the system's CAs are trusted. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface ConnectOptions {
  readonly world: Pick<World, "clock">;
  readonly hostname: string;
  readonly port: number;
  /** Unix socket to connect to. If set, the host name and port are used only in request headers. */
  readonly path?: string;
  readonly tls: ClientTls | undefined;
  /** Called once, when no new calls are possible, after any calls that fail with the connection. */
  readonly onClosed: (reason: Error) => void;
}

export interface GrpcConnection {
  call<Request, Response>(method: ClientMethod<Request, Response>, events: CallEvents<Response>): ClientCall<Request>;
  unary<Request, Response>(
    method: ClientMethod<Request, Response>,
    request: MessageInit<Request>,
    onDone: (error: RpcError | undefined, response: Response | undefined) => void,
  ): () => void;
  /** Closes the connection once all its calls have ended. Start no new calls afterwards. Idempotent. */
  retire(): void;
  /** Fails all calls. Idempotent. */
  close(): void;
}

/** The timeout includes the TLS handshake. */
export const connectTimeoutMs = 5_000;
/**
 * Keepalive interval and timeout for a TCP connection with active calls.
 *
 * Unix sockets are not pinged. The kernel reports when their server exits, and by default a grpc-go server cancels all
 * calls after the third ping within five minutes. etcd allows a ping every five seconds.
 *
 * @see https://github.com/grpc/proposal/blob/master/A8-client-side-keepalive.md
 */
const pingIntervalMs = 10_000;

interface State {
  readonly connection: ClientConnection;
  readonly writer: SocketWriter;
}

export function connectGrpc(options: ConnectOptions): Promise<GrpcConnection> {
  return new Promise((resolve, reject) => {
    let connected: Socket<State> | undefined;
    let hasPong = true;
    let isOpen = false;
    let isClosed = false;
    let isGoingAway = false;
    const stop = (reason: Error): void => {
      if (isClosed) return;
      isClosed = true;
      cancelTimer();
      connected?.data.connection.fail(reason);
      connected?.terminate();
      if (isOpen) options.onClosed(reason);
      else reject(reason);
    };
    let cancelTimer = options.world.clock.after(connectTimeoutMs, () =>
      stop(new Error("the connection attempt timed out")),
    );
    const keepAlive = (): void => {
      cancelTimer = options.world.clock.after(pingIntervalMs, () => {
        if (!hasPong) return stop(new Error("the server stopped responding"));
        const connection = connected!.data.connection;
        if (isGoingAway && connection.callCount === 0) return stop(new Error("the server has gone away"));
        if (connection.callCount > 0 && options.path === undefined) {
          hasPong = false;
          connection.ping();
        }
        keepAlive();
      });
    };
    const opened = (socket: Socket<State>): void => {
      const { connection, writer } = socket.data;
      // If the server has already reset the connection, the first write closes the socket.
      writer.flush();
      if (isClosed) return;
      isOpen = true;
      cancelTimer();
      keepAlive();
      resolve({
        call: (method, events) => connection.call(method, events),
        unary: (method, request, onDone) => connection.unary(method, request, onDone),
        retire: () => {
          isGoingAway = true;
          if (connection.callCount === 0) stop(new Error("the connection was closed"));
        },
        close: () => stop(new Error("the connection was closed")),
      });
    };
    const events = {
      onGoAway: () => {
        if (!isOpen || isClosed) return;
        // Open calls may finish. New calls need another connection.
        isGoingAway = true;
        isOpen = false;
        options.onClosed(new Error("the server is going away"));
      },
      onError: (error: Error) => stop(error),
      onPong: () => {
        hasPong = true;
      },
    };
    const handler: SocketHandler<State> = {
      open(socket) {
        connected = socket;
        socket.data = newState(socket, options, events);
        if (isClosed) return socket.terminate();
        socket.setNoDelay(true);
        socket.setKeepAlive(true, pingIntervalMs);
        if (options.tls === undefined) opened(socket);
      },
      handshake(socket, _isOk, authorizationError) {
        const problem = tlsProblem(socket, options.hostname, authorizationError);
        if (problem === undefined) opened(socket);
        else stop(problem);
      },
      data(socket, chunk) {
        socket.data.connection.receive(chunk);
        socket.data.writer.flush();
      },
      drain: (socket) => socket.data.writer.drained(),
      error: (_socket, error) => stop(error),
      end: (socket) => void socket.end(),
      close(socket) {
        socket.data.writer.closed();
        stop(new Error("the server closed the connection"));
        socket.data.connection.fail(new Error("the server closed the connection"));
      },
      connectError: (_socket, error) => stop(error),
    };
    const { hostname, port, path, tls } = options;
    const connecting =
      path === undefined
        ? Bun.connect<State>({
            hostname,
            port,
            ...(tls === undefined ? {} : { tls: tlsOptions(hostname, tls) }),
            socket: handler,
          })
        : Bun.connect<State>({ unix: path, socket: handler });
    connecting.catch((error: unknown) => stop(error instanceof Error ? error : new Error(String(error))));
  });
}

function tlsOptions(hostname: string, tls: ClientTls): object {
  return {
    ...(tls.ca === undefined ? {} : { ca: tls.ca }),
    ...(tls.cert === undefined ? {} : { cert: tls.cert, key: tls.key }),
    serverName: hostname,
    rejectUnauthorized: true,
    ALPNProtocols: alpnList("h2"),
  };
}

/** Bun reports a successful handshake even for an invalid certificate, so it is checked here. */
function tlsProblem(socket: Socket<State>, hostname: string, authorizationError: Error | null): Error | undefined {
  if (authorizationError !== null) {
    return new Error(`the server's certificate is not valid: ${authorizationError.message}`);
  }
  if (!socket.authorized) return new Error("the server's certificate is not valid");
  return checkServerIdentity(hostname, socket.getPeerCertificate() as unknown as PeerCertificate);
}

function newState(
  socket: Socket<State>,
  { hostname, port, tls }: ConnectOptions,
  events: { readonly onGoAway: () => void; readonly onError: (error: Error) => void; readonly onPong: () => void },
): State {
  const connection: ClientConnection = new ClientConnection({
    authority: joinHostPort(hostname, port),
    scheme: tls === undefined ? "http" : "https",
    // With a single call, no further output is expected in this turn of the event loop.
    onOutput: () => (connection.callCount === 1 ? writer.flush() : writer.schedule(setImmediate)),
    ...events,
  });
  const writer = new SocketWriter(connection);
  writer.open(socket);
  return { connection, writer };
}
