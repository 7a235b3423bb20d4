/**
 * The peer transport, over mutual TLS.
 *
 * Each member dials every other member and sends on that connection. Until it has one, it uses the inbound connection,
 * so a new member can respond to a leader whose address it does not know yet. Each snapshot uses its own connection, so
 * that messages never queue behind it.
 *
 * The send queue for a slow peer is bounded: excess messages are dropped, and Raft resends them. A broken connection is
 * reported immediately and redialed with exponential backoff and jitter.
 */
import type { TCPSocketListener } from "bun";
import { assert, backoffMs, clientAddressOf, ConnectionLimiter, repeat, tlsCiphers } from "#lib/base/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import { type ListenAddress, openFilesMax, reopenListener } from "#lib/base/io.ts";
import type { MemberId } from "#store/raft/index.ts";
import { closedInHandshakeReason, PeerConnection, peerSocketHandler } from "./peer-connection.ts";
import type { PeerConnectionOptions, PeerTls } from "./peer-connection.ts";
import type { PeerFrameKind } from "./peer-frame.ts";
import type { PeerHandler, PeerTransport } from "./peer-transport.ts";
import { IncomingSnapshot, OutgoingSnapshot } from "./snapshot-transfer.ts";

export interface TlsPeersOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly clusterId: string;
  readonly memberId: MemberId;
  /** With port 0, the kernel chooses a free one. */
  readonly listen: { readonly hostname: string; readonly port: number };
  readonly tls: PeerTls;
  /** If true, the transport listens on 127.0.0.1 instead of `listen.hostname` until it has or expects a peer. */
  readonly startsOnLoopback?: boolean;
}

/** Total message bytes exchanged with all peers, excluding snapshots. */
export interface PeerTraffic {
  sentBytes: number;
  receivedBytes: number;
}

export interface TlsPeers extends PeerTransport {
  readonly traffic: Readonly<PeerTraffic>;
  readonly port: number;
  /** New connections use these certificates. Closes the connections of peers whose CA was dropped. */
  reload(tls: PeerTls): void;
  /** Ends `startsOnLoopback`. A worker must reach the port before it can be promoted. */
  expectPeers(): void;
  /**
   * Sets a second `host:port` per member, tried alternately with the address in the Raft configuration. This is needed
   * after most members have changed address: updating the configuration requires a quorum, which cannot form at the old
   * addresses. A wrong address is harmless, because certificates identify members.
   */
  setAlternatives(addresses: ReadonlyMap<MemberId, string>): void;
}

/** Maximum bytes queued per peer, which one message may exceed. Matches Raft's in-flight limit. */
const queueMaxBytes = 16 * 1024 * 1024;
/** Interval between calls to `PeerConnection.beat`. */
const beatMs = 1_000;
const backoff = { initialMs: 50, maxMs: 1_000 };
const rebindMs = 10_000;
const reasonsMax = 8;
/**
 * Maximum unauthenticated connections. Above it, the source address with the most connections has its oldest connection
 * closed.
 */
const unauthenticatedMax = 256;

/** Starts listening, but rejects peers until `start` is called. Throws if the address cannot be bound. */
export function createPeerTransport(options: TlsPeersOptions): TlsPeers {
  return new Transport(options);
}

interface Peer {
  readonly member: MemberId;
  readonly address: string;
  /** The address that `connection` uses: `address` or its alternative. */
  dialled: string;
  connection: PeerConnection;
  /** Consecutive failed connection attempts. */
  failures: number;
  /** Whether the last attempt succeeded. */
  wasOpen: boolean;
  /** Failure reasons since the last success, so that each is logged only once. */
  readonly reasons: Set<string>;
  cancelRetry: Cancel | undefined;
}

class Transport implements TlsPeers {
  readonly traffic: PeerTraffic = { sentBytes: 0, receivedBytes: 0 };
  readonly port: number;
  readonly #options: TlsPeersOptions;
  #tls: PeerTls;
  #listener: TCPSocketListener<PeerConnection>;
  #hostname: string;
  #cancelRebind: Cancel | undefined;
  #handler: PeerHandler | undefined;
  readonly #peers = new Map<MemberId, Peer>();
  #alternatives: ReadonlyMap<MemberId, string> = new Map();
  /** The newest inbound connection from each member. */
  readonly #incoming = new Map<MemberId, PeerConnection>();
  readonly #connections = new Set<PeerConnection>();
  readonly #accepted: ConnectionLimiter<PeerConnection>;
  readonly #outgoingSnapshots = new Map<PeerConnection, OutgoingSnapshot>();
  readonly #incomingSnapshots = new Map<PeerConnection, IncomingSnapshot>();
  #cancelBeat: Cancel | undefined;
  #isClosed = false;

  constructor(options: TlsPeersOptions) {
    this.#options = options;
    this.#tls = options.tls;
    this.#accepted = new ConnectionLimiter({
      clock: options.world.clock,
      close: (connection) => connection.fail("there are too many connections"),
      newMax: unauthenticatedMax,
      openFilesMax: openFilesMax(),
      filesPerConnection: 1,
    });
    this.#hostname = options.startsOnLoopback ? "127.0.0.1" : options.listen.hostname;
    this.#listener = this.#listen({ ...options.listen, hostname: this.#hostname });
    this.port = this.#listener.port;
  }

  start(handler: PeerHandler): void {
    assert(this.#handler === undefined, "peers: started twice");
    this.#handler = handler;
    this.#beat();
  }

  reload(tls: PeerTls): void {
    if (this.#isClosed) return;
    const hasSameCas = tls.ca === this.#tls.ca;
    this.#tls = tls;
    const hostname = this.#hostname;
    this.#listener = reopenListener(this.#listener, { hostname, port: this.port }, (address) => this.#listen(address));
    if (hasSameCas) return;
    // Replace the connections at each step of a rotation, so that none depends on the old CA when it is dropped. Losing
    // them all at once would cause an election. The peer closes the old connection when the new one is open.
    for (const peer of this.#peers.values()) {
      if (peer.connection.isOpen) peer.connection = this.#dial(peer.member, peer.dialled, "messages");
    }
    for (const connection of this.#connections) connection.closeIfUntrusted();
  }

  expectPeers(): void {
    const { world, listen } = this.#options;
    if (this.#isClosed || this.#hostname === listen.hostname) return;
    this.#cancelRebind?.();
    this.#listener.stop();
    try {
      this.#listener = this.#listen({ ...listen, port: this.port });
      this.#hostname = listen.hostname;
    } catch (error) {
      // Outbound connections still work, and the other nodes report the closed port.
      world.log.error("failed to open the peer port to other servers", { error });
      this.#listener = this.#listen({ hostname: this.#hostname, port: this.port });
      this.#cancelRebind = world.clock.after(rebindMs, () => this.expectPeers());
    }
  }

  setAlternatives(addresses: ReadonlyMap<MemberId, string>): void {
    this.#alternatives = addresses;
  }

  setPeers(addresses: ReadonlyMap<MemberId, string>): void {
    if (this.#isClosed) return;
    if (addresses.size > 0) this.expectPeers();
    for (const peer of this.#peers.values()) {
      if (addresses.get(peer.member) !== peer.address) this.#removePeer(peer);
    }
    for (const [member, address] of addresses) {
      if (address !== "" && !this.#peers.has(member)) this.#peers.set(member, this.#newPeer(member, address));
    }
  }

  send(to: MemberId, message: Uint8Array): void {
    const connection = this.#connectionTo(to);
    if (connection === undefined || connection.queuedBytes >= queueMaxBytes) return;
    this.traffic.sentBytes += message.length;
    connection.send("message", message);
  }

  sendSnapshot(to: MemberId, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const address = this.#peers.get(to)?.dialled;
    if (address === undefined || this.#isClosed)
      return Promise.reject(new Error(`the address of member ${to} is not known`));
    const connection = this.#dial(to, address, "snapshot");
    const snapshot = new OutgoingSnapshot(connection, chunks);
    this.#outgoingSnapshots.set(connection, snapshot);
    return snapshot.done;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelBeat?.();
    this.#cancelRebind?.();
    this.#listener.stop();
    for (const peer of this.#peers.values()) peer.cancelRetry?.();
    this.#peers.clear();
    const connections = [...this.#connections];
    for (const connection of connections) connection.end();
    await Promise.all(connections.map(({ gone }) => gone));
  }

  #connectionTo(member: MemberId): PeerConnection | undefined {
    const dialled = this.#peers.get(member)?.connection;
    return dialled?.isOpen === true ? dialled : this.#incoming.get(member);
  }

  #beat(): void {
    this.#cancelBeat = repeat(this.#options.world.clock, beatMs, () => {
      for (const connection of this.#connections) connection.beat();
    });
  }

  // --- Outbound connections

  #newPeer(member: MemberId, address: string): Peer {
    return {
      member,
      address,
      dialled: address,
      connection: this.#dial(member, address, "messages"),
      failures: 0,
      wasOpen: false,
      reasons: new Set(),
      cancelRetry: undefined,
    };
  }

  #removePeer(peer: Peer): void {
    this.#peers.delete(peer.member);
    peer.cancelRetry?.();
    peer.connection.end();
  }

  #dial(member: MemberId, address: string, purpose: "messages" | "snapshot"): PeerConnection {
    const connection = PeerConnection.dial(address, this.#tls, {
      ...this.#connectionOptions(),
      expected: member,
      purpose,
    });
    this.#connections.add(connection);
    return connection;
  }

  #retry(peer: Peer): void {
    const pauseMs = backoffMs(backoff, peer.failures++, this.#options.world.random);
    peer.cancelRetry = this.#options.world.clock.after(pauseMs, () => {
      const alternative = peer.dialled === peer.address ? this.#alternatives.get(peer.member) : undefined;
      // Retry an address that just worked. Across sites, trying the alternative may cost a timeout.
      if (!peer.wasOpen) peer.dialled = alternative ?? peer.address;
      peer.wasOpen = false;
      peer.connection = this.#dial(peer.member, peer.dialled, "messages");
    });
  }

  // --- Inbound connections

  #listen(address: ListenAddress): TCPSocketListener<PeerConnection> {
    const { ca, cert, key } = this.#tls;
    return Bun.listen<PeerConnection>({
      ...address,
      tls: { ca, cert, key, ciphers: tlsCiphers, requestCert: true, rejectUnauthorized: false },
      socket: {
        ...peerSocketHandler,
        open: (socket) => {
          socket.data = new PeerConnection({ ...this.#connectionOptions(), expected: undefined, purpose: undefined });
          this.#accept(socket.data, clientAddressOf(socket));
          socket.data.opened(socket);
        },
      },
    });
  }

  #accept(connection: PeerConnection, address: string): void {
    this.#connections.add(connection);
    if (this.#handler === undefined) connection.fail("the member has not started yet");
    else this.#accepted.add(address, connection);
  }

  // --- All connections

  #connectionOptions(): Omit<PeerConnectionOptions, "expected" | "purpose"> {
    const { world, clusterId, memberId } = this.#options;
    return {
      world,
      clusterId,
      memberId,
      trustedCas: () => this.#tls.ca,
      onOpen: (connection) => this.#opened(connection),
      onFrame: (connection, kind, payload) => this.#take(connection, kind, payload),
      onClosed: (connection, reason) => this.#closed(connection, reason),
    };
  }

  #opened(connection: PeerConnection): void {
    const { member } = connection;
    this.#accepted.requested(connection);
    this.#accepted.authenticated(connection);
    const outgoing = this.#outgoingSnapshots.get(connection);
    if (outgoing !== undefined) return outgoing.opened();
    const peer = this.#peers.get(member);
    if (peer?.connection === connection) {
      peer.failures = 0;
      peer.wasOpen = true;
      peer.reasons.clear();
      this.#options.world.log.debug("connected to a member", { member, address: peer.dialled });
    } else if (connection.purpose === "messages") {
      const older = this.#incoming.get(member);
      this.#incoming.set(member, connection);
      older?.fail("the same member opened a new connection");
    } else {
      for (const other of this.#incomingSnapshots.keys()) {
        if (other.member === member) other.fail("the same member is sending a newer snapshot");
      }
      const incoming = new IncomingSnapshot(connection, (chunks) => this.#handler!.onSnapshot(member, chunks));
      this.#incomingSnapshots.set(connection, incoming);
    }
  }

  #take(connection: PeerConnection, kind: PeerFrameKind, payload: Uint8Array): void {
    if (connection.purpose === "snapshot") {
      this.#outgoingSnapshots.get(connection)?.take(kind, payload);
      this.#incomingSnapshots.get(connection)?.take(kind, payload);
    } else if (kind === "message") {
      this.traffic.receivedBytes += payload.length;
      this.#handler!.onMessage(connection.member, payload);
    }
  }

  #closed(connection: PeerConnection, reason: string): void {
    this.#connections.delete(connection);
    this.#accepted.delete(connection);
    this.#outgoingSnapshots.get(connection)?.closed(reason);
    this.#outgoingSnapshots.delete(connection);
    this.#incomingSnapshots.get(connection)?.closed(reason);
    this.#incomingSnapshots.delete(connection);
    const isLatest = this.#incoming.get(connection.member) === connection;
    if (isLatest) this.#incoming.delete(connection.member);
    if (this.#isClosed) return;
    const peer = [...this.#peers.values()].find((each) => each.connection === connection);
    if (peer !== undefined) {
      const fields = { member: peer.member, address: peer.dialled, reason };
      if (!peer.reasons.has(reason)) this.#options.world.log.info("a member cannot be reached", fields);
      if (peer.reasons.size === reasonsMax) peer.reasons.clear();
      peer.reasons.add(reason);
      this.#retry(peer);
      this.#handler?.onUnreachable(peer.member);
    } else if (isLatest) {
      // Messages may have been sent on this connection.
      if (this.#connectionTo(connection.member) === undefined) this.#handler?.onUnreachable(connection.member);
    } else if (connection.purpose === "messages" && connection.member === 0 && reason !== closedInHandshakeReason) {
      this.#options.world.log.info("rejected a connection to the peer port", { reason });
    }
  }
}
