/**
 * The listener of the kubelet server: TLS on port 10250. Clients may show a certificate; `server/access` decides what
 * they may do.
 */
import type { World } from "#lib/base/index.ts";
import { type RequestClient, serveRequests } from "#lib/http/io.ts";
import type { Peer } from "./access/gate.ts";
import type { KubeletApi } from "./routes.ts";
import { tunnelOf } from "./session.ts";

/** The command of an exec is in the URL. The API server takes 64 KiB, which can grow when it encodes them again. */
const headBytesMax = 256 * 1024;
const heldBytesMax = 256 * 1024 * 1024;

export interface KubeletServerOptions extends KubeletTls {
  readonly world: World;
  readonly api: KubeletApi;
  readonly address: string;
  /** With 0, the kernel chooses a free port. */
  readonly port: number;
}

/** All fields are in PEM. There are two authorities of a kind while one replaces the other. */
export interface KubeletTls {
  readonly certificate: string;
  readonly key: string;
  /** These authorities sign only certificates of API servers and of kubelets, which are no clients. */
  readonly apiServerCa: string;
  /** `clientCa` has the authorities of all other clients. */
  readonly clientCa: string;
}

export interface KubeletServer {
  readonly port: number;
  /** New connections use these certificates; existing ones are not affected. */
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
      return async (request, isUpgrade) => {
        const answer = await (isUpgrade ? api.upgrade(request, peer) : api.handle(request, peer));
        if (!(answer instanceof Response) || answer.ok) client.trust();
        if (!(answer instanceof Response)) return tunnelOf(answer);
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

/** The authorities in `apiServerCa` sign client certificates of API servers only, so they are their identity. */
function peerOf({ certificate }: RequestClient, apiServerCa: string): Peer {
  if (typeof certificate !== "object") return undefined;
  const authorities = apiServerCa.match(/-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g) ?? [];
  if (authorities.some((pem) => certificate.isSignedBy(pem))) return { type: "apiServer" };
  const { commonName, organizations, publicKey } = certificate;
  return commonName ? { type: "user", username: commonName, groups: organizations, publicKey } : undefined;
}

/** The API server reads the refusal of an upgrade by its length. */
async function withLength(refusal: Response): Promise<Response> {
  const body = await refusal.bytes();
  const headers = { "content-type": "text/plain; charset=utf-8", "content-length": String(body.length) };
  return new Response(body, { status: refusal.status, headers });
}
