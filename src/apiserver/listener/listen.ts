/** Listens for clients: opens the TLS front and the inner HTTP server behind it. */
import type { Server } from "bun";
import { openFilesMax, systemClock } from "#lib/base/io.ts";
import { Connections, type ListenAddress, type Logger, reopenListener } from "#lib/base/index.ts";
import { wantsUpgrade } from "#lib/http/http1/index.ts";
import { isAuthenticated } from "../authenticated-requests.ts";
import { setRemoteAddress } from "../remote-address.ts";
import type { ApiServer } from "../types.ts";
import { sendHeadersEarly } from "./early-headers.ts";
import { openFront, type FrontSocket, type Identities } from "./front.ts";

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
  /** The inner server listens on this port of 127.0.0.1. It serves only the front. */
  readonly innerPort: number;
  /** New connections use these certificates; existing ones are not affected. */
  reload(tls: ListenOptions["tls"]): void;
  /** Closes the port and all connections. Further calls do nothing. */
  close(): Promise<void>;
}

const innerHostname = "127.0.0.1";

export async function listen(server: ApiServer, options: ListenOptions): Promise<Listener> {
  const identities: Identities = new Map();
  const connections = new Connections<FrontSocket>({
    clock: systemClock,
    close: (socket) => socket.terminate(),
    firstRequestMs: options.firstRequestMs,
    openFilesMax: openFilesMax(),
    // A client needs one socket of the front, and both ends of the connection to the inner server.
    filesPerConnection: 3,
  });
  const inner = openInner(server, identities, connections);
  const shared = { inner: { hostname: innerHostname, port: inner.port! }, identities, connections, server };
  const open = (address: ListenAddress, tls: ListenOptions["tls"]) =>
    openFront({ ...shared, address, tls, log: options.log });
  let front = open(options, options.tls);
  const { hostname, port } = front;
  /** These fronts are from before a reload. They accept no connections, but still have some. */
  const before: (typeof front)[] = [];
  return {
    hostname,
    port,
    innerPort: inner.port!,
    reload(tls) {
      before.push(front);
      front = reopenListener(front, { hostname, port }, (address) => open(address, tls));
    },
    async close() {
      for (const each of [front, ...before]) each.stop(true);
      await inner.stop(true);
    },
  };
}

function openInner(
  server: ApiServer,
  identities: Identities,
  connections: Connections<FrontSocket>,
): Server<undefined> {
  return Bun.serve({
    hostname: innerHostname,
    port: 0,
    http2: true,
    // The front has its own timeouts, and a quiet watch must stay open.
    idleTimeout: 0,
    // The limit is larger than `bodyBytesMax`, so that clients get the API server's Status and not Bun's response.
    maxRequestBodySize: 64 * 1024 * 1024,
    development: false,
    async fetch(request, http) {
      const source = http.requestIP(request);
      const identity = source === null ? undefined : identities.get(`${source.address}:${source.port}`);
      if (identity === undefined) return hangUp();
      if (!identity.isHttp2 && wantsUpgrade(request)) {
        identity.upgrade(request);
        return hangUp();
      }
      connections.requested(identity.socket);
      http.timeout(request, 0);
      setRemoteAddress(request, identity.address);
      if (identity.user === "rejected") return server.refuse(request);
      const response = await server.handle(request, identity.user);
      if (isAuthenticated(request)) connections.authenticated(identity.socket);
      return identity.isHttp2 ? sendHeadersEarly(response) : response;
    },
    error: () => new Response(null, { status: 500 }),
  });
}

/** Resets the connection without a response. Bun prints every error except one without a value. */
function hangUp(): Response {
  return new Response(new ReadableStream({ pull: (controller) => controller.error() }));
}
