/**
 * Accepts TLS connections with HTTP/1.1 and HTTP/2, and passes their requests to the API server
 * (docs/internals/api-server.md#the-listener).
 */
import type { ConnectionUsage, Logger } from "#lib/base/index.ts";
import { hostMemoryBytes, systemClock } from "#lib/base/io.ts";
import { type RequestClient, serveRequests } from "#lib/http/io.ts";
import { identifyCertificate } from "#lib/pki/index.ts";
import { setConnection } from "../remote-address.ts";
import type { ApiServer, CertificateUser } from "../types.ts";

export interface ListenOptions {
  readonly hostname: string;
  /** With 0, the kernel chooses a free port. */
  readonly port: number;
  /** All in PEM. `clientCa` is the CA for client certificates. */
  readonly tls: { readonly key: string; readonly cert: string; readonly clientCa: string };
  readonly log: Logger;
  /** See `Connections`. */
  readonly firstRequestMs?: number;
  /** Maximum memory held by authenticated connections. */
  readonly heldBytesMax?: number;
}

export interface Listener {
  readonly hostname: string;
  readonly port: number;
  connectionUsage(): ConnectionUsage;
  /** New connections use these certificates. Existing ones lose access if their CA is not in `clientCa`. */
  reload(tls: ListenOptions["tls"]): void;
  /** Closes the port and all connections. Further calls do nothing. */
  close(): Promise<void>;
}

const materialOf = ({ key, cert, clientCa }: ListenOptions["tls"]) => ({ key, cert, ca: clientCa });

export async function listen(server: ApiServer, options: ListenOptions): Promise<Listener> {
  const http = serveRequests({
    heldBytesMax: Math.min(1024 * 1024 * 1024, hostMemoryBytes() / 8),
    ...options,
    tls: materialOf(options.tls),
    clock: systemClock,
    headBytesMax: 64 * 1024,
    onClient(client) {
      const user = userOf(client);
      if (typeof user === "object") client.trust();
      return async (request, isUpgrade, exchange) => {
        setConnection(request, client, exchange);
        if (user === "rejected") return server.refuse(request);
        return isUpgrade ? server.upgrade(request, user) : server.handle(request, user);
      };
    },
  });
  return { ...http, hostname: options.hostname, reload: (tls) => http.reload(materialOf(tls)) };
}

/** The username is the subject's CN, and the groups are its O values. Returns undefined without a certificate. */
function userOf({ certificate }: RequestClient): CertificateUser | "rejected" | undefined {
  if (typeof certificate !== "object") return certificate;
  const { commonName, organizations, publicKey, notAfterMs, pem, isTrusted } = certificate;
  if (!commonName) return "rejected";
  const presented = { ...identifyCertificate(pem), pem, notAfterMs, isTrusted };
  return { username: commonName, groups: organizations, publicKey, certificate: presented };
}
