/**
 * One client connection to an HTTP listener. Its first bytes determine the protocol:
 *
 * ```
 * proxyHeader ──► hello ──► handshake ──► open: HTTP/1.1 or HTTP/2 within TLS
 *      │            └───────────────────► open: a tunnel for the client's own TLS
 *      └────────► preface ──────────────► open: HTTP/1.1 or HTTP/2
 * ```
 *
 * Only connections from a load balancer that must send a PROXY protocol header start in `proxyHeader`.
 */
import type { Socket, SocketHandler } from "bun";
import { clientAddressOf, concatBytes, type PerClientCounter, clientSubnetOf, TokenBucket } from "#lib/base/index.ts";
import { alpnList } from "#lib/socket/io.ts";
import { type ClientHello, readClientHello } from "../client-hello.ts";
import type { ClientCertificate, HttpClient, ClientHelloDecision } from "../client.ts";
import type { ConnectionLimits, LimitedConnection } from "../client-limits.ts";
import { Http1ServerConnection, type Http1ServerOptions } from "../http1/server-connection.ts";
import { Http2ServerConnection, type Http2ServerOptions } from "../http2/server-connection.ts";
import type { OnRequest, ServerConnection } from "../message.ts";
import { readProxyHeader } from "../proxy-protocol.ts";
import { fairScheduler, unauthenticatedClient } from "./fair-scheduler.ts";
import { HttpSocket } from "./http-socket.ts";

export interface DownstreamTimeouts {
  /** Timeout for the TLS handshake and for each request head. */
  readonly requestHeadMs: number;
  /** Timeout for a connection with no requests. */
  readonly idleMs: number;
  /** Timeout for a client that reads none of a pending response. */
  readonly sendMs: number;
}

export interface DownstreamOptions {
  readonly onRequest: (client: HttpClient, connection: LimitedConnection & { shutDown(): void }) => OnRequest;
  readonly http1?: Pick<Http1ServerOptions, "limits" | "answersAfterEnd">;
  readonly http2?: Pick<Http2ServerOptions, "limits">;
  /** If absent, the listener serves plain HTTP. */
  readonly chooseTls?: ((hello: ClientHello) => ClientHelloDecision) | undefined;
  /** Reports whether connections from the address must start with a PROXY protocol header. */
  readonly sendsProxyHeader?: ((address: string) => boolean) | undefined;
  /** Reports whether the address is a proxy for many clients. */
  readonly isShared?: ((address: string) => boolean) | undefined;
  readonly limits: ConnectionLimits;
  /** HTTP/2 stream counts by client network. */
  readonly streams: PerClientCounter;
  readonly streamsOfClientMax: number;
  readonly onClose: (connection: DownstreamConnection) => void;
}

const keepAliveMs = 30_000;
/** Time for a client to read the response to a rejected upload before its connection is reset. */
const refusalLingerMs = 1_000;
/** Start of the HTTP/2 client connection preface. */
const preface = "PRI * HTTP/2.0";
/** Input is processed in chunks of this size, and the client's time slice may end between them. */
const pieceBytes = 16 * 1024;
/** Memory accounted for a connection's TLS state and buffers. */
const tlsBytes = 8 * 1024;
/**
 * Allowed cancellation rate. A browser cancels all of a page's requests at once, and a gRPC client a few per second.
 */
const cancelRate = { burst: 200, perSecond: 50 };
const httpProtocols = alpnList("h2", "http/1.1");
const challengeProtocols = alpnList("acme-tls/1");

type Stage = "proxyHeader" | "hello" | "preface" | "handshake" | "open" | "closed";

export class DownstreamConnection implements LimitedConnection {
  address: string;
  isShared: boolean;
  readonly #options: DownstreamOptions;
  readonly #hasProxyHeader: boolean;
  #network: string;
  #socket: Socket<DownstreamConnection>;
  #stage: Stage;
  /** Set once a TLS handshake with this listener starts. */
  #tls: Extract<ClientHelloDecision, { context: unknown }> | undefined;
  #codec: ServerConnection | undefined;
  #http: HttpSocket | undefined;
  /** Input waiting for the client's next time slice, or for the rest of what the current stage needs. */
  #input: Uint8Array | undefined;
  #isDeferred = false;
  #isPausedEarly = false;
  #hasInputEnded = false;
  #isDraining = false;
  /** What the connection is waiting for. Each phase except `busy` has a timeout of the same name. */
  #phase: "requestHead" | "idle" | "send" | "busy" = "requestHead";
  #phaseSinceMs = performance.now();
  #writtenBytesAtCheck = 0;
  #heldBytes = 0;
  #discardedBytes = 0;

  constructor(socket: Socket<DownstreamConnection>, options: DownstreamOptions) {
    this.#socket = socket;
    this.#options = options;
    this.address = clientAddressOf(socket);
    this.#network = clientSubnetOf(this.address);
    this.#hasProxyHeader = options.sendsProxyHeader?.(this.address) ?? false;
    this.isShared = this.#hasProxyHeader || (options.isShared?.(this.address) ?? false);
    this.#stage = this.#hasProxyHeader ? "proxyHeader" : this.#firstStage;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, keepAliveMs);
  }

  /** Handlers for an accepted socket. After a TLS upgrade, that socket still reports the encrypted bytes. */
  static readonly plainHandlers: SocketHandler<DownstreamConnection> = {
    data: ({ data }, bytes) => {
      if (data.#tls === undefined) data.#received(bytes);
    },
    drain: ({ data }) => {
      if (data.#tls === undefined) data.#http?.drained();
    },
    end: ({ data }) => {
      if (data.#tls === undefined) data.#ended();
    },
    error: ({ data }) => {
      if (data.#tls === undefined) data.terminate();
    },
    close: ({ data }) => data.#closed(),
  };

  static readonly #tlsHandlers: SocketHandler<DownstreamConnection> = {
    handshake: (socket, isComplete) => socket.data.#onHandshake(socket, isComplete),
    data: ({ data }, bytes) => data.#received(bytes),
    drain: ({ data }) => data.#http?.drained(),
    end: ({ data }) => data.#ended(),
    error: ({ data }) => data.terminate(),
    close: ({ data }) => data.#closed(),
  };

  get fd(): number | undefined {
    return this.#stage === "closed" ? undefined : (this.#socket as unknown as { readonly fd: number }).fd;
  }

  /** Closes the connection if the current phase has timed out. */
  checkTimeouts(nowMs: number, timeouts: DownstreamTimeouts): void {
    const codec = this.#codec;
    const writtenBytes = this.#http?.writtenBytes ?? 0;
    const hasWritten = writtenBytes !== this.#writtenBytesAtCheck;
    this.#writtenBytesAtCheck = writtenBytes;
    const isStalled = (codec?.unsentBytes ?? 0) > 0 && !hasWritten;
    const awaitsHead = codec === undefined || codec.hasPartialHead;
    const phase = isStalled ? "send" : awaitsHead ? "requestHead" : codec.isIdle ? "idle" : "busy";
    // A connection with short requests looks idle at every check, so any write restarts the idle timeout.
    if (phase !== this.#phase || (phase === "idle" && hasWritten)) {
      this.#phase = phase;
      this.#phaseSinceMs = nowMs;
    }
    if (phase === "busy" || nowMs - this.#phaseSinceMs < timeouts[`${phase}Ms`]) return;
    if (phase === "idle") this.shutDown();
    else this.terminate();
  }

  /** Tells the client to send further requests on a new connection. */
  drain(): void {
    this.#isDraining = true;
    this.#codec?.drain();
    this.#http?.flush();
  }

  /** Closes the connection once in-flight requests have finished. */
  shutDown(): void {
    this.#codec?.shutDown();
    this.#http?.flush();
  }

  terminate(): void {
    this.#socket.terminate();
    this.#closed();
  }

  // --- Input

  #received(bytes: Uint8Array): void {
    this.#options.limits.received?.(this, bytes.length);
    if (this.#stage === "closed") return;
    if (this.#http?.isEnding) return this.#discard(bytes);
    this.#input = this.#input === undefined ? bytes : concatBytes([this.#input, bytes]);
    if (this.#isDeferred) this.#throttle();
    else this.#read();
  }

  /**
   * Discards the rest of a rejected upload. Stops reading from an unauthenticated client, because each read costs
   * memory and CPU time.
   */
  #discard(bytes: Uint8Array): void {
    const wasWithinLimit = this.#discardedBytes <= pieceBytes;
    this.#discardedBytes += bytes.length;
    if (!wasWithinLimit || this.#discardedBytes <= pieceBytes || !this.#isUnauthenticated) return;
    this.#socket.pause();
    setTimeout(() => this.terminate(), refusalLingerMs).unref();
  }

  get #isUnauthenticated(): boolean {
    return this.#options.limits.isUnauthenticated?.(this) ?? false;
  }

  /** Processes input until the client's time slice is used up. */
  readonly #read = (): void => {
    this.#isDeferred = false;
    for (let canContinue = true; canContinue && this.#input !== undefined;) {
      const client = this.#isUnauthenticated ? unauthenticatedClient(this.#network) : this.#network;
      if (!fairScheduler.hasTime(client)) {
        this.#isDeferred = true;
        fairScheduler.defer(client, this.#read);
        break;
      }
      canContinue = fairScheduler.charge(client, () => this.#readPiece(this.#input!));
    }
    this.#throttle();
    if (this.#hasInputEnded && !this.#isDeferred) this.#ended();
  };

  /** Returns false if the current stage needs more input. */
  #readPiece(input: Uint8Array): boolean {
    switch (this.#stage) {
      case "open":
        this.#http!.received(this.#take(input, this.#http!.isEnding ? input.length : pieceBytes));
        return true;
      case "proxyHeader":
        return this.#readProxyHeader(input);
      case "hello":
        return this.#readHello(input);
      case "preface":
        return this.#readPreface(input);
      case "handshake":
      case "closed":
        return false;
    }
  }

  #take(input: Uint8Array, count: number): Uint8Array {
    const isAll = count >= input.length;
    this.#input = isAll ? undefined : input.subarray(count);
    return isAll ? input : input.subarray(0, count);
  }

  #throttle(): void {
    const http = this.#http;
    const isThrottled = (this.#input?.length ?? 0) > pieceBytes;
    if (http === undefined) {
      this.#setPausedEarly(this.#isDeferred);
      return this.#account();
    }
    if (!isThrottled && !http.isThrottled) return;
    http.isThrottled = isThrottled;
    http.changed();
  }

  /** Pauses or resumes the socket before HTTP has started, while there is no writer to do so. */
  #setPausedEarly(isPaused: boolean): void {
    if (isPaused === this.#isPausedEarly || this.#stage === "closed") return;
    this.#isPausedEarly = isPaused;
    if (isPaused) this.#socket.pause();
    else this.#socket.resume();
  }

  #ended(): void {
    this.#hasInputEnded = this.#isDeferred;
    if (this.#isDeferred) return;
    if (this.#http === undefined) this.#socket.end();
    else this.#http.ended();
  }

  #closed(): void {
    if (this.#stage === "closed") return;
    this.#stage = "closed";
    this.#input = undefined;
    this.#options.onClose(this);
    this.#http?.lost(clientGone);
  }

  readonly #account = (): void => {
    const bytes = (this.#codec?.heldBytes ?? 0) + (this.#input?.length ?? 0) + (this.#tls ? tlsBytes : 0);
    if (bytes === this.#heldBytes) return;
    this.#heldBytes = bytes;
    this.#options.limits.setHeld(this, bytes);
  };

  // --- The stages

  get #peer(): Pick<HttpClient, "address" | "hasProxyHeader"> {
    return { address: this.address, hasProxyHeader: this.#hasProxyHeader };
  }

  get #firstStage(): Stage {
    return this.#options.chooseTls ? "hello" : "preface";
  }

  #readProxyHeader(input: Uint8Array): boolean {
    const header = readProxyHeader(input);
    if (header === "invalid") this.terminate();
    if (typeof header === "string") return false;
    this.#take(input, header.length);
    this.#stage = this.#firstStage;
    const { limits, isShared } = this.#options;
    limits.delete(this);
    this.#heldBytes = 0;
    this.address = header.source ?? this.address;
    this.#network = clientSubnetOf(this.address);
    this.isShared = isShared?.(this.address) ?? false;
    limits.add(this);
    return true;
  }

  #readPreface(input: Uint8Array): boolean {
    const start = Buffer.from(input.subarray(0, preface.length)).toString("latin1");
    if (start !== preface && preface.startsWith(start)) return false;
    this.#beginHttp(start === preface, { ...this.#peer, isSecure: false });
    return true;
  }

  #readHello(input: Uint8Array): boolean {
    const hello = readClientHello(input);
    if (hello === "incomplete") return false;
    const choice: ClientHelloDecision = hello === "invalid" ? { type: "refuse" } : this.#options.chooseTls!(hello);
    if (choice.type === "refuse") this.terminate();
    else if (choice.type === "tunnel") this.#beginTunnel((hello as ClientHello).serverName);
    else this.#beginHandshake(choice, this.#take(input, input.length));
    return true;
  }

  #beginHandshake(choice: Extract<ClientHelloDecision, { context: unknown }>, hello: Uint8Array): void {
    this.#setPausedEarly(false);
    this.#stage = "handshake";
    this.#tls = choice;
    this.#options.limits.handshaking?.(this);
    // Bun supports these options for node:tls, but omits them from its types.
    const options = {
      isServer: true,
      initialData: hello,
      data: this,
      socket: DownstreamConnection.#tlsHandlers,
      tls: {
        secureContext: choice.context,
        requestCert: choice.type === "terminate" && choice.authority !== undefined,
        rejectUnauthorized: false,
        ALPNProtocols: choice.type === "challenge" ? challengeProtocols : httpProtocols,
      },
    };
    try {
      [, this.#socket] = this.#socket.upgradeTLS(options);
    } catch {
      // The client closed the connection while waiting for its time slice.
      this.terminate();
    }
  }

  #onHandshake(socket: Socket<DownstreamConnection>, isComplete: boolean): void {
    if (this.#stage !== "handshake") return;
    this.#socket = socket;
    const choice = this.#tls!;
    if (!isComplete || choice.type === "challenge") return void socket.end();
    const certificate = choice.authority === undefined ? undefined : certificateOf(socket, choice.authority);
    if (choice.needsCertificate && certificate?.failure !== undefined) return this.terminate();
    this.#beginHttp(socket.alpnProtocol === "h2", { ...this.#peer, isSecure: true, certificate });
    this.#read();
  }

  #beginHttp(isHttp2: boolean, client: HttpClient): void {
    const { onRequest, http1, http2, streams, streamsOfClientMax } = this.#options;
    const common = { onRequest: onRequest(client, this), onChange: () => this.#http!.changed() };
    if (this.#stage === "closed") return;
    const writeDirectly = (bytes: Uint8Array) => this.#http!.writeDirectly(bytes);
    if (!isHttp2) return this.#begin(new Http1ServerConnection({ ...common, ...http1, writeDirectly }));
    const cancels = new TokenBucket(cancelRate, performance.now());
    const slots = this.isShared
      ? undefined
      : {
          take: () => streams.take(this.#network, streamsOfClientMax),
          giveBack: () => streams.giveBack(this.#network),
        };
    this.#begin(
      new Http2ServerConnection({ ...common, ...http2, slots, mayCancel: () => cancels.take(performance.now()) }),
    );
  }

  #beginTunnel(serverName: string): void {
    const onRequest = this.#options.onRequest({ ...this.#peer, isSecure: true }, this);
    const codec = new Http1ServerConnection({ onRequest, onChange: () => this.#http!.changed() });
    this.#begin(codec);
    codec.openTunnel({ method: "CONNECT", authority: serverName, target: "/", headers: [], hasBody: false });
  }

  #begin(codec: ServerConnection): void {
    this.#setPausedEarly(false);
    this.#stage = "open";
    this.#codec = codec;
    this.#http = new HttpSocket(codec, this.#account);
    this.#http.open(this.#socket);
    if (this.#isDraining) codec.drain();
    this.#http.changed();
  }
}

const clientGone = new Error("the client closed the connection");

function certificateOf(socket: Socket<DownstreamConnection>, authority: string): ClientCertificate {
  const presented = socket.getPeerX509Certificate() ?? undefined;
  if (presented === undefined) return { authority, presented, failure: "no certificate" };
  const failure = socket.authorized ? undefined : (socket.getAuthorizationError()?.message ?? "not trusted");
  return { authority, presented, failure };
}
