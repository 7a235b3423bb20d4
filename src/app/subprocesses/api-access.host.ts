/**
 * How a node's processes reach the API. On a server they use a socket in the data directory, without TLS. On a worker
 * they use the node's own API port, with a client certificate.
 */
import { type Client, createClient, type RequestMetrics } from "#api/client/index.ts";
import { createHttpsTransport, createSocketTransport } from "#api/client/io.ts";
import { userAgentOf } from "../config/version.ts";

export type ApiAccess =
  | { readonly type: "socket"; readonly path: string; readonly token: string }
  | {
      readonly type: "https";
      readonly server: string;
      readonly serverName: string;
      /** PEM, as are `cert` and `key`. */
      readonly ca: string;
      readonly cert: string;
      readonly key: string;
    };

/** Each node component has its own identity. */
export interface NodeCredentials {
  readonly kubelet: ApiAccess;
  readonly proxy: ApiAccess;
  readonly dns: ApiAccess;
}

/** @param program the product name in the User-Agent */
export function connectToApi(access: ApiAccess, program: string, metrics?: RequestMetrics): Client {
  const userAgent = userAgentOf(program);
  if (access.type === "socket") {
    return createClient({ transport: createSocketTransport(access), baseUrl: "http://kubernetes", userAgent, metrics });
  }
  return createClient({ transport: createHttpsTransport(access), baseUrl: access.server, userAgent, metrics });
}
