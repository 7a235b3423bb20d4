/**
 * Bun's HTTP server does not expose client certificates. So this TLS front terminates TLS itself, reads the
 * user from the certificate, and pipes the plain bytes (HTTP/1.1 or h2) to an inner HTTP server on loopback:
 *
 *     handshake ─► head ─┬─ Upgrade: … ─► tunnel (served here, bytes relayed to the kubelet)
 *                        └─ else ───────► piped to the inner server
 *
 * A later request of an HTTP/1.1 connection may want an upgrade, too. The inner server then gives the connection back.
 *
 * The inner server finds the user of a connection in `identities`, by the connection's source address and port. The
 * entry exists from before the first byte until the socket is closed. The inner server refuses all other connections.
 */
import { STATUS_CODES } from "node:http";
import { X509Certificate } from "node:crypto";
import type { Socket, TCPSocketListener } from "bun";
import { Connections, type ListenAddress, type Logger, tlsCiphers, clientAddressOf } from "#lib/base/index.ts";
import { formatHead, readUpgradeRequest, type UpgradeRequest, wantsUpgrade } from "#lib/http/http1/index.ts";
import { alpnList, BufferedWriter } from "#lib/socket/io.ts";
import { isAuthenticated } from "../authenticated-requests.ts";
import { setRemoteAddress } from "../remote-address.ts";
import type { ApiServer, Tunnel, CertificateUser } from "../types.ts";

export interface FrontOptions {
  readonly address: ListenAddress;
  readonly tls: { readonly key: string; readonly cert: string; readonly clientCa: string };
  readonly inner: { readonly hostname: string; readonly port: number };
  readonly identities: Identities;
  readonly server: ApiServer;
  readonly log: Logger;
  readonly connections: Connections<FrontSocket>;
}

/** The map has the user of each inner connection, by the `address:port` of its source. */
export type Identities = Map<string, Identity>;

export interface Identity {
  /** The user is undefined without a client certificate, and `rejected` with a certificate of another authority. */
  readonly user: CertificateUser | "rejected" | undefined;
  readonly isHttp2: boolean;
  /** This is the address of the client. */
  readonly address: string;
  readonly socket: FrontSocket;
  /** Gives the connection back to the front, which serves this request. */
  upgrade(request: Request): void;
}

const keepAliveMs = 30_000;
/** After the client has closed its direction, the front waits this long for a response, and for its next bytes. */
const responseStartMs = 30_000;
const responsePauseMs = 500;

type State =
  | { readonly type: "handshake" }
  | { readonly type: "head" }
  | { readonly type: "connecting" }
  | { readonly type: "piping"; readonly inner: BufferedWriter; readonly socket: Socket<InnerData> }
  | { readonly type: "tunnel"; readonly writer: WritableStreamDefaultWriter<Uint8Array> | undefined }
  | { readonly type: "closed" };

interface ClientData {
  readonly address: string;
  state: State;
  user: Identity["user"];
  /** These bytes arrived before the inner connection or tunnel exists. */
  early: Uint8Array[];
  output: BufferedWriter;
  /** The signal is aborted when the connection is closed. */
  readonly gone: AbortController;
  /** The client has closed its direction. */
  hasEnded: boolean;
  /** The client has sent bytes, and no response bytes have followed yet. */
  awaitsResponse: boolean;
  cancelLinger: (() => void) | undefined;
}

export type FrontSocket = Socket<ClientData>;

interface InnerData {
  key: string;
  output: BufferedWriter;
}

export function openFront(options: FrontOptions): TCPSocketListener<ClientData> {
  const { connections } = options;
  return Bun.listen<ClientData>({
    ...options.address,
    allowHalfOpen: true,
    tls: {
      key: options.tls.key,
      cert: options.tls.cert,
      ca: options.tls.clientCa,
      requestCert: true,
      ciphers: tlsCiphers,
      rejectUnauthorized: false,
      ALPNProtocols: alpnList("h2", "http/1.1"),
    },
    socket: {
      open(socket) {
        socket.data = {
          state: { type: "handshake" },
          address: clientAddressOf(socket),
          user: undefined,
          early: [],
          output: new BufferedWriter(socket, {
            onFull: () => pauseSource(socket),
            onDrained: () => resumeSource(socket),
          }),
          gone: new AbortController(),
          hasEnded: false,
          awaitsResponse: true,
          cancelLinger: undefined,
        };
        connections.add(socket.data.address, socket);
        socket.setNoDelay(true);
        socket.setKeepAlive(true, keepAliveMs);
      },
      handshake(socket) {
        if (socket.data.state.type !== "handshake") return;
        socket.data.user = userOf(socket);
        socket.data.state = { type: "head" };
        advance(options, socket);
      },
      data(socket, chunk) {
        const { state } = socket.data;
        if (state.type === "piping") {
          socket.data.awaitsResponse = true;
          return state.inner.write(chunk);
        }
        if (state.type === "tunnel" && state.writer !== undefined) return feed(socket, state.writer, chunk);
        if (state.type === "closed") return;
        socket.data.early.push(chunk.slice());
        if (state.type === "head") advance(options, socket);
        else socket.pause();
      },
      drain: (socket) => socket.data.output.drained(),
      end(socket) {
        const { data } = socket;
        data.hasEnded = true;
        if (data.state.type === "piping") lingerAfterEnd(socket);
        else if (data.state.type === "tunnel") data.state.writer?.close().catch(() => {});
        else if (data.state.type !== "connecting") socket.end();
      },
      error(socket) {
        socket.terminate();
      },
      close(socket) {
        const { data } = socket;
        connections.delete(socket);
        const { state } = data;
        data.state = { type: "closed" };
        data.output.closed();
        data.cancelLinger?.();
        data.gone.abort();
        if (state.type === "piping") state.socket.terminate();
        if (state.type === "tunnel") state.writer?.abort().catch(() => {});
      },
    },
  });
}

/** The user name is the subject's CN, the groups are its O values. */
function userOf(socket: FrontSocket): Identity["user"] {
  const certificate = socket.getPeerCertificate() as unknown as PeerCertificate | null;
  const subject = certificate?.subject;
  if (subject === undefined || subject === null) return undefined;
  if (!socket.authorized) return "rejected";
  const [username] = strings(subject["CN"]);
  if (username === undefined || username === "") return "rejected";
  const publicKey = new X509Certificate(certificate!.raw).publicKey.export({ type: "spki", format: "pem" }).toString();
  return { username, groups: strings(subject["O"]), publicKey };
}

interface PeerCertificate {
  readonly subject?: Record<string, unknown>;
  /** The certificate is in DER. */
  readonly raw: Uint8Array;
}

function strings(value: unknown): readonly string[] {
  if (Array.isArray(value)) return value.filter((each) => typeof each === "string");
  return typeof value === "string" ? [value] : [];
}

function advance(options: FrontOptions, socket: FrontSocket): void {
  const { data } = socket;
  if (data.early.length === 0) return;
  const isHttp1 = socket.alpnProtocol !== "h2";
  if (isHttp1) {
    const bytes = joined(data);
    const head = readUpgradeRequest(bytes);
    if (head === "incomplete") return;
    if (head !== "invalid" && wantsUpgrade(head)) {
      data.early = [bytes.subarray(head.length)];
      void upgrade(options, socket, head);
      return;
    }
  }
  void pipe(options, socket);
}

function joined(data: ClientData): Uint8Array {
  const bytes = data.early.length === 1 ? data.early[0]! : Buffer.concat(data.early);
  data.early = [bytes];
  return bytes;
}

async function pipe(options: FrontOptions, socket: FrontSocket): Promise<void> {
  const { inner, identities, log } = options;
  const { data } = socket;
  const isPiping = () => data.state.type === "piping";
  data.state = { type: "connecting" };
  socket.pause();
  try {
    await Bun.connect<InnerData>({
      ...inner,
      allowHalfOpen: true,
      socket: {
        open(upstream) {
          const key = `${upstream.localAddress}:${upstream.localPort}`;
          const output = new BufferedWriter(upstream, {
            onFull: () => void socket.pause(),
            onDrained: () => void socket.resume(),
          });
          upstream.data = { key, output };
          if (data.state.type === "closed") return upstream.terminate();
          upstream.setNoDelay(true);
          // The entry must exist before the first byte, since the inner server looks up the user with each request.
          identities.set(key, {
            user: data.user,
            isHttp2: socket.alpnProtocol === "h2",
            address: socket.data.address,
            socket,
            upgrade: ({ method, url, headers }) => {
              const { pathname, search } = new URL(url);
              if (isPiping()) void upgrade(options, socket, { method, target: pathname + search, headers });
            },
          });
          data.state = { type: "piping", inner: output, socket: upstream };
          for (const chunk of data.early) output.write(chunk);
          data.early = [];
          socket.resume();
          if (data.hasEnded) lingerAfterEnd(socket);
        },
        data(_upstream, chunk) {
          data.awaitsResponse = false;
          data.output.write(chunk);
          if (data.hasEnded) lingerAfterEnd(socket);
        },
        drain: (upstream) => upstream.data.output.drained(),
        end() {
          if (isPiping()) data.output.end();
        },
        error: (upstream) => void upstream.terminate(),
        close(upstream) {
          identities.delete(upstream.data.key);
          upstream.data.output.closed();
          if (isPiping()) data.output.end();
        },
      },
    });
  } catch (error) {
    log.error("the inner server cannot be reached", { error });
    socket.terminate();
  }
}

/**
 * The inner server closes a connection as soon as the client has closed its direction, even before the response. Some
 * clients do that after their request and still expect the response. Others are gone, and must not keep a watch open.
 * The front cannot tell the two apart, so it forwards the end when the response has paused. With h2, only clients that
 * are gone close their direction.
 */
function lingerAfterEnd(socket: FrontSocket): void {
  const { data } = socket;
  data.cancelLinger?.();
  const { state } = data;
  if (state.type !== "piping") return;
  if (socket.alpnProtocol === "h2") return state.inner.end();
  const timer = setTimeout(
    () => (data.output.isFull ? lingerAfterEnd(socket) : state.inner.end()),
    data.awaitsResponse ? responseStartMs : responsePauseMs,
  );
  data.cancelLinger = () => clearTimeout(timer);
}

/** Pauses the inner connection until the client has read. */
function pauseSource(socket: FrontSocket): void {
  const { state } = socket.data;
  if (state.type === "piping") state.socket.pause();
}

function resumeSource(socket: FrontSocket): void {
  const { state } = socket.data;
  if (state.type === "piping") state.socket.resume();
}

type UpgradeHead = Pick<UpgradeRequest, "method" | "target" | "headers">;

async function upgrade(options: FrontOptions, socket: FrontSocket, head: UpgradeHead): Promise<void> {
  const { data } = socket;
  const { log } = options;
  data.state = { type: "connecting" };
  socket.pause();
  try {
    const answer = await answerUpgrade(options, socket, head);
    if (socket.data.state.type === "closed") {
      if (!(answer instanceof Response)) await answer.stream.readable.cancel();
      return;
    }
    if (answer instanceof Response) await refuse(socket, answer);
    else await join(socket, answer);
  } catch (error) {
    log.warn("an upgraded connection failed", { error, target: head.target.split("?", 1)[0] });
    socket.terminate();
  }
}

async function answerUpgrade(
  { server, connections }: FrontOptions,
  socket: FrontSocket,
  head: UpgradeHead,
): Promise<Response | Tunnel> {
  const { data } = socket;
  connections.requested(socket);
  const host = head.headers.get("host") ?? "kubernetes";
  let request: Request;
  try {
    request = new Request(`https://${host}${head.target}`, {
      method: head.method,
      headers: head.headers,
      signal: data.gone.signal,
    });
  } catch {
    return new Response("bad request\n", { status: 400 });
  }
  setRemoteAddress(request, data.address);
  if (data.user === "rejected") return server.refuse(request);
  const answer = await server.upgrade(request, data.user);
  if (isAuthenticated(request)) connections.authenticated(socket);
  return answer;
}

/** The body may have no end, for example that of a watch. Without a length, it ends with the connection. */
async function refuse({ data }: FrontSocket, response: Response): Promise<void> {
  const headers = new Headers(response.headers);
  headers.set("connection", "close");
  const { output } = data;
  output.write(
    Buffer.from(formatHead(`HTTP/1.1 ${response.status} ${STATUS_CODES[response.status] ?? ""}`, headers), "latin1"),
  );
  for await (const chunk of response.body ?? []) {
    if (output.isClosed) break;
    output.write(chunk);
    await data.output.whenDrained();
  }
  output.end();
}

/** Relays bytes until both directions are closed. Each sender waits for the other reader. */
async function join(socket: FrontSocket, { headers, stream }: Tunnel): Promise<void> {
  const { data } = socket;
  const writer = stream.writable.getWriter();
  data.state = { type: "tunnel", writer };
  data.output.write(Buffer.from(formatHead("HTTP/1.1 101 Switching Protocols", headers), "latin1"));
  for (const chunk of data.early) feed(socket, writer, chunk);
  data.early = [];
  if (data.hasEnded) writer.close().catch(() => {});
  else if ((writer.desiredSize ?? 0) > 0) socket.resume();
  try {
    for await (const chunk of stream.readable) {
      if (data.output.isClosed) break;
      data.output.write(chunk);
      await data.output.whenDrained();
    }
  } finally {
    data.output.end();
    writer.abort().catch(() => {});
  }
}

function feed(socket: FrontSocket, writer: WritableStreamDefaultWriter<Uint8Array>, chunk: Uint8Array): void {
  if (chunk.length === 0) return;
  writer.write(chunk.slice()).catch(() => socket.terminate());
  if ((writer.desiredSize ?? 0) > 0) return;
  socket.pause();
  writer.ready.then(
    () => socket.resume(),
    () => socket.terminate(),
  );
}
