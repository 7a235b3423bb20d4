/** Carries requests between machines. Requests have no latency, and fail when a machine or link that they use fails. */
import type { Transport } from "#api/client/index.ts";
import type { Tunnel, UserInfo } from "#apiserver/index.ts";
import { joinHostPort, untilAborted } from "#lib/base/index.ts";
import type { Handler } from "../types.ts";
import { type Peer, canReachPeer, type SimulationContext } from "./context.ts";

/** Extends TypeError to match `fetch`. Messages use Go's wording, because the kubelet copies them into Events. */
export class NetworkError extends TypeError {}

interface Connection {
  readonly isIntact: () => boolean;
  readonly breakOff: (error: Error) => void;
}

/**
 * How often connections are checked. This determines how soon a simulated worker switches away from a server that has
 * lost quorum, and matches real workers.
 */
const checkMs = 2_000;

export class Network {
  readonly #machines: readonly Peer[];
  readonly #connections = new Set<Connection>();

  constructor({ machines, timeline }: Pick<SimulationContext, "machines" | "timeline">) {
    this.#machines = machines;
    const check = (): void => {
      this.breakLostConnections();
      timeline.after(checkMs, check);
    };
    check();
  }

  breakLostConnections(): void {
    for (const connection of this.#connections) {
      if (connection.isIntact()) continue;
      this.#connections.delete(connection);
      connection.breakOff(new NetworkError("connection reset by peer"));
    }
  }

  /**
   * Returns a server reachable from `from`, preferring servers that know a leader. Throws NetworkError if there is
   * none.
   */
  serverFor(from: Peer | undefined): Peer {
    const servers = this.#serversOf(from);
    if (servers.length === 0) throw new NetworkError("no server of the cluster can be reached");
    return servers[(from?.id ?? 0) % servers.length]!;
  }

  /** If `user` is undefined, each request is authenticated by its token. */
  transportToApi(from: Peer | undefined, user: UserInfo | undefined): Transport {
    return async (request) => {
      const to = this.serverFor(from);
      return this.#carry(request, to.api!.handle(request, user), () => this.#serversOf(from).includes(to));
    };
  }

  /** Sends a protocol upgrade request from the library's user. The stream fails if its server becomes unreachable. */
  async upgradeAtApi(request: Request, user: UserInfo | undefined): Promise<Response | Tunnel> {
    const to = this.serverFor(undefined);
    const { api } = to;
    const answer = await api!.upgrade(request, user);
    if (answer instanceof Response) return answer;
    const { readable, writable } = answer.stream;
    const isIntact = () => to.api === api && canReachPeer(undefined, to);
    return { ...answer, stream: { readable: this.#carryStream(readable, isIntact), writable } };
  }

  /** Connects to the listener at a machine or pod address. Throws NetworkError if `from` cannot reach it. */
  connect(from: Peer, address: string, port: number): Transport {
    for (const to of this.#machines) {
      const listener = canReachPeer(from, to) ? to.listenerAt(address, port) : undefined;
      if (listener) return (request) => this.send(from, to, listener, request);
    }
    throw new NetworkError(`dial tcp ${joinHostPort(address, port)}: connect: connection refused`);
  }

  async send(from: Peer, to: Peer, handler: Handler, request: Request): Promise<Response> {
    return this.#carry(request, Promise.resolve(handler(request)), () => canReachPeer(from, to));
  }

  #serversOf(from: Peer | undefined): readonly Peer[] {
    const reached = this.#machines.filter((each) => each.api && canReachPeer(from, each));
    if (reached.length < 2) return reached;
    const led = reached.filter(({ member }) => member!.status().leader !== 0);
    return led.length > 0 ? led : reached;
  }

  async #carry(request: Request, answer: Promise<Response>, isIntact: () => boolean): Promise<Response> {
    const broken = Promise.withResolvers<never>();
    const connection = { isIntact, breakOff: broken.reject };
    this.#connections.add(connection);
    try {
      const response = await untilAborted(Promise.race([answer, broken.promise]), request.signal);
      const isStreaming = /[?&](watch|follow)=(true|1)\b|\/watch\//.test(request.url);
      return isStreaming && response.body
        ? new Response(this.#carryStream(response.body, isIntact), response)
        : response;
    } finally {
      this.#connections.delete(connection);
    }
  }

  #carryStream<T>(source: ReadableStream<T>, isIntact: () => boolean): ReadableStream<T> {
    const reader = source.getReader();
    let connection: Connection;
    const release = (): void => {
      this.#connections.delete(connection);
      reader.cancel().catch(() => undefined);
    };
    return new ReadableStream<T>({
      start: (controller) => {
        const breakOff = (error: unknown): void => {
          controller.error(error);
          release();
        };
        connection = { isIntact, breakOff };
        this.#connections.add(connection);
        reader.closed.catch(breakOff);
      },
      pull: async (controller) => {
        const { done, value } = await reader.read();
        if (!this.#connections.has(connection)) return;
        if (!done) return controller.enqueue(value);
        release();
        controller.close();
      },
      cancel: release,
    });
  }
}
