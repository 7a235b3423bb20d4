/**
 * A worker's API port, which forwards TCP connections to a ready server. TLS is end to end between client and server.
 * When a server stops responding or the forwarder switches to another, its connections are closed so that clients do
 * not hang.
 */
import { connect, createServer, type Server, type Socket } from "node:net";
import { serverOnlySni, type TunnelClient } from "#cluster/reverse-tunnel/index.ts";
import { anyAddress, type Cancel, ipFamilyOf, repeat, type World } from "#lib/base/index.ts";
import type { LimitedConnection } from "#lib/http/index.ts";
import { createClientLimits } from "#lib/http/io.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import { probeReadyz } from "../checks/probe-readyz.ts";
import type { ConnectionTimings } from "../config/network/connection-timings.ts";
import { machineIpAddresses } from "../config/network/preferred-addresses.host.ts";

export interface ApiForwarderOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly hostname: string;
  readonly port: number;
  readonly servers: readonly ServerAddress[];
  readonly pace: ConnectionTimings;
  /** Defaults to checking `/readyz`. */
  readonly isReady?: (server: ServerAddress) => Promise<boolean>;
}

/** Longer connect timeout for a server that is known to be alive, to allow for SYN retransmissions on a lossy link. */
const patientConnectMs = 4_000;
/** After this many consecutive failed checks, a server counts as unreachable or not ready. */
const failuresMax = 2;

interface Upstream {
  readonly server: ServerAddress;
  failures: number;
  /** The time at which each connection was opened, on the monotonic clock. */
  readonly sockets: Map<Socket, number>;
}

export class ApiForwarder {
  /**
   * Returns the state of this node's tunnel to a server. While the tunnel is open, its pings replace the forwarder's
   * own health checks.
   */
  tunnelTo: (server: string) => TunnelClient["state"] | undefined = () => undefined;
  readonly #options: ApiForwarderOptions;
  readonly #listener: Server;
  #upstreams: Upstream[];
  /** Index of the server in use. */
  #current = 0;
  #cancelChecks: readonly Cancel[] = [];
  /** Consecutive failed readiness checks of the server in use. */
  #unreadyChecks = 0;
  readonly #clients = new Set<Socket>();
  /**
   * The forwarder does not terminate TLS and cannot tell which clients are authenticated, so the limits apply to all
   * clients.
   */
  readonly #limits = createClientLimits();

  private constructor(options: ApiForwarderOptions) {
    this.#options = options;
    this.#upstreams = this.#withoutItself(options.servers).map(toUpstream);
    // A random first server spreads the workers over all servers.
    this.#current = Math.floor(options.world.random.float() * Math.max(1, this.#upstreams.length));
    this.#listener = createServer({ allowHalfOpen: true }, (client) => void this.#serve(client));
  }

  /** Returns once the forwarder is listening. */
  static async open(options: ApiForwarderOptions): Promise<ApiForwarder> {
    const forwarder = new ApiForwarder(options);
    await new Promise<void>((resolve, reject) => {
      forwarder.#listener.once("error", reject);
      forwarder.#listener.listen(options.port, options.hostname, () => resolve());
    });
    forwarder.#cancelChecks = [
      repeat(options.world.clock, options.pace.checkMs, () => forwarder.#checkConnections()),
      repeat(options.world.clock, options.pace.checkMs, () => forwarder.#checkReadiness()),
    ];
    return forwarder;
  }

  /** Replaces the list. Connections to servers that are no longer in it are closed. */
  setServers(servers: readonly ServerAddress[]): void {
    if (servers.length === 0) return;
    const id = ({ name, address, port }: ServerAddress): string => `${name} ${address}:${port}`;
    const before = new Map(this.#upstreams.map((upstream) => [id(upstream.server), upstream]));
    const current = this.#upstreams[this.#current];
    this.#upstreams = this.#withoutItself(servers).map((server) => before.get(id(server)) ?? toUpstream(server));
    for (const upstream of before.values()) if (!this.#upstreams.includes(upstream)) closeConnections(upstream);
    this.#current = Math.max(0, current === undefined ? 0 : this.#upstreams.indexOf(current));
  }

  /** Closes connections that a NAT router has forgotten, so that their clients do not hang. */
  closeOlderThan(server: string, monotonicMs: number): void {
    const sockets = this.#upstreams.find((each) => each.server.name === server)?.sockets ?? [];
    for (const [socket, openedMs] of sockets) if (openedMs <= monotonicMs) socket.destroy();
  }

  async close(): Promise<void> {
    for (const cancel of this.#cancelChecks) cancel();
    for (const upstream of this.#upstreams) closeConnections(upstream);
    for (const client of this.#clients) client.destroy();
    await new Promise<void>((resolve) => this.#listener.close(() => resolve()));
  }

  async #serve(client: Socket): Promise<void> {
    const { world, pace } = this.#options;
    this.#clients.add(client);
    const connection: LimitedConnection = { address: client.remoteAddress ?? "", terminate: () => client.destroy() };
    client.on("close", () => {
      this.#clients.delete(client);
      this.#limits.delete(connection);
    });
    client.on("error", () => client.destroy());
    client.pause();
    this.#limits.add(connection);
    for (let tries = 0; tries < this.#upstreams.length && !client.destroyed; tries++) {
      const upstream = this.#upstreams[this.#current]!;
      const isAlive = this.tunnelTo(upstream.server.name) === "open";
      const socket = await dial(upstream.server, isAlive ? patientConnectMs : pace.connectMs);
      if (socket !== undefined) {
        upstream.sockets.set(socket.setKeepAlive(true, pace.keepAliveMs), world.clock.monotonicMs());
        pipe(client, socket, upstream);
        return followHeldBytes([client, socket], (bytes) => this.#limits.setHeld(connection, bytes));
      }
      this.#useNextAfter(upstream);
    }
    client.destroy();
  }

  /** A server at another site may advertise this very address and port, which would create a forwarding loop. */
  #withoutItself(servers: readonly ServerAddress[]): readonly ServerAddress[] {
    const { hostname, port } = this.#options;
    const own = hostname === anyAddress[ipFamilyOf(hostname)] ? machineIpAddresses() : [hostname];
    return servers.filter((server) => server.port !== port || !own.includes(server.address));
  }

  #useNextAfter(from: Upstream): void {
    if (this.#upstreams[this.#current] !== from) return;
    const { length } = this.#upstreams;
    const following = Array.from({ length: length - 1 }, (_, at) => (this.#current + 1 + at) % length);
    const alive = following.find((index) => this.tunnelTo(this.#upstreams[index]!.server.name) === "open");
    this.#current = alive ?? following[0] ?? this.#current;
  }

  /** A crashed machine does not close its connections, so each server is probed with a new one. */
  async #checkConnections(): Promise<void> {
    await Promise.all(
      this.#upstreams.map(async (upstream) => {
        const tunnel = this.tunnelTo(upstream.server.name);
        if (tunnel === "open") {
          upstream.failures = 0;
          return;
        }
        const socket = await dial(upstream.server, this.#options.pace.connectMs);
        socket?.destroy();
        upstream.failures = socket === undefined ? upstream.failures + 1 : 0;
        const isSilent = tunnel === "silent" && this.tunnelTo(upstream.server.name) === "silent";
        if (upstream.failures + (isSilent ? 1 : 0) < failuresMax) return;
        closeConnections(upstream);
        this.#useNextAfter(upstream);
      }),
    );
  }

  /**
   * The kernel accepts connections even for a server that is hung or has lost its quorum, so this also checks
   * readiness. It switches servers only if another server is ready, because during an election no server is ready.
   */
  async #checkReadiness(): Promise<void> {
    const { world, isReady = answersReadyz } = this.#options;
    const current = this.#upstreams[this.#current];
    if (current === undefined || this.#upstreams.length === 1) return;
    this.#unreadyChecks = (await isReady(current.server)) ? 0 : this.#unreadyChecks + 1;
    if (this.#unreadyChecks < failuresMax) return;
    const others = this.#upstreams.filter((each) => each !== current);
    const answers = await Promise.all(others.map(({ server }) => isReady(server)));
    const ready = others.filter((each, index) => answers[index] && this.#upstreams.includes(each));
    const next = ready[Math.floor(world.random.float() * ready.length)];
    if (next === undefined || this.#upstreams[this.#current] !== current) return;
    world.log.warn(`server ${current.server.name} is not ready, switching to ${next.server.name}`);
    this.#current = this.#upstreams.indexOf(next);
    this.#unreadyChecks = 0;
    closeConnections(current);
  }
}

/** A server that rejects anonymous requests counts as ready. */
const answersReadyz = async (server: ServerAddress): Promise<boolean> => ((await probeReadyz(server)) ?? 500) < 500;

function toUpstream(server: ServerAddress): Upstream {
  return { server, failures: 0, sockets: new Map() };
}

function closeConnections(upstream: Upstream): void {
  for (const socket of upstream.sockets.keys()) socket.destroy();
}

/** Returns undefined if the connection fails or times out. */
function dial({ address, port }: ServerAddress, timeoutMs: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port, allowHalfOpen: true });
    const timer = setTimeout(() => socket.destroy(), timeoutMs);
    socket.once("connect", () => {
      clearTimeout(timer);
      socket.removeAllListeners("close");
      resolve(socket);
    });
    socket.on("error", () => socket.destroy());
    socket.once("close", () => {
      clearTimeout(timer);
      resolve(undefined);
    });
  });
}

function pipe(client: Socket, server: Socket, upstream: Upstream): void {
  client.setNoDelay(true);
  server.setNoDelay(true);
  server.on("close", () => {
    upstream.sockets.delete(server);
    client.destroy();
  });
  client.on("close", () => server.destroy());
  if (client.destroyed) server.destroy();
  client.once("data", (hello: Buffer) => hello.includes(serverOnlySni) && server.destroy());
  client.pipe(server);
  server.pipe(client);
}

/** The two sockets of a forwarded connection need about this much memory. */
const connectionBytes = 6 * 1024;

/** Reports the memory of a forwarded connection whenever its buffers may have changed. */
function followHeldBytes(sockets: readonly Socket[], onChange: (bytes: number) => void): void {
  const report = (): void =>
    onChange(sockets.reduce((sum, each) => sum + each.readableLength + each.writableLength, connectionBytes));
  for (const socket of sockets) socket.on("data", report).on("drain", report);
  report();
}
