/**
 * Here the Ingress accepts connections. `lib/http` does the TLS handshake and reads the requests of each connection,
 * and `IngressProxy.onRequest` routes them.
 */
import type { ClientLimits } from "#lib/http/index.ts";
import { type HttpServer, type HttpServerTls, listenHttp } from "#lib/http/io.ts";
import type { IngressProxy } from "./ingress.ts";

export interface ListenerOptions {
  readonly hostname: string;
  /** The node listens on this port. */
  readonly localPort: number;
  /** Clients connect to this port. For a Gateway, it can differ from `localPort`. */
  readonly port: number;
  /** The listener speaks plain HTTP if this is undefined. */
  readonly tls: HttpServerTls | undefined;
  /** All listeners of a process share the limits. */
  readonly limits: ClientLimits;
}

/** Opens one port of the node for Ingresses and Gateways. Throws if the port is taken. */
export function acceptConnections(proxy: IngressProxy, options: ListenerOptions): HttpServer {
  const { hostname, localPort, port, tls, limits } = options;
  return listenHttp({
    hostname,
    port: localPort,
    tls,
    limits,
    onRequest: ({ address, isSecure }) => proxy.onRequest({ address, isSecure, port, localPort }),
  });
}
