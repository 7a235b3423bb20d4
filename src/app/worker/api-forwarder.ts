/**
 * The API port of a worker: forwards TCP connections to a server that is ready. TLS is end to end, between client and
 * server. Connections to a server that stops answering, or that is left for a better one, are closed; otherwise the client would wait for a long time.
 */
import { connect, createServer, type Server, type Socket } from "node:net";
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import { askReadyz } from "../checks/ask-readyz.ts";

export interface ApiForwarderOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly hostname: string;
  readonly port: number;
  readonly servers: readonly ServerAddress[];
  /** The default asks `/readyz`. */
  readonly isReady?: (server: ServerAddress) => Promise<boolean>;
}

const connectTimeoutMs = 1_000;
const checkMs = 2_000;
/** After this many failed checks in a row, a server counts as unreachable, or as not ready. */
const failuresMax = 2;

interface Upstream {
  readonly server: ServerAddress;
  failures: number;
  readonly sockets: Set<Socket>;
}

export class ApiForwarder {
  readonly #options: ApiForwarderOptions;
  readonly #listener: Server;
  #upstreams: Upstream[];
  /** `#current` is the index of the server in use. */
  #current = 0;
  #cancelChecks: readonly Cancel[] = [];
  /** `#unreadyChecks` counts the checks in a row in which the server in use was not ready. */
  #unreadyChecks = 0;
  readonly #clients = new Set<Socket>();

  private constructor(options: ApiForwarderOptions) {
    this.#options = options;
    this.#upstreams = options.servers.map(toUpstream);
    // A random first server spreads the workers over all servers.
    this.#current = Math.floor(options.world.random.float() * Math.max(1, this.#upstreams.length));
    this.#listener = createServer({ allowHalfOpen: true }, (client) => void this.#serve(client));
  }

  /** Resolves when it listens. */
  static async open(options: ApiForwarderOptions): Promise<ApiForwarder> {
    const forwarder = new ApiForwarder(options);
    await new Promise<void>((resolve, reject) => {
      forwarder.#listener.once("error", reject);
      forwarder.#listener.listen(options.port, options.hostname, () => resolve());
    });
    forwarder.#cancelChecks = [
      repeat(options.world.clock, checkMs, () => forwarder.#checkConnections()),
      repeat(options.world.clock, checkMs, () => forwarder.#checkReadiness()),
    ];
    return forwarder;
  }

  /** Replaces the list. Connections to servers that are no longer in it are closed. */
  setServers(servers: readonly ServerAddress[]): void {
    if (servers.length === 0) return;
    const id = ({ address, port }: ServerAddress): string => `${address}:${port}`;
    const before = new Map(this.#upstreams.map((upstream) => [id(upstream.server), upstream]));
    const current = this.#upstreams[this.#current];
    this.#upstreams = servers.map((server) => before.get(id(server)) ?? toUpstream(server));
    for (const upstream of before.values()) if (!this.#upstreams.includes(upstream)) closeConnections(upstream);
    this.#current = Math.max(0, current === undefined ? 0 : this.#upstreams.indexOf(current));
  }

  async close(): Promise<void> {
    for (const cancel of this.#cancelChecks) cancel();
    for (const upstream of this.#upstreams) closeConnections(upstream);
    for (const client of this.#clients) client.destroy();
    await new Promise<void>((resolve) => this.#listener.close(() => resolve()));
  }

  async #serve(client: Socket): Promise<void> {
    this.#clients.add(client);
    client.on("close", () => this.#clients.delete(client));
    client.on("error", () => client.destroy());
    client.pause();
    for (let tries = 0; tries < this.#upstreams.length && !client.destroyed; tries++) {
      const upstream = this.#upstreams[this.#current]!;
      const socket = await dial(upstream.server);
      if (socket !== undefined) return pipe(client, socket, upstream);
      this.#useNextAfter(upstream);
    }
    client.destroy();
  }

  #useNextAfter(from: Upstream): void {
    if (this.#upstreams[this.#current] !== from) return;
    this.#current = (this.#current + 1) % this.#upstreams.length;
  }

  /** A failed machine closes no connections, so each server is checked by connecting to it. */
  async #checkConnections(): Promise<void> {
    await Promise.all(
      this.#upstreams.map(async (upstream) => {
        const socket = await dial(upstream.server);
        socket?.destroy();
        upstream.failures = socket === undefined ? upstream.failures + 1 : 0;
        if (upstream.failures < failuresMax) return;
        closeConnections(upstream);
        this.#useNextAfter(upstream);
      }),
    );
  }

  /**
   * The kernel also accepts connections for a server that hangs, or that has lost the other servers. Such a server is left
   * only for one that is ready, because no server is during an election.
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
    world.log.warn(`the server ${current.server.name} is not ready, so this node uses ${next.server.name} now`);
    this.#current = this.#upstreams.indexOf(next);
    this.#unreadyChecks = 0;
    closeConnections(current);
  }
}

/** A server that refuses anonymous requests counts as ready. */
const answersReadyz = async (server: ServerAddress): Promise<boolean> => ((await askReadyz(server)) ?? 500) < 500;

function toUpstream(server: ServerAddress): Upstream {
  return { server, failures: 0, sockets: new Set() };
}

function closeConnections(upstream: Upstream): void {
  for (const socket of upstream.sockets) socket.destroy();
}

/** Resolves with undefined when the server does not answer in time. */
function dial({ address, port }: ServerAddress): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port, allowHalfOpen: true });
    const timer = setTimeout(() => socket.destroy(), connectTimeoutMs);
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
  upstream.sockets.add(server);
  client.setNoDelay(true);
  server.setNoDelay(true);
  server.on("close", () => {
    upstream.sockets.delete(server);
    client.destroy();
  });
  client.on("close", () => server.destroy());
  client.pipe(server);
  server.pipe(client);
}
