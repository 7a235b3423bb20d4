/**
 * The listener of the kubelet server: TLS on port 10250. Clients may show a certificate; `server/access` decides what
 * they may do.
 *
 * It is node:https and not Bun.serve, because Bun's WebSockets cannot hold back a client whose pod is slow.
 */
import { createServer, type Server } from "node:https";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import { openFilesMax } from "#lib/base/io.ts";
import { Connections, streamOf, tlsCiphers, type World } from "#lib/base/index.ts";
import { formatHead } from "#lib/http/http1/index.ts";
import { byteStreamOf } from "#lib/socket/index.ts";
import type { Peer } from "./access/gate.ts";
import type { KubeletApi } from "./routes.ts";
import type { Session } from "./session.ts";
import { peerOf } from "./peer.ts";

/** The command of an exec is in the URL. The API server takes 64 KiB, which can grow when it encodes them again. */
const maxHeaderSize = 256 * 1024;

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

/** `KubeletClient` is the API for the owner of one connection. */
interface KubeletClient {
  handle(request: Request): Promise<Response>;
  upgrade(request: Request): Promise<Response | Session>;
}

export async function serveKubelet(options: KubeletServerOptions): Promise<KubeletServer> {
  const { world, api } = options;
  const sockets = new Set<Duplex>();
  const connections = new Connections<Duplex>({
    clock: world.clock,
    close: (socket) => void socket.destroy(),
    openFilesMax: openFilesMax(),
    filesPerConnection: 1,
  });
  let { apiServerCa } = options;
  const peers = new WeakMap<Duplex, { readonly peer: Peer }>();
  /** Call `clientOf` for each request. */
  const clientOf = (socket: Duplex): KubeletClient => {
    connections.requested(socket);
    let known = peers.get(socket);
    if (known === undefined) peers.set(socket, (known = { peer: peerOf(socket as TLSSocket, apiServerCa) }));
    const { peer } = known;
    const noteSuccess = <Answer extends Response | Session>(answer: Answer): Answer => {
      if (!(answer instanceof Response) || answer.ok) connections.authenticated(socket);
      return answer;
    };
    return {
      handle: async (request) => noteSuccess(await api.handle(request, peer)),
      upgrade: async (request) => noteSuccess(await api.upgrade(request, peer)),
    };
  };
  const server = createServer(
    { ...secureContext(options), requestCert: true, rejectUnauthorized: false, maxHeaderSize },
    (incoming, outgoing) =>
      void answer(clientOf(incoming.socket), incoming, outgoing).catch((error: unknown) => {
        world.log.warn("kubelet request failed", { path: incoming.url, error });
        outgoing.destroy();
      }),
  );
  // A followed log may be silent for hours.
  server.timeout = 0;
  server.requestTimeout = 0;
  server.headersTimeout = 0;
  server.keepAliveTimeout = 60_000;
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    connections.add(socket.remoteAddress ?? "", socket);
    socket.on("close", () => {
      sockets.delete(socket);
      connections.delete(socket);
    });
  });
  server.on("upgrade", (incoming: IncomingMessage, socket: Duplex, head: Buffer) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    socket.on("error", () => socket.destroy());
    void upgrade(clientOf(socket), incoming, { socket, head }).catch((error: unknown) => {
      world.log.warn("kubelet upgrade failed", { path: incoming.url, error });
      socket.destroy();
    });
  });
  await listen(server, options);
  const bound = server.address();
  return {
    port: typeof bound === "object" && bound ? bound.port : options.port,
    reload(tls) {
      ({ apiServerCa } = tls);
      server.setSecureContext(secureContext(tls));
    },
    close() {
      for (const socket of sockets) socket.destroy();
      return new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      });
    },
  };
}

const secureContext = ({ certificate, key, apiServerCa, clientCa }: KubeletTls) => ({
  cert: certificate,
  key,
  ca: [apiServerCa, clientCa],
  ciphers: tlsCiphers,
});

function listen(server: Server, { address, port }: KubeletServerOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, address, () => {
      server.off("error", reject);
      resolve();
    });
  });
}

/** Returns undefined if the target is no path. */
function requestOf(incoming: IncomingMessage, signal: AbortSignal): Request | undefined {
  if (!incoming.url?.startsWith("/")) return undefined;
  const headers = new Headers();
  for (let index = 0; index < incoming.rawHeaders.length; index += 2) {
    headers.append(incoming.rawHeaders[index]!, incoming.rawHeaders[index + 1]!);
  }
  const { method = "GET" } = incoming;
  // The body is read only when a route asks for it, and so after the client is known.
  const body = method === "POST" ? streamOf(incoming) : undefined;
  return new Request(`https://kubelet${incoming.url}`, { method, headers, body, signal });
}

async function answer(client: KubeletClient, incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
  const aborter = new AbortController();
  outgoing.on("close", () => aborter.abort());
  const request = requestOf(incoming, aborter.signal);
  const response = request ? await client.handle(request) : badRequest();
  const headers = Object.fromEntries(response.headers);
  // Clients without credentials keep no connection.
  outgoing.writeHead(response.status, response.status === 401 ? { ...headers, connection: "close" } : headers);
  // The client of a silent log gets its headers at once.
  outgoing.flushHeaders();
  if (!response.body) return void outgoing.end();
  const reader = response.body.getReader();
  aborter.signal.addEventListener("abort", () => void reader.cancel().catch(() => undefined));
  while (!aborter.signal.aborted) {
    const { done, value } = await reader.read();
    if (done) break;
    if (!outgoing.write(value)) await drained(outgoing, aborter.signal);
  }
  outgoing.end();
}

function drained(outgoing: ServerResponse, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    outgoing.once("drain", resolve);
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

const badRequest = (): Response => new Response("400 Bad Request\n", { status: 400 });

interface UpgradedConnection {
  readonly socket: Duplex;
  /** `head` has the bytes that came with the headers. */
  readonly head: Buffer;
}

async function upgrade(
  client: KubeletClient,
  incoming: IncomingMessage,
  { socket, head }: UpgradedConnection,
): Promise<void> {
  const request = requestOf(incoming, new AbortController().signal);
  const result = request ? await client.upgrade(request) : badRequest();
  if (result instanceof Response) {
    const body = await result.text();
    const refusal = formatHead(`HTTP/1.1 ${result.status} ${result.statusText || "Refused"}`, [
      ["Content-Type", "text/plain; charset=utf-8"],
      ["Content-Length", String(Buffer.byteLength(body))],
      ["Connection", "close"],
    ]);
    socket.end(refusal + body);
    return;
  }
  socket.write(formatHead("HTTP/1.1 101 Switching Protocols", result.headers));
  await result.serve(byteStreamOf(socket, head));
  socket.end();
}
