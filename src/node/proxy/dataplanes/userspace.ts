/**
 * The unprivileged dataplane: this process listens on node ports and forwards bytes. Cluster IPs do not work, and
 * endpoints see this host as their client.
 *
 * Open connections survive changes and the removal of their frontend. A frontend that is updated keeps its listener.
 */
import type { Socket, SocketHandler, TCPSocketListener } from "bun";
import {
  anyAddress,
  type Cancel,
  clientAddressOf,
  ConnectionsByAddress,
  type IpFamily,
  isLoopbackIp,
  type World,
} from "#lib/base/index.ts";
import { BufferedWriter } from "#lib/socket/io.ts";
import type { Dataplane } from "../dataplane.ts";
import type { Frontend } from "../plan.ts";
import type { FrontendChange } from "../rule-table.ts";
import { EndpointPicker } from "../rules/sessions.ts";
import { PortConflicts } from "../port-conflicts.ts";

export interface UserspaceOptions {
  readonly world: World;
  readonly family: IpFamily;
  /** Defaults to all addresses of the IP family. */
  readonly hostname?: string;
  /**
   * Maximum TCP connections across all node ports. Beyond this limit, the client with the most connections loses its
   * newest connection.
   */
  readonly connectionsMax?: number;
}

/** How many endpoints to try for one connection. */
const connectAttemptsMax = 3;
const defaultConnectionsMax = 8192;
/** A UDP flow expires after this long without traffic. */
const udpIdleMs = 60_000;
/** Maximum UDP flows per node port. Datagrams from further clients are dropped until a flow expires. */
const udpFlowsMax = 4096;

/**
 * Bun's undeclared options for IPV6_V6ONLY. They are needed because the IPv4 dataplane has its own sockets on the same
 * ports.
 */
const ownFamilyOnly = { IPv4: { tcp: {}, udp: {} }, IPv6: { tcp: { ipv6Only: true }, udp: { flags: 8 } } } as const;

export class UserspaceDataplane implements Dataplane {
  readonly name = "userspace";
  readonly description =
    "proxying Services in userspace: only node ports work, not cluster IPs, and endpoints see this host as the client; run as root on a kernel with nf_tables for full support";
  readonly family: IpFamily;
  readonly takenPorts: PortConflicts;
  readonly #options: UserspaceOptions;
  readonly #ports = new Map<string, NodePort>();
  readonly #clients = new ConnectionsByAddress<Socket<Side>>();

  constructor(options: UserspaceOptions) {
    this.family = options.family;
    this.takenPorts = new PortConflicts(options.world.log);
    this.#options = options;
  }

  async replace(frontends: readonly Frontend[]): Promise<void> {
    const wanted = new Map(frontends.filter(isNodePort).map((frontend) => [frontend.key, frontend]));
    for (const key of this.#ports.keys()) if (!wanted.has(key)) this.#close(key);
    this.takenPorts.forget((key) => !wanted.has(key));
    for (const frontend of wanted.values()) await this.#set(frontend);
  }

  async update(changes: readonly FrontendChange[]): Promise<void> {
    for (const { before, after } of changes) {
      if (after === undefined && before !== undefined) this.#close(before.key);
      if (after !== undefined && isNodePort(after)) await this.#set(after);
    }
  }

  async isIntact(): Promise<boolean> {
    return true;
  }

  close(): void {
    this.takenPorts.forget(() => true);
    for (const key of this.#ports.keys()) this.#close(key);
  }

  async destroy(): Promise<void> {
    this.close();
  }

  async #set(frontend: Frontend): Promise<void> {
    const present = this.#ports.get(frontend.key);
    if (present !== undefined) {
      present.frontend = frontend;
      return;
    }
    if (frontend.protocol === "SCTP") return;
    const open = async (): Promise<void> => {
      const port =
        frontend.protocol === "TCP"
          ? new TcpNodePort(frontend, this.#options, this.#clients)
          : new UdpNodePort(frontend, this.#options);
      await port.open();
      this.#ports.set(frontend.key, port);
    };
    const port = `the node port ${frontend.port}/${frontend.protocol} of ${frontend.servicePort}`;
    await this.takenPorts.attempt(frontend.key, { port, open });
  }

  #close(key: string): void {
    this.#ports.get(key)?.close();
    this.#ports.delete(key);
    this.takenPorts.forget((each) => each === key);
  }
}

/** Frontends without an address are node ports. */
const isNodePort = (frontend: Frontend): boolean => frontend.address === "";

interface NodePort {
  frontend: Frontend;
  open(): Promise<void>;
  /** Stops listening, but leaves open connections running. */
  close(): void;
}

/** One side of a forwarded connection. */
interface Side {
  peer: Socket<Side> | undefined;
  /** The peer is paused while this writer is full. */
  readonly writer: BufferedWriter;
  /** The peer has finished sending, so this side shuts down once its writer has drained. */
  ending: boolean;
  onClosed?: () => void;
}

class TcpNodePort implements NodePort {
  frontend: Frontend;
  readonly #options: UserspaceOptions;
  readonly #chooser = new EndpointPicker();
  readonly #clients: ConnectionsByAddress<Socket<Side>>;
  #listener: TCPSocketListener<Side> | undefined;

  constructor(frontend: Frontend, options: UserspaceOptions, clients: ConnectionsByAddress<Socket<Side>>) {
    this.#clients = clients;
    this.frontend = frontend;
    this.#options = options;
  }

  async open(): Promise<void> {
    this.#listener = Bun.listen<Side>({
      hostname: this.#options.hostname ?? anyAddress[this.#options.family],
      port: this.frontend.port,
      allowHalfOpen: true,
      ...ownFamilyOnly[this.#options.family].tcp,
      socket: {
        ...passOn,
        open: (socket) => {
          socket.data = newSide(socket);
          const address = clientAddressOf(socket);
          if (!isServed(this.frontend, address)) {
            socket.terminate();
            return;
          }
          socket.pause();
          socket.data.onClosed = () => this.#clients.delete(address, socket);
          this.#clients.add(address, socket);
          const isFull = this.#clients.size > (this.#options.connectionsMax ?? defaultConnectionsMax);
          const evicted = isFull ? this.#clients.ofLargest().at(-1) : undefined;
          evicted?.terminate();
          if (evicted !== socket) void this.#connect(socket);
        },
      },
    });
  }

  close(): void {
    this.#listener?.stop();
  }

  async #connect(client: Socket<Side>): Promise<void> {
    for (let attempt = 0; attempt < connectAttemptsMax; attempt++) {
      const { clock, random } = this.#options.world;
      const backend = this.#chooser.choose({
        target: this.frontend.target,
        affinitySeconds: this.frontend.affinitySeconds,
        client: client.remoteAddress,
        nowMs: clock.monotonicMs(),
        chance: random.float(),
      });
      if (backend === undefined) break;
      try {
        const { address: hostname, port } = backend;
        const server = await Bun.connect<Side>({
          hostname,
          port,
          allowHalfOpen: true,
          socket: {
            ...passOn,
            open: (socket) => {
              socket.data = newSide(socket, client);
            },
          },
        });
        if (client.readyState <= 0) {
          server.terminate();
          return;
        }
        client.data.peer = server;
        client.resume();
        return;
      } catch (error) {
        this.#options.world.log.debug("endpoint refused a connection", { backend: backend.address, error });
      }
    }
    // Reset the connection, because an orderly close would look like an empty response.
    client.terminate();
  }
}

function newSide(socket: Socket<Side>, peer?: Socket<Side>): Side {
  const onDrained = (): void => {
    if (side.ending) socket.shutdown();
    side.peer?.resume();
  };
  const side: Side = { peer, writer: new BufferedWriter(socket, { onDrained }), ending: false };
  return side;
}

/** Handlers for both sides: they forward bytes to the peer, with backpressure. */
const passOn: SocketHandler<Side> = {
  data(socket, bytes) {
    const { peer } = socket.data;
    if (peer === undefined) return;
    peer.data.writer.write(bytes);
    if (peer.data.writer.isFull) socket.pause();
  },
  drain: (socket) => socket.data.writer.drained(),
  end(socket) {
    const { peer } = socket.data;
    if (peer === undefined) return;
    peer.data.ending = true;
    if (!peer.data.writer.isFull) peer.shutdown();
  },
  close(socket, error) {
    const { peer } = socket.data;
    socket.data.onClosed?.();
    socket.data.writer.closed();
    socket.data.peer = undefined;
    if (peer === undefined) return;
    peer.data.peer = undefined;
    if (error !== undefined) {
      peer.terminate();
      return;
    }
    peer.data.ending = true;
    if (!peer.data.writer.isFull) peer.end();
  },
  error(socket) {
    socket.data.peer?.terminate();
  },
};

interface UdpFlow {
  readonly socket: Bun.udp.ConnectedSocket<"uint8array">;
  readonly backend: string;
  lastMs: number;
}

class UdpNodePort implements NodePort {
  frontend: Frontend;
  readonly #options: UserspaceOptions;
  readonly #chooser = new EndpointPicker();
  readonly #flows = new Map<string, UdpFlow | "opening">();
  #socket: Bun.udp.Socket<"uint8array"> | undefined;
  #cancelSweep: Cancel | undefined;

  constructor(frontend: Frontend, options: UserspaceOptions) {
    this.frontend = frontend;
    this.#options = options;
  }

  async open(): Promise<void> {
    this.#socket = await Bun.udpSocket({
      hostname: this.#options.hostname ?? anyAddress[this.#options.family],
      port: this.frontend.port,
      ...ownFamilyOnly[this.#options.family].udp,
      binaryType: "uint8array",
      socket: {
        data: (_socket, bytes, port, address) => this.#receive(bytes, address, port),
        // The client has already disconnected.
        error: () => undefined,
      },
    });
    this.#sweepLater();
  }

  close(): void {
    this.#cancelSweep?.();
    this.#socket?.close();
    this.#socket = undefined;
    for (const flow of this.#flows.values()) if (flow !== "opening") flow.socket.close();
    this.#flows.clear();
  }

  #receive(bytes: Uint8Array, address: string, port: number): void {
    if (!isServed(this.frontend, address)) return;
    const client = `${address}:${port}`;
    const flow = this.#flows.get(client);
    if (flow === "opening") return;
    if (flow !== undefined && this.#leadsTo(flow.backend)) {
      flow.lastMs = this.#options.world.clock.monotonicMs();
      sendDatagram(flow.socket, bytes);
      return;
    }
    if (flow !== undefined) {
      flow.socket.close();
      this.#flows.delete(client);
    }
    if (this.#flows.size < udpFlowsMax) void this.#openFlow(bytes.slice(), address, port);
  }

  async #openFlow(first: Uint8Array, address: string, port: number): Promise<void> {
    const { clock, random, log } = this.#options.world;
    const { target, affinitySeconds } = this.frontend;
    const nowMs = clock.monotonicMs();
    const backend = this.#chooser.choose({ target, affinitySeconds, client: address, nowMs, chance: random.float() });
    if (backend === undefined) return;
    const client = `${address}:${port}`;
    this.#flows.set(client, "opening");
    try {
      const socket = await Bun.udpSocket({
        hostname: anyAddress[this.#options.family],
        connect: { hostname: backend.address, port: backend.port },
        binaryType: "uint8array",
        socket: {
          data: (_socket, answer) => {
            flow.lastMs = clock.monotonicMs();
            this.#socket?.send(answer, port, address);
          },
          error: () => undefined,
        },
      });
      const flow: UdpFlow = { socket, backend: `${backend.address}:${backend.port}`, lastMs: nowMs };
      if (this.#socket === undefined) {
        socket.close();
        return;
      }
      this.#flows.set(client, flow);
      sendDatagram(socket, first);
    } catch (error) {
      this.#flows.delete(client);
      log.debug("failed to reach a UDP endpoint", { backend: backend.address, error });
    }
  }

  #leadsTo(backend: string): boolean {
    const { target } = this.frontend;
    return (
      target.type === "endpoints" && target.endpoints.some(({ address, port }) => `${address}:${port}` === backend)
    );
  }

  #sweepLater(): void {
    const { clock } = this.#options.world;
    this.#cancelSweep = clock.after(udpIdleMs / 2, () => {
      const oldestMs = clock.monotonicMs() - udpIdleMs;
      for (const [client, flow] of this.#flows) {
        if (flow === "opening" || flow.lastMs > oldestMs) continue;
        flow.socket.close();
        this.#flows.delete(client);
      }
      this.#sweepLater();
    });
  }
}

/**
 * Ignores errors, because datagrams may be lost anyway, and a connected socket reports the failures of earlier
 * datagrams.
 */
function sendDatagram(socket: Bun.udp.ConnectedSocket<"uint8array">, bytes: Uint8Array): void {
  try {
    socket.send(bytes);
  } catch {
    // Nothing is listening at the endpoint. The client gets no reply, just as without a proxy.
  }
}

/** A client that connects to a loopback address has a loopback source address. */
const isServed = ({ skipsLoopback }: Frontend, client: string): boolean => !skipsLoopback || !isLoopbackIp(client);
