/**
 * The kubelet's TLS listener on port 10250. Client certificates are optional, and `server/access` authorizes each
 * request.
 */
import type { World } from "#lib/base/index.ts";
import { type RequestClient, serveRequests } from "#lib/http/io.ts";
import { identifyCertificate } from "#lib/pki/index.ts";
import type { TlsPeerIdentity } from "./access/kubelet-auth.ts";
import type { KubeletApi } from "./routes.ts";
import { openSessionTunnel } from "./session.ts";

/** An exec command is passed in the URL. The API server accepts 64 KiB, which can grow when it is re-encoded. */
const headBytesMax = 256 * 1024;
const heldBytesMax = 256 * 1024 * 1024;

export interface KubeletServerOptions extends KubeletTls {
  readonly world: World;
  readonly api: KubeletApi;
  readonly address: string;
  /** If 0, the kernel picks a free port. */
  readonly port: number;
}

/** All fields are PEM-encoded. During a CA rotation, a bundle holds both the old and the new CA. */
export interface KubeletTls {
  readonly certificate: string;
  readonly key: string;
  /** CA bundle that signs only API server client certificates and kubelet serving certificates. */
  readonly apiServerCa: string;
  /** CA bundle for all other clients. */
  readonly clientCa: string;
}

export interface KubeletServer {
  readonly port: number;
  /** New connections use these certificates. Existing ones lose access if their CA is no longer listed. */
  reload(tls: KubeletTls): void;
  close(): Promise<void>;
}

export async function serveKubelet(options: KubeletServerOptions): Promise<KubeletServer> {
  const { world, api } = options;
  let { apiServerCa } = options;
  const server = serveRequests({
    hostname: options.address,
    port: options.port,
    tls: materialOf(options),
    clock: world.clock,
    log: world.log,
    headBytesMax,
    heldBytesMax,
    onClient(client) {
      const peer = peerOf(client, apiServerCa);
      if (peer?.type === "apiServer") client.trust();
      return async (request, isUpgrade, exchange) => {
        const answer = await (isUpgrade ? api.upgrade(request, peer, exchange) : api.handle(request, peer, exchange));
        if (!(answer instanceof Response) || answer.ok) client.trust();
        if (!(answer instanceof Response)) return openSessionTunnel(answer);
        // A client presents its renewed certificate only on a new connection.
        if (peer !== undefined && answer.status === 401) client.shutDown();
        return isUpgrade ? withLength(answer) : answer;
      };
    },
  });
  return {
    ...server,
    reload(tls) {
      ({ apiServerCa } = tls);
      server.reload(materialOf(tls));
    },
  };
}

const materialOf = ({ certificate, key, apiServerCa, clientCa }: KubeletTls) => ({
  cert: certificate,
  key,
  ca: `${apiServerCa}\n${clientCa}`,
});

/**
 * A client certificate signed by `apiServerCa` identifies an API server, because that CA signs no other client
 * certificates.
 */
function peerOf({ certificate }: RequestClient, apiServerCa: string): TlsPeerIdentity {
  if (typeof certificate !== "object") return undefined;
  const { commonName, organizations: groups, publicKey, pem, notAfterMs, isTrusted } = certificate;
  const presented = { ...identifyCertificate(pem), pem, notAfterMs, isTrusted };
  if (certificate.isSignedBy(apiServerCa)) return { type: "apiServer", certificate: presented };
  return commonName ? { type: "user", username: commonName, groups, publicKey, certificate: presented } : undefined;
}

/** Adds a Content-Length, which the API server needs to read a rejected upgrade. */
async function withLength(refusal: Response): Promise<Response> {
  const body = await refusal.bytes();
  const headers = { "content-type": "text/plain; charset=utf-8", "content-length": String(body.length) };
  return new Response(body, { status: refusal.status, headers });
}
