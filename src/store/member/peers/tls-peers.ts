/**
 * The transport between members: TLS with certificates of both ends.
 *
 * Each member connects to every other one and sends on that connection. While it has none, it sends on the connection that
 * the other member opened. So a member that just joined can answer a leader whose address it does not know yet. Each
 * snapshot has a connection of its own, so that messages never wait behind it.
 *
 * The messages that wait for a slow peer are limited; further ones are dropped, and raft repeats them. A broken connection is
 * reported at once and opened again, after pauses that grow and have a random part.
 */
import type { TCPSocketListener } from "bun";
import { assert, type ListenAddress, reopenListener, tlsCiphers } from "#lib/base/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import type { MemberId } from "#store/raft/index.ts";
import { PeerLink, peerSocketHandler } from "./peer-link.ts";
import type { PeerLinkOptions, PeerTls } from "./peer-link.ts";
import type { PeerFrameKind } from "./peer-frame.ts";
import type { PeerHandler, PeerTransport } from "./peer-transport.ts";
import { IncomingSnapshot, OutgoingSnapshot } from "./snapshot-link.ts";

export interface TlsPeersOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly clusterId: string;
  readonly memberId: MemberId;
  /** Port 0: any free one. */
  readonly listen: { readonly hostname: string; readonly port: number };
  readonly tls: PeerTls;
}

export interface TlsPeers extends PeerTransport {
  readonly port: number;
  /** The new settings are used for new connections; existing ones are not checked again. */
  reload(tls: PeerTls): void;
}

/** Limit of the bytes that wait for one peer; one message more may exceed it. Raft has as much on its way at most. */
const queueMaxBytes = 16 * 1024 * 1024;
/** Interval of `PeerLink.beat`. */
const beatMs = 1_000;
const retryMinMs = 50;
const retryMaxMs = 1_000;
/** Connections that other members may open; further ones are closed at once. */
const incomingMax = 256;

/** Listens from now on, but accepts no member before `start`. Throws when the address is not available. */
export function createPeerTransport(options: TlsPeersOptions): TlsPeers {
  return new Transport(options);
}

interface Peer {
  readonly member: MemberId;
  readonly address: string;
  link: PeerLink;
  /** Failed attempts since the last success. */
  failures: number;
  /** Reason of the last failure; undefined after a success. */
  reason: string | undefined;
  cancelRetry: Cancel | undefined;
}

class Transport implements TlsPeers {
  readonly port: number;
  readonly #options: TlsPeersOptions;
  #tls: PeerTls;
  #listener: TCPSocketListener<PeerLink>;
  #handler: PeerHandler | undefined;
  readonly #peers = new Map<MemberId, Peer>();
  /** The newest open connection that each member opened. */
  readonly #incoming = new Map<MemberId, PeerLink>();
  readonly #links = new Set<PeerLink>();
  #acceptedCount = 0;
  readonly #outgoingSnapshots = new Map<PeerLink, OutgoingSnapshot>();
  readonly #incomingSnapshots = new Map<PeerLink, IncomingSnapshot>();
  #cancelBeat: Cancel | undefined;
  #isClosed = false;

  constructor(options: TlsPeersOptions) {
    this.#options = options;
    this.#tls = options.tls;
    this.#listener = this.#listen(options.listen);
    this.port = this.#listener.port;
  }

  start(handler: PeerHandler): void {
    assert(this.#handler === undefined, "peers: started twice");
    this.#handler = handler;
    this.#beat();
  }

  reload(tls: PeerTls): void {
    if (this.#isClosed) return;
    this.#tls = tls;
    const { hostname } = this.#options.listen;
    this.#listener = reopenListener(this.#listener, { hostname, port: this.port }, (address) => this.#listen(address));
  }

  setPeers(addresses: ReadonlyMap<MemberId, string>): void {
    if (this.#isClosed) return;
    for (const peer of this.#peers.values()) {
      if (addresses.get(peer.member) !== peer.address) this.#removePeer(peer);
    }
    for (const [member, address] of addresses) {
      if (address !== "" && !this.#peers.has(member)) this.#peers.set(member, this.#newPeer(member, address));
    }
  }

  send(to: MemberId, message: Uint8Array): void {
    const link = this.#linkTo(to);
    if (link === undefined || link.queuedBytes >= queueMaxBytes) return;
    link.send("message", message);
  }

  sendSnapshot(to: MemberId, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const address = this.#peers.get(to)?.address;
    if (address === undefined || this.#isClosed)
      return Promise.reject(new Error(`the address of member ${to} is not known`));
    const link = this.#dial(to, address, "snapshot");
    const snapshot = new OutgoingSnapshot(link, chunks);
    this.#outgoingSnapshots.set(link, snapshot);
    return snapshot.done;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelBeat?.();
    this.#listener.stop();
    for (const peer of this.#peers.values()) peer.cancelRetry?.();
    this.#peers.clear();
    const links = [...this.#links];
    for (const link of links) link.end();
    await Promise.all(links.map(({ gone }) => gone));
  }

  #linkTo(member: MemberId): PeerLink | undefined {
    const dialled = this.#peers.get(member)?.link;
    return dialled?.isOpen === true ? dialled : this.#incoming.get(member);
  }

  #beat(): void {
    this.#cancelBeat = this.#options.world.clock.after(beatMs, () => {
      for (const link of this.#links) link.beat();
      this.#beat();
    });
  }

  // --- Connections to others

  #newPeer(member: MemberId, address: string): Peer {
    return {
      member,
      address,
      link: this.#dial(member, address, "messages"),
      failures: 0,
      reason: undefined,
      cancelRetry: undefined,
    };
  }

  #removePeer(peer: Peer): void {
    this.#peers.delete(peer.member);
    peer.cancelRetry?.();
    peer.link.end();
  }

  #dial(member: MemberId, address: string, purpose: "messages" | "snapshot"): PeerLink {
    const link = PeerLink.dial(address, this.#tls, { ...this.#linkOptions(), expected: member, purpose });
    this.#links.add(link);
    return link;
  }

  #retry(peer: Peer): void {
    const pauseMs =
      Math.min(retryMaxMs, retryMinMs * 2 ** peer.failures++) * (0.5 + this.#options.world.random.float() / 2);
    peer.cancelRetry = this.#options.world.clock.after(pauseMs, () => {
      peer.link = this.#dial(peer.member, peer.address, "messages");
    });
  }

  // --- Connections from others

  #listen(address: ListenAddress): TCPSocketListener<PeerLink> {
    const { ca, cert, key } = this.#tls;
    return Bun.listen<PeerLink>({
      ...address,
      tls: { ca, cert, key, ciphers: tlsCiphers, requestCert: true, rejectUnauthorized: false },
      socket: {
        ...peerSocketHandler,
        open: (socket) => {
          socket.data = new PeerLink({ ...this.#linkOptions(), expected: undefined, purpose: undefined });
          this.#accept(socket.data);
          socket.data.opened(socket);
        },
      },
    });
  }

  #accept(link: PeerLink): void {
    this.#links.add(link);
    this.#acceptedCount++;
    void link.gone.then(() => this.#acceptedCount--);
    if (this.#handler === undefined) link.fail("the member has not started yet");
    else if (this.#acceptedCount > incomingMax) link.fail("there are too many connections");
  }

  // --- Connections of both kinds

  #linkOptions(): Omit<PeerLinkOptions, "expected" | "purpose"> {
    const { world, clusterId, memberId } = this.#options;
    return {
      world,
      clusterId,
      memberId,
      onOpen: (link) => this.#opened(link),
      onFrame: (link, kind, payload) => this.#take(link, kind, payload),
      onClosed: (link, reason) => this.#closed(link, reason),
    };
  }

  #opened(link: PeerLink): void {
    const { member } = link;
    const outgoing = this.#outgoingSnapshots.get(link);
    if (outgoing !== undefined) return outgoing.opened();
    const peer = this.#peers.get(member);
    if (peer?.link === link) {
      peer.failures = 0;
      peer.reason = undefined;
      this.#options.world.log.debug("connected to a member", { member, address: peer.address });
    } else if (link.purpose === "messages") {
      const older = this.#incoming.get(member);
      this.#incoming.set(member, link);
      older?.fail("the same member has connected anew");
    } else {
      for (const other of this.#incomingSnapshots.keys()) {
        if (other.member === member) other.fail("the same member sends a newer snapshot");
      }
      const incoming = new IncomingSnapshot(link, (chunks) => this.#handler!.onSnapshot(member, chunks));
      this.#incomingSnapshots.set(link, incoming);
    }
  }

  #take(link: PeerLink, kind: PeerFrameKind, payload: Uint8Array): void {
    if (link.purpose === "snapshot") {
      this.#outgoingSnapshots.get(link)?.take(kind, payload);
      this.#incomingSnapshots.get(link)?.take(kind, payload);
    } else if (kind === "message") {
      this.#handler!.onMessage(link.member, payload);
    }
  }

  #closed(link: PeerLink, reason: string): void {
    this.#links.delete(link);
    this.#outgoingSnapshots.get(link)?.closed(reason);
    this.#outgoingSnapshots.delete(link);
    this.#incomingSnapshots.get(link)?.closed(reason);
    this.#incomingSnapshots.delete(link);
    const isLatest = this.#incoming.get(link.member) === link;
    if (isLatest) this.#incoming.delete(link.member);
    if (this.#isClosed) return;
    const peer = [...this.#peers.values()].find((each) => each.link === link);
    if (peer !== undefined) {
      const fields = { member: peer.member, address: peer.address, reason };
      if (reason !== peer.reason) this.#options.world.log.info("a member cannot be reached", fields);
      peer.reason = reason;
      this.#retry(peer);
      this.#handler?.onUnreachable(peer.member);
    } else if (isLatest) {
      // Messages may have been sent on this connection.
      if (this.#linkTo(link.member) === undefined) this.#handler?.onUnreachable(link.member);
    } else if (link.purpose === "messages" && link.member === 0) {
      this.#options.world.log.info("a connection to the peer port was turned away", { reason });
    }
  }
}
