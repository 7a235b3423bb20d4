/** TCP, TLS and HTTP upgrade helpers for reverse tunnels. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import {
  checkServerIdentity,
  connect as connectSecurely,
  type ConnectionOptions,
  createSecureContext,
  type SecureContext,
} from "node:tls";
import { type ByteStream, createByteReader, joinHostPort } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { formatHead, sendUpgrade } from "#lib/http/http1/index.ts";
import { unacknowledgedBytes } from "#lib/linux/io.ts";
import { byteStreamOf } from "#lib/socket/index.ts";
import { type Endpoint, serverOnlySni, tunnelProtocol } from "./protocol.ts";

/** All fields are in PEM. */
export interface ClientTls {
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
}

/** The kernel retransmits a lost SYN after one and three seconds. */
const connectMsMax = 4_000;
/**
 * Timeout for the HTTP upgrade. It is generous for two reasons. A relaying server responds only once it has connected
 * to the target node. Also, a restarted server receives all nodes' handshakes at once, and would never catch up if the
 * nodes gave up early and retried.
 */
const upgradeMsMax = 15_000;
/** Some NAT routers forget a connection after 30 seconds of inactivity. */
const keepAliveMs = 15_000;
const refusalBytesMax = 4096;

/** Returns the result of `work`, and destroys the socket if it fails or takes longer than `ms`. */
async function inTime<T>(socket: Socket, ms: number, work: Promise<T>): Promise<T> {
  const late = () => Object.assign(new Error(`no answer within ${ms / 1000} s`), { code: "ETIMEDOUT" });
  const timer = setTimeout(() => socket.destroy(late()), ms);
  try {
    return await work;
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

async function connected(socket: Socket): Promise<Socket> {
  socket.on("error", () => socket.destroy());
  await inTime(socket, connectMsMax, once(socket, "connect"));
  socket.setKeepAlive(true, keepAliveMs);
  return socket.setNoDelay(true);
}

export const connectTcp = async ({ address, port }: Endpoint): Promise<Socket> =>
  connected(connect({ host: address, port }));

/** Cached because a TLS context takes milliseconds to create. */
const contexts = new Cache<string, SecureContext>({
  name: "tunnel-tls-contexts",
  bytesMax: 1024 * 1024,
  ageMs: 10 * 60_000,
  bytesOf: () => 64 * 1024,
});

type ServerName = Pick<ConnectionOptions, "servername" | "checkServerIdentity">;

/** TLS options that connect only to a real server, never through a worker's forwarder. */
export const serverOnlyTlsOptions = {
  servername: serverOnlySni,
  checkServerIdentity: (_name, certificate) => checkServerIdentity("kubernetes", certificate),
} satisfies ServerName;

async function connectTls(
  { address, port }: Endpoint,
  name: ServerName,
  tls: ClientTls,
  handshakeMsMax = connectMsMax,
): Promise<Socket> {
  const secureContext = contexts.getOrCreate(tls.ca + (tls.cert ?? ""), () => createSecureContext(tls));
  const options = { host: address, port, ...name, secureContext, ALPNProtocols: ["http/1.1"] };
  const socket = connectSecurely({ ...options, rejectUnauthorized: true });
  await Promise.all([connected(socket), inTime(socket, handshakeMsMax, once(socket, "secureConnect"))]);
  return socket;
}

const succeeds = (connecting: Promise<Socket>): Promise<boolean> =>
  connecting.then(
    (socket) => {
      socket.destroy();
      return true;
    },
    () => false,
  );

export const isTcpReachable = (endpoint: Endpoint): Promise<boolean> => succeeds(connectTcp(endpoint));

/** Returns whether the endpoint presents a certificate for this name that is signed by `ca`. */
export const presentsCertificateFor = (
  endpoint: Endpoint,
  { name, ca }: { readonly name: string; readonly ca: string },
) => succeeds(connectTls(endpoint, { servername: name }, { ca }));

/** Replies with `nonce` to every connection. Rejects if the port is in use. */
export async function serveNonce({ address, port }: Endpoint, nonce: string): Promise<Disposable> {
  const server = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    socket.end(nonce, () => socket.destroy());
  });
  await once(server.listen(port, address), "listening");
  return { [Symbol.dispose]: () => void server.close() };
}

export async function respondsWithNonce(endpoint: Endpoint, nonce: string): Promise<boolean> {
  const socket = await connectTcp(endpoint).catch(() => undefined);
  if (socket === undefined) return false;
  const bytes = await inTime(socket, connectMsMax, createByteReader(byteStreamOf(socket).readable).read(nonce.length));
  socket.destroy();
  return new TextDecoder().decode(bytes) === nonce;
}

/** Returns whether the peer has acknowledged everything written to a socket. A closed socket has no descriptor. */
export const isAcknowledged = (fd: number | undefined): boolean => fd !== undefined && unacknowledgedBytes(fd) === 0;

export interface UpgradedConnection {
  readonly stream: ByteStream;
  /** Returns whether the other machine has acknowledged all that was written. */
  isAcknowledged(): boolean;
}

/** The server responded without upgrading the connection. */
export class UpgradeRejectedError extends Error {
  override readonly name = "UpgradeRejectedError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Opens a tunnel connection to a server's API. Rejects with UpgradeRejectedError or a socket error. */
export async function dialTunnel(server: Endpoint, path: string, tls: ClientTls): Promise<UpgradedConnection> {
  const socket = await connectTls(server, serverOnlyTlsOptions, tls, upgradeMsMax);
  const head = formatHead(`GET ${path} HTTP/1.1`, [
    ["host", joinHostPort(server.address, server.port)],
    ["connection", "Upgrade"],
    ["upgrade", tunnelProtocol],
  ]);
  const stream = await inTime(socket, upgradeMsMax, askForUpgrade(socket, head));
  const descriptor = () => (socket as unknown as { readonly _handle?: { readonly fd: number } })._handle?.fd;
  return { stream, isAcknowledged: () => !socket.destroyed && isAcknowledged(descriptor()) };
}

async function askForUpgrade(socket: Socket, head: string): Promise<ByteStream> {
  const { response, stream } = await sendUpgrade(socket, head);
  if (response.status === 101) return stream;
  const length = Math.min(Number(response.headers.get("content-length")), refusalBytesMax);
  const body = await createByteReader(stream.readable).read(length);
  const status = (await new Response(body).json().catch(() => null)) as { readonly message?: string } | null;
  throw new UpgradeRejectedError(response.status, status?.message ?? `the server returned ${response.status}`);
}
