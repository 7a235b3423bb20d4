/**
 * One end of a connection between two members.
 *
 * ```
 * connecting ─► securing ─► greeting ─► open ─► closed      (any state can go to closed)
 * ```
 *
 * `securing` is the mutual TLS handshake. In `greeting`, each end sends `hello` once it has accepted the other. Bun
 * reports a TLS connection as open before the handshake, and a handshake as successful even with an invalid
 * certificate, so the certificate is verified here before any data is read or written.
 */
import type { Socket, SocketHandler } from "bun";
import type { X509Certificate } from "node:crypto";
import { type Cancel, errorMessage, formatVersions, type World } from "#lib/base/index.ts";
import { isIssuedBy, SocketWriter } from "#lib/socket/io.ts";
import type { MemberId } from "#store/raft/index.ts";
import { PeerFrameQueue, PeerFrameReader } from "./peer-frame.ts";
import type { PeerFrameKind } from "./peer-frame.ts";

/** Close reason when another node only probed whether the port is reachable. */
export const closedInHandshakeReason = "the peer closed the connection during the handshake";
const untrusted = "the CA of the peer's certificate is no longer trusted";

export interface PeerTls {
  /** The peer CA certificate, in PEM. This CA signs only member certificates. */
  readonly ca: string;
  /** PEM certificate with the subject and names from `peerCertificate`. */
  readonly cert: string;
  readonly key: string;
}

export type PeerPurpose = "messages" | "snapshot";

export interface PeerConnectionOptions {
  readonly world: Pick<World, "clock">;
  readonly clusterId: string;
  readonly memberId: MemberId;
  /** The member expected at the other end, or undefined to accept any other member of the cluster. */
  readonly expected: MemberId | undefined;
  /** Undefined for inbound connections, where the peer chooses. */
  readonly purpose: PeerPurpose | undefined;
  /** Returns the CAs that are trusted now, in PEM. */
  readonly trustedCas: () => string;
  readonly onOpen: (connection: PeerConnection) => void;
  /** The payload is valid only during the call. */
  readonly onFrame: (connection: PeerConnection, kind: PeerFrameKind, payload: Uint8Array) => void;
  /** Called exactly once. */
  readonly onClosed: (connection: PeerConnection, reason: string) => void;
}

/**
 * Peers with a newer protocol version are accepted, because they know this version and can decide whether they support
 * it.
 */
const protocolVersion = (): number => formatVersions.raftPeers.writes;
const purposes: readonly PeerPurpose[] = ["messages", "snapshot"];
/** Shorter than the kernel's delays between connection retries. */
const connectTimeoutMs = 2_000;
/** Timeout for the TLS handshake and greeting, from when the TCP connection is established. */
const greetingTimeoutMs = 5_000;
const earlyMaxBytes = 64 * 1024;
/** Maximum size of one socket write. */
const writeMaxBytes = 256 * 1024;
/** The connection is closed after this many calls to `beat` without data from the peer. */
const silentBeatsMax = 4;
/** Time allowed for the peer to receive the final writes. */
const lingerMs = 300;

/** All members have this DNS name, because Bun always checks one. The subject identifies the member. */
export const peerServerName = "member.kubun.internal";

export function peerCertificate(member: { readonly clusterId: string; readonly memberId: MemberId }): {
  readonly commonName: string;
  readonly organizations: readonly string[];
  readonly dnsNames: readonly string[];
  readonly usages: readonly ("client" | "server")[];
} {
  return {
    commonName: `member:${member.memberId}`,
    organizations: [member.clusterId],
    dnsNames: [peerServerName],
    usages: ["client", "server"],
  };
}

export class PeerConnection {
  readonly #options: PeerConnectionOptions;
  readonly #output = new PeerOutput();
  readonly #writer = new SocketWriter(this.#output);
  readonly #reader = new PeerFrameReader((kind, payload) => this.#takeFrame(kind, payload));
  #state: "connecting" | "securing" | "greeting" | "open" | "closed" = "connecting";
  #socket: Socket<PeerConnection> | undefined;
  #member: MemberId = 0;
  #certificate: X509Certificate | undefined;
  #purpose: PeerPurpose;
  /** Data received before the certificate was verified. */
  #early: Uint8Array[] = [];
  #earlyBytes = 0;
  /** The writer's byte count at the last beat. */
  #writtenBytesAtBeat = 0;
  #silentBeats = 0;
  #cancelTimeout: Cancel;
  /** Resolves when the socket is gone. */
  readonly gone: Promise<void>;
  #onGone!: () => void;

  constructor(options: PeerConnectionOptions) {
    this.#options = options;
    this.#purpose = options.purpose ?? "messages";
    this.gone = new Promise((resolve) => (this.#onGone = resolve));
    this.#cancelTimeout = options.world.clock.after(connectTimeoutMs, () =>
      this.fail("the connection attempt timed out"),
    );
  }

  static dial(address: string, tls: PeerTls, options: PeerConnectionOptions): PeerConnection {
    const connection = new PeerConnection(options);
    connect(address, tls, connection).catch((error: unknown) => connection.lost(errorMessage(error)));
    return connection;
  }

  /** The peer's member ID, or 0 until it is verified. */
  get member(): MemberId {
    return this.#member;
  }

  get purpose(): PeerPurpose {
    return this.#purpose;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** Bytes waiting to be written, excluding the kernel's buffer. */
  get queuedBytes(): number {
    return this.#output.bytes;
  }

  /** Queues a frame, which is written with others at the end of this event loop turn. The connection must be open. */
  send(kind: PeerFrameKind, payload: Uint8Array): void {
    this.#output.frames.push(kind, payload);
    if (!this.#writer.isBlocked) this.#writer.schedule(queueMicrotask);
  }

  /** Call periodically. Pings an idle connection, and closes it if the peer has stopped responding. */
  beat(): void {
    if (this.#state !== "open") return;
    if (++this.#silentBeats > silentBeatsMax) return this.fail("the peer stopped responding");
    const { writtenBytes, isBlocked } = this.#writer;
    if (writtenBytes === this.#writtenBytesAtBeat && !isBlocked) this.send("ping", new Uint8Array(0));
    this.#writtenBytesAtBeat = writtenBytes;
  }

  /** Call after the trusted CAs have changed. A pending handshake is checked when it completes. */
  closeIfUntrusted(): void {
    if (this.#certificate && !isIssuedBy(this.#certificate, this.#options.trustedCas())) this.fail(untrusted);
  }

  /** Closes the connection gracefully, allowing the peer `lingerMs` to receive what was sent. */
  end(): void {
    if (this.#state === "closed") return;
    const socket = this.#socket;
    this.#writer.flush();
    // A write that fails closes the connection.
    if (this.#writer.isClosed) return;
    const { isBlocked } = this.#writer;
    this.#close("this member closed the connection");
    if (socket === undefined || isBlocked) return socket?.terminate();
    socket.end();
    const cancel = this.#options.world.clock.after(lingerMs, () => socket.terminate());
    void this.gone.then(cancel);
  }

  /** Closes the connection immediately. */
  fail(reason: string): void {
    if (this.#state === "closed") return;
    const socket = this.#socket;
    this.#close(reason);
    socket?.terminate();
  }

  #close(reason: string): void {
    if (this.#socket === undefined) this.#onGone();
    this.#state = "closed";
    this.#cancelTimeout();
    this.#writer.closed();
    this.#output.clear();
    this.#early = [];
    this.#options.onClosed(this, reason);
  }

  // --- Socket events

  opened(socket: Socket<PeerConnection>): void {
    if (this.#state === "closed") {
      socket.terminate();
      return;
    }
    this.#socket = socket;
    this.#writer.open(socket);
    this.#state = "securing";
    socket.setNoDelay(true);
    this.#cancelTimeout();
    this.#cancelTimeout = this.#options.world.clock.after(greetingTimeoutMs, () =>
      this.fail("the handshake timed out"),
    );
  }

  secured(socket: Socket<PeerConnection>, authorizationError: Error | null): void {
    if (this.#state !== "securing") return;
    const problem = this.#identify(socket, authorizationError);
    if (problem !== undefined) return this.fail(problem);
    this.#state = "greeting";
    if (this.#options.purpose !== undefined) this.#greet();
    for (const bytes of this.#early.splice(0)) this.received(bytes);
  }

  received(bytes: Uint8Array): void {
    if (this.#state === "securing") {
      this.#early.push(bytes.slice());
      this.#earlyBytes += bytes.length;
      if (this.#earlyBytes > earlyMaxBytes)
        this.fail("the peer sent too much data before its certificate was verified");
      return;
    }
    this.#silentBeats = 0;
    try {
      this.#reader.push(bytes);
    } catch (error) {
      // Only authenticated members get here, so this is a bug or a newer version. Drop the connection and continue.
      this.fail(`the peer sent an invalid frame: ${errorMessage(error)}`);
    }
  }

  drained(): void {
    this.#writer.drained();
  }

  /** The socket is gone. */
  lost(reason: string): void {
    this.#socket = undefined;
    this.#onGone();
    if (this.#state !== "closed") this.#close(reason);
  }

  /** Verifies the peer's certificate. Returns the reason for rejecting it, or undefined. */
  #identify(socket: Socket<PeerConnection>, authorizationError: Error | null): string | undefined {
    if ((authorizationError as NodeJS.ErrnoException | null)?.code === "ECONNRESET") return closedInHandshakeReason;
    if (authorizationError !== null) return `the peer's certificate is not valid: ${authorizationError.message}`;
    const subject = socket.authorized ? socket.getPeerCertificate()?.subject : undefined;
    if (subject === undefined) return "the peer has no valid certificate";
    this.#certificate = socket.getPeerX509Certificate();
    if (!isIssuedBy(this.#certificate, this.#options.trustedCas())) return untrusted;
    const { O: cluster, CN: name } = subject as { readonly O?: unknown; readonly CN?: unknown };
    const member = typeof name === "string" ? Number(/^member:([1-9]\d{0,15})$/.exec(name)?.[1]) : Number.NaN;
    if (!Number.isSafeInteger(member)) return "the peer's certificate is not a member certificate";
    if (cluster !== this.#options.clusterId) return `the peer belongs to another cluster, ${String(cluster)}`;
    if (member === this.#options.memberId) return "the peer has the same ID as this member";
    const { expected } = this.#options;
    if (expected !== undefined && member !== expected)
      return `expected member ${expected} at this address, but found member ${member}`;
    this.#member = member;
    return undefined;
  }

  // --- Frames

  #greet(): void {
    this.#output.frames.push("hello", Uint8Array.of(protocolVersion(), purposes.indexOf(this.#purpose)));
    this.#writer.flush();
  }

  #takeFrame(kind: PeerFrameKind | undefined, payload: Uint8Array): void {
    if (this.#state === "closed" || kind === undefined || kind === "ping") return;
    if (this.#state === "open") this.#options.onFrame(this, kind, payload);
    else this.#takeHello(kind, payload);
  }

  #takeHello(kind: PeerFrameKind, payload: Uint8Array): void {
    const [version = 0, purpose = 0] = payload;
    if (kind !== "hello" || version < formatVersions.raftPeers.readsMin)
      return this.fail("the peer did not begin with a supported hello frame");
    if (this.#options.purpose === undefined) {
      const asked = purposes[purpose];
      if (asked === undefined)
        return this.fail("the peer requested a connection type that this version does not support");
      this.#purpose = asked;
      this.#greet();
    }
    this.#state = "open";
    this.#cancelTimeout();
    this.#options.onOpen(this);
  }
}

const nothing = new Uint8Array(0);

/** Feeds queued frames to the writer, concatenated into chunks. */
class PeerOutput {
  readonly frames = new PeerFrameQueue();
  /** Unwritten remainder of the current chunk. */
  #piece: Uint8Array = nothing;

  get bytes(): number {
    return this.frames.bytes + this.#piece.length;
  }

  get output(): Uint8Array {
    if (this.#piece.length === 0 && this.frames.bytes > 0) this.#piece = this.frames.take(writeMaxBytes);
    return this.#piece;
  }

  sent(count: number): void {
    this.#piece = count < this.#piece.length ? this.#piece.subarray(count) : nothing;
  }

  clear(): void {
    this.frames.clear();
    this.#piece = nothing;
  }
}

/** Both ends use this handler. `data` is the PeerConnection. */
export const peerSocketHandler: SocketHandler<PeerConnection> = {
  open: (socket) => socket.data.opened(socket),
  handshake: (socket, _isOk, authorizationError) => socket.data.secured(socket, authorizationError),
  data: (socket, bytes) => socket.data.received(bytes),
  drain: (socket) => socket.data.drained(),
  end: (socket) => socket.data.fail("the peer closed the connection"),
  error: (socket, error) => socket.data.fail(error.message),
  close: (socket, error) => socket.data.lost(error?.message ?? "the connection broke"),
  connectError: (socket, error) => socket.data.lost(error.message),
};

/** Connects to `host:port` or `[v6]:port`. */
async function connect(address: string, { ca, cert, key }: PeerTls, data: PeerConnection): Promise<void> {
  // Without a route, Bun calls `connectError` before `connect` returns, when the caller does not have the connection yet.
  await Promise.resolve();
  const at = address.lastIndexOf(":");
  await Bun.connect<PeerConnection>({
    hostname: address.slice(0, at).replace(/^\[(.*)\]$/, "$1"),
    port: Number(address.slice(at + 1)),
    data,
    tls: { ca, cert, key, serverName: peerServerName, rejectUnauthorized: true },
    socket: peerSocketHandler,
  });
}
