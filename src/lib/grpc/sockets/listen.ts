/** Accepts gRPC connections on a Unix socket or a TCP port. TCP is either plaintext or mutual TLS. */
import type { Socket } from "bun";
import type { X509Certificate } from "node:crypto";
import {
  type Cancel,
  clientAddressOf,
  type Clock,
  ConnectionLimiter,
  type Logger,
  tlsCiphers,
} from "#lib/base/index.ts";
import { type ListenAddress, openFilesMax, reopenListener, systemClock } from "#lib/base/io.ts";
import { alpnList, isIssuedBy, SocketWriter } from "#lib/socket/io.ts";
import type { GrpcMethod } from "../method.ts";
import { ServerConnection } from "../server-connection.ts";
import { RpcError } from "../status.ts";

export interface GrpcServerOptions {
  readonly address: string;
  /** With 0, the kernel chooses a free port. */
  readonly port: number;
  /** Unix socket to listen on instead of `address` and `port`. */
  readonly path?: string;
  /** PEM-encoded. Clients must present a certificate signed by `clientCa`. If undefined, there is no authentication. */
  readonly tls: { readonly key: string; readonly cert: string; readonly clientCa: string } | undefined;
  readonly methods: ReadonlyMap<string, GrpcMethod>;
  readonly log: Logger;
  /** Defaults to the system clock. */
  readonly clock?: Clock;
}

export interface GrpcServer {
  readonly port: number;
  /** New connections use these certificates. Closes the connections of clients whose CA was dropped. */
  reload(tls: GrpcServerOptions["tls"]): void;
  /** Lets unary calls finish, ends streams, and closes all connections. Idempotent. */
  close(): Promise<void>;
}

/** Connections beyond this limit are closed immediately. */
const connectionsMax = 10_000;
/** Maximum pending handshakes. Above it, the source address with the most pending handshakes has its oldest closed. */
const handshakesMax = 256;
const handshakeMs = 15_000;
/** TCP keepalive interval, to detect clients whose host has disappeared. */
const keepAliveMs = 30_000;
/** Grace period for open calls when the server closes. */
const closeMs = 3_000;
/** Grace period for a client to read the final output and close. */
const lingerMs = 300;
/** Maximum time between checks of a silent client's expiry, because the wall clock may jump. */
const expiryCheckMsMax = 60_000;

interface Client {
  readonly connection: ServerConnection;
  readonly writer: SocketWriter;
  isSecure: boolean;
  /** Set after a successful TLS handshake. */
  certificate?: X509Certificate;
  expiresAtMs: number;
  cancelExpiry?: Cancel;
  /** Bytes that arrived before Bun reported the handshake. */
  early: Uint8Array[];
  isPaused: boolean;
}

/** Throws if the address cannot be bound. */
export function listenGrpc(options: GrpcServerOptions): GrpcServer {
  const { clock = systemClock } = options;
  let clientCa = options.tls?.clientCa ?? "";
  const clients = new Set<Socket<Client>>();
  const handshakes = new ConnectionLimiter<Socket<Client>>({
    clock,
    close: (socket) => socket.terminate(),
    firstRequestMs: handshakeMs,
    newMax: handshakesMax,
    openFilesMax: openFilesMax(),
    filesPerConnection: 1,
  });
  let closing: Promise<void> | undefined;
  let onEmpty: (() => void) | undefined;
  const sockets: Bun.SocketHandler<Client> = {
    open(socket) {
      socket.data = newClient(socket, options);
      if (clients.size >= connectionsMax) return socket.terminate();
      clients.add(socket);
      socket.setNoDelay(true);
      socket.setKeepAlive(true, keepAliveMs);
      if (options.tls === undefined) socket.data.isSecure = true;
      else handshakes.add(clientAddressOf(socket), socket);
      if (socket.data.isSecure) socket.data.writer.flush();
    },
    handshake(socket) {
      const { data } = socket;
      // Bun accepts the handshake with any client certificate, so it is checked here. The handshake's own result
      // may be outdated: it can come from a resumed session, or from the CAs before a reload.
      const certificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
      data.expiresAtMs = certificate ? Date.parse(certificate.validTo) : 0;
      if (!certificate || !isIssuedBy(certificate, clientCa) || clock.now() >= data.expiresAtMs) {
        options.log.info("rejected a gRPC client without a valid certificate", {
          address: socket.remoteAddress,
        });
        return socket.terminate();
      }
      handshakes.delete(socket);
      data.certificate = certificate;
      closeAtExpiry(socket, clock);
      data.isSecure = true;
      const early = data.early;
      data.early = [];
      for (const chunk of early) data.connection.receive(chunk);
      data.writer.flush();
    },
    data(socket, chunk) {
      const { data } = socket;
      if (!data.isSecure) {
        data.early.push(chunk.slice());
        return;
      }
      if (clock.now() >= data.expiresAtMs) return socket.terminate();
      data.connection.receive(chunk);
      data.writer.flush();
      // Stop reading requests from a client that does not read its responses.
      if (data.writer.isBlocked && !data.isPaused) {
        data.isPaused = true;
        socket.pause();
      }
    },
    drain(socket) {
      const { data } = socket;
      data.writer.drained();
      if (data.isPaused && !data.writer.isBlocked) {
        data.isPaused = false;
        socket.resume();
      }
    },
    error: (socket) => void socket.terminate(),
    end: (socket) => void socket.end(),
    close(socket) {
      clients.delete(socket);
      handshakes.delete(socket);
      socket.data.cancelExpiry?.();
      socket.data.writer.closed();
      socket.data.connection.closed();
      if (clients.size === 0) onEmpty?.();
    },
  };
  const listen = (address: ListenAddress, tls: GrpcServerOptions["tls"]) =>
    Bun.listen<Client>({ ...address, ...(tls && { tls: tlsOptions(tls) }), socket: sockets });
  const onSocket = options.path === undefined ? undefined : Bun.listen<Client>({ unix: options.path, socket: sockets });
  let listener = onSocket ? undefined : listen({ hostname: options.address, port: options.port }, options.tls);
  const { hostname = "", port = 0 } = listener ?? {};
  const close = async (): Promise<void> => {
    (listener ?? onSocket)!.stop();
    const reason = new RpcError("Unavailable", "the server is stopping");
    for (const { data } of clients) data.connection.shutDown(reason);
    if (clients.size === 0) return;
    await new Promise<void>((resolve) => {
      onEmpty = resolve;
      const timer = setTimeout(() => {
        for (const socket of clients) socket.terminate();
      }, closeMs);
      onEmpty = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  };
  return {
    port,
    reload(tls) {
      if (closing !== undefined || listener === undefined) return;
      listener = reopenListener(listener, { hostname, port }, (address) => listen(address, tls));
      clientCa = tls?.clientCa ?? "";
      for (const socket of clients) {
        const { certificate } = socket.data;
        if (certificate && !isIssuedBy(certificate, clientCa)) socket.terminate();
      }
    },
    close: () => (closing ??= close()),
  };
}

function closeAtExpiry(socket: Socket<Client>, clock: Clock): void {
  const leftMs = socket.data.expiresAtMs - clock.now();
  if (leftMs <= 0) socket.terminate();
  else socket.data.cancelExpiry = clock.after(Math.min(leftMs, expiryCheckMsMax), () => closeAtExpiry(socket, clock));
}

const tlsOptions = ({ key, cert, clientCa }: NonNullable<GrpcServerOptions["tls"]>) => ({
  key,
  cert,
  ca: clientCa,
  requestCert: true,
  rejectUnauthorized: false,
  ciphers: tlsCiphers,
  ALPNProtocols: alpnList("h2"),
});

function newClient(socket: Socket<Client>, options: GrpcServerOptions): Client {
  const connection: ServerConnection = new ServerConnection({
    methods: options.methods,
    log: options.log,
    // Without open calls, no further output is expected in this turn of the event loop.
    onOutput: () => (connection.isIdle ? writer.flush() : writer.schedule(setImmediate)),
  });
  const writer = new SocketWriter(connection, { lingerMs });
  writer.open(socket);
  return { connection, writer, isSecure: false, expiresAtMs: Infinity, early: [], isPaused: false };
}
