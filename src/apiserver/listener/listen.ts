/** Listens for clients with TLS, HTTP/1.1 and HTTP/2, and gives their requests to the API server (decision 0002). */
import { X509Certificate } from "node:crypto";
import { Connections, type Logger } from "#lib/base/index.ts";
import { openFilesMax, systemClock } from "#lib/base/io.ts";
import { ClientLimits, type HttpClient, type LimitedConnection, type OnRequest } from "#lib/http/index.ts";
import { listenHttp, loadTlsContext } from "#lib/http/io.ts";
import { isAuthenticated } from "../authenticated-requests.ts";
import { setRemoteAddress } from "../remote-address.ts";
import type { ApiServer, CertificateUser } from "../types.ts";
import { Exchange, type Serve } from "./exchange.ts";

export interface ListenOptions {
  readonly hostname: string;
  /** With 0, the kernel chooses a free port. */
  readonly port: number;
  /** The values are in PEM. `clientCa` is the authority of client certificates. */
  readonly tls: { readonly key: string; readonly cert: string; readonly clientCa: string };
  readonly log: Logger;
  /** `Connections` describes this timeout. */
  readonly firstRequestMs?: number;
}

export interface Listener {
  readonly hostname: string;
  readonly port: number;
  /** New connections use these certificates; existing ones are not affected. */
  reload(tls: ListenOptions["tls"]): void;
  /** Closes the port and all connections. Further calls do nothing. */
  close(): Promise<void>;
}

/** Clients give up idle connections sooner than this, so none of their requests meets one that is being closed. */
const timeouts = { requestHeadMs: 30_000, idleMs: 15 * 60_000, sendMs: 30 * 60_000 };
/** Only the bytes are limited, because impersonation needs one header for each group. */
const headBytesMax = 64 * 1024;
const protocols = {
  http1: { limits: { bytesMax: headBytesMax, headersMax: Infinity }, answersAfterEnd: true },
  http2: { limits: { streamsMax: 1_000, headerBlockBytesMax: headBytesMax, headerListBytesMax: headBytesMax } },
};
/** The connections of strangers and of users hold at most this much memory. */
const heldBytesMax = { strangers: 32 * 1024 * 1024, users: 1024 * 1024 * 1024 };

export async function listen(server: ApiServer, options: ListenOptions): Promise<Listener> {
  const { hostname, log } = options;
  const contextOf = ({ key, cert, clientCa }: ListenOptions["tls"]) => loadTlsContext({ key, cert, ca: clientCa });
  let context = contextOf(options.tls);
  const limits = new ListenerLimits(options.firstRequestMs);

  function onRequest(client: HttpClient, connection: LimitedConnection): OnRequest {
    const user = userOf(client);
    if (typeof user === "object") limits.promote(connection);
    const serve: Serve = async (request, isUpgrade) => {
      setRemoteAddress(request, client.address);
      if (user === "rejected") return server.refuse(request);
      const answer = await (isUpgrade ? server.upgrade(request, user) : server.handle(request, user));
      if (user === undefined && isAuthenticated(request)) limits.promote(connection);
      return answer;
    };
    return (head, stream) => {
      limits.connections.requested(connection);
      return new Exchange(head, stream, { serve, log });
    };
  }

  const http = listenHttp({
    at: { hostname, port: options.port },
    chooseTls: () => ({ type: "terminate", context, authority: "clients" }),
    onRequest,
    limits,
    timeouts,
    ...protocols,
  });
  return {
    hostname,
    port: http.port,
    reload: (tls) => void (context = contextOf(tls)),
    close: () => http.close(0),
  };
}

/** The user name is the subject's CN, and the groups are its O values. The result is undefined without a certificate. */
function userOf({ certificate }: HttpClient): CertificateUser | "rejected" | undefined {
  if (certificate?.presented === undefined) return undefined;
  if (certificate.failure !== undefined) return "rejected";
  const parsed = new X509Certificate(certificate.presented.toString());
  const { CN = [], O = [] } = parsed.toLegacyObject().subject ?? {};
  const [username] = [CN].flat();
  if (!username) return "rejected";
  return {
    username,
    groups: [O].flat(),
    publicKey: parsed.publicKey.export({ type: "spki", format: "pem" }).toString(),
  };
}

/** Strangers have limits of their own, so that they cannot cost a user a connection. */
class ListenerLimits {
  readonly connections: Connections<LimitedConnection>;
  readonly #strangers = new ClientLimits({ connectionsMax: Infinity, heldBytesMax: heldBytesMax.strangers });
  readonly #users = new ClientLimits({ connectionsMax: Infinity, heldBytesMax: heldBytesMax.users });

  constructor(firstRequestMs: number | undefined) {
    this.connections = new Connections({
      clock: systemClock,
      close: (connection) => connection.terminate(),
      firstRequestMs,
      openFilesMax: openFilesMax(),
      // A request may need a second file, towards a kubelet or a webhook.
      filesPerConnection: 2,
    });
  }

  add(connection: LimitedConnection): void {
    this.#strangers.add(connection);
    this.connections.add(connection.address, connection);
  }

  /** The connection has shown valid credentials. */
  promote(connection: LimitedConnection): void {
    if (!this.#strangers.delete(connection)) return;
    this.#users.add(connection);
    this.connections.authenticated(connection);
  }

  setHeld(connection: LimitedConnection, bytes: number): void {
    this.#strangers.setHeld(connection, bytes);
    this.#users.setHeld(connection, bytes);
  }

  delete(connection: LimitedConnection): void {
    this.#strangers.delete(connection);
    this.#users.delete(connection);
    this.connections.delete(connection);
  }
}
