/**
 * Serves a `Request`-to-`Response` handler on a port, for the API server and the kubelet
 * (docs/internals/api-server.md#the-listener). It accounts for all memory that a connection holds. Unauthenticated
 * clients share one memory budget and one CPU budget across all of the process's ports.
 */
import { X509Certificate } from "node:crypto";
import { type Clock, ConnectionLimiter, type ConnectionUsage, type Logger, clientSubnetOf } from "#lib/base/index.ts";
import { openFilesMax } from "#lib/base/io.ts";
import { isIssuedBy } from "#lib/socket/io.ts";
import type { HttpClient } from "../client.ts";
import { ClientLimits, type LimitedConnection } from "../client-limits.ts";
import type { OnRequest, RequestHead, TlsMaterial } from "../message.ts";
import { fairScheduler, unauthenticatedClient } from "./fair-scheduler.ts";
import { trackGcPressure } from "./garbage.ts";
import { listenHttp } from "./listen.ts";
import { Exchange, type ExchangeHandler } from "./request-exchange.ts";
import { loadTlsContext } from "./tls-context.ts";

export interface RequestClient {
  readonly address: string;
  /** Undefined without a client certificate, and `rejected` if none of the port's CAs signed it. */
  readonly certificate: VerifiedCertificate | "rejected" | undefined;
  /** Returns the socket's file descriptor, or undefined once it is closed. */
  fd(): number | undefined;
  /** Marks the client as authenticated, which moves its connection to the limits for users. */
  trust(): void;
  /** Closes the connection once its current requests have finished. */
  shutDown(): void;
}

export interface VerifiedCertificate {
  /** The subject's last CN, as in Go. `organizations` holds its O values. */
  readonly commonName: string | undefined;
  readonly organizations: readonly string[];
  /** PEM-encoded SPKI. */
  readonly publicKey: string;
  readonly notAfterMs: number;
  readonly pem: string;
  isSignedBy(bundle: string): boolean;
  /** Returns false once `reload` has dropped the CA that verified the certificate. Cheap enough for every request. */
  readonly isTrusted: () => boolean;
}

export interface RequestServerOptions {
  readonly hostname: string;
  /** With 0, the kernel chooses a free port. */
  readonly port: number;
  /** `ca` holds the CAs for client certificates. Without `tls`, the port serves plain HTTP. */
  readonly tls: TlsMaterial | undefined;
  readonly clock: Clock;
  readonly log: Logger;
  /** Maximum size of a request head. The number of headers is unlimited, because impersonation needs one per group. */
  readonly headBytesMax: number;
  /** Memory limit for all authenticated connections. One address may use half of it. */
  readonly heldBytesMax: number;
  /** See `ConnectionLimiterOptions`. */
  readonly firstRequestMs?: number | undefined;
  /** Called once per connection, after the handshake. */
  readonly onClient: (client: RequestClient) => ExchangeHandler;
}

export interface RequestServer {
  readonly port: number;
  connectionUsage(): ConnectionUsage;
  /** New connections use these certificates. For existing ones, see `VerifiedCertificate.isTrusted`. */
  reload(tls: TlsMaterial): void;
  /** Closes the port and all connections. Further calls do nothing. */
  close(): Promise<void>;
}

/** Clients drop idle connections sooner than `idleMs`, so their requests never race with a server-side close. */
const timeouts = { requestHeadMs: 30_000, idleMs: 15 * 60_000, sendMs: 30 * 60_000 };

/** Memory limit for all unauthenticated connections in this process. One address may use half of it. */
const unauthenticated = new ClientLimits({ connectionsMax: Infinity, heldBytesMax: 24 * 1024 * 1024 });
/** Estimated CPU time per request. It cannot be measured, because the handler runs after the read. */
const unauthenticatedRequestMs = 0.25;

/** Throws if the port is in use. */
export function serveRequests(options: RequestServerOptions): RequestServer {
  const { hostname, port, log, headBytesMax } = options;
  let context = options.tls && loadTlsContext(options.tls);
  let trusted = options.tls?.ca ?? "";
  const limits = new PortLimits(options);

  function onRequest(client: HttpClient, connection: LimitedConnection & { shutDown(): void }): OnRequest {
    const trust = () => limits.promote(connection);
    const fd = () => connection.fd;
    const shutDown = () => connection.shutDown();
    const certificate = certificateOf(client, () => trusted);
    const serve = options.onClient({ address: client.address, certificate, fd, trust, shutDown });
    const exchangeOptions = { serve, log, hold: (bytes: number) => limits.hold(connection, bytes) };
    const turnsKey = unauthenticatedClient(clientSubnetOf(client.address));
    return (head, stream) => {
      limits.connections.requested(connection);
      if (limits.isUnauthenticated(connection)) {
        fairScheduler.chargeMs(turnsKey, unauthenticatedRequestMs);
        if (head.hasBody) trackGcPressure(parsedBytesOf(head));
      }
      return new Exchange(head, stream, exchangeOptions);
    };
  }

  const http = listenHttp({
    at: { hostname, port },
    // A handshake can outlast a reload, so each connection remembers the CAs that it began with.
    chooseTls: context && (() => ({ type: "terminate", context: context!, authority: trusted })),
    onRequest,
    limits,
    timeouts,
    http1: { limits: { bytesMax: headBytesMax, headersMax: Infinity }, answersAfterEnd: true },
    http2: { limits: { streamsMax: 1_000, headerBlockBytesMax: headBytesMax, headerListBytesMax: headBytesMax } },
  });
  return {
    port: http.port,
    connectionUsage: () => limits.connections.usage,
    reload: (tls) => {
      context = loadTlsContext(tls);
      trusted = tls.ca ?? "";
    },
    close: () => http.close(0),
  };
}

/** Estimates the garbage created by parsing an unauthenticated request's body. Handlers read at most 8 KiB of it. */
function parsedBytesOf({ headers }: RequestHead): number {
  const declared = Number(headers.find(([name]) => name === "content-length")?.[1] ?? Infinity);
  return 8 * Math.min(declared, 8 * 1024);
}

function certificateOf({ certificate }: HttpClient, trusted: () => string): RequestClient["certificate"] {
  if (certificate?.presented === undefined) return undefined;
  if (certificate.failure !== undefined) return "rejected";
  const pem = certificate.presented.toString();
  const parsed = new X509Certificate(pem);
  const isSignedBy = (bundle: string) => isIssuedBy(parsed, bundle);
  let verdict = { cas: certificate.authority, isTrusted: true };
  const { CN = [], O = [] } = parsed.toLegacyObject().subject ?? {};
  return {
    commonName: [CN].flat().at(-1),
    organizations: [O].flat(),
    publicKey: parsed.publicKey.export({ type: "spki", format: "pem" }).toString(),
    notAfterMs: Date.parse(parsed.validTo),
    pem,
    isSignedBy,
    isTrusted() {
      const cas = trusted();
      if (cas === verdict.cas) return verdict.isTrusted;
      // The chain is not kept, so a certificate of an intermediate CA must reconnect whenever any CA is dropped.
      const isUnaffected = certificatesIn(certificate.authority).every((ca) => cas.includes(ca));
      verdict = { cas, isTrusted: isUnaffected || isSignedBy(cas) };
      return verdict.isTrusted;
    },
  };
}

const certificatesIn = (bundle: string): readonly string[] =>
  bundle.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];

/** Keeps separate limits for unauthenticated clients, so that they cannot displace users' connections. */
class PortLimits {
  readonly connections: ConnectionLimiter<LimitedConnection>;
  readonly #users: ClientLimits;
  /** Bytes held by each connection's buffers and by its exchanges. */
  readonly #held = new Map<LimitedConnection, { buffers: number; exchanges: number }>();

  constructor({ clock, firstRequestMs, heldBytesMax }: RequestServerOptions) {
    this.#users = new ClientLimits({ connectionsMax: Infinity, heldBytesMax });
    this.connections = new ConnectionLimiter({
      clock,
      close: (connection) => connection.terminate(),
      firstRequestMs,
      openFilesMax: openFilesMax(),
      // A request may need a second socket, to a kubelet, webhook or pod.
      filesPerConnection: 2,
    });
  }

  add(connection: LimitedConnection): void {
    this.#held.set(connection, { buffers: 0, exchanges: 0 });
    unauthenticated.add(connection);
    this.connections.add(connection.address, connection);
  }

  isUnauthenticated(connection: LimitedConnection): boolean {
    return unauthenticated.has(connection);
  }

  handshaking(connection: LimitedConnection): void {
    this.connections.handshaking(connection);
  }

  received(connection: LimitedConnection, bytes: number): void {
    if (unauthenticated.has(connection)) trackGcPressure(bytes);
  }

  promote(connection: LimitedConnection): void {
    if (!unauthenticated.delete(connection)) return;
    fairScheduler.creditAuthentication();
    this.#users.add(connection);
    this.connections.authenticated(connection);
  }

  setHeld(connection: LimitedConnection, bytes: number): void {
    const held = this.#held.get(connection);
    if (held === undefined) return;
    held.buffers = bytes;
    this.#report(connection, bytes + held.exchanges);
  }

  /** A negative count releases bytes. */
  hold(connection: LimitedConnection, bytes: number): void {
    const held = this.#held.get(connection);
    if (held === undefined) return;
    held.exchanges += bytes;
    this.#report(connection, held.buffers + held.exchanges);
  }

  delete(connection: LimitedConnection): void {
    this.#held.delete(connection);
    unauthenticated.delete(connection);
    this.#users.delete(connection);
    this.connections.delete(connection);
  }

  #report(connection: LimitedConnection, bytes: number): void {
    unauthenticated.setHeld(connection, bytes);
    this.#users.setHeld(connection, bytes);
  }
}
