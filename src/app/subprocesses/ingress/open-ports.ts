/** The ports of Ingresses and Gateways are open only while something is routed, and each one opens whatever the others do. */
import { type Cancel, errorMessage, type World } from "#lib/base/index.ts";
import type { HttpServer } from "#lib/http/io.ts";
import type { GatewayPort } from "#node/ingress/index.ts";
import type { IngressPort } from "../ingress-socket.ts";

/** While another program has a port, the proxy tries again at this interval. */
const retryMs = 3_000;

export class OpenPorts {
  readonly #world: Pick<World, "clock" | "log">;
  readonly #open: (port: number, wanted: GatewayPort) => HttpServer;
  readonly #close: (server: HttpServer) => Promise<void>;
  readonly #servers = new Map<number, { readonly wanted: GatewayPort; readonly server: HttpServer }>();
  #cancelRetry: Cancel | undefined;
  #problem: string | undefined;

  constructor(
    world: Pick<World, "clock" | "log">,
    { open, close }: { open(port: number, wanted: GatewayPort): HttpServer; close(server: HttpServer): Promise<void> },
  ) {
    this.#world = world;
    this.#open = open;
    this.#close = close;
  }

  /** `problem` names the ports that could not be opened. */
  get problem(): string | undefined {
    return this.#problem;
  }

  list(): readonly IngressPort[] {
    return Array.from(this.#servers, ([port, { wanted }]) => ({ port, isSecure: wanted.isSecure }));
  }

  follow(wanted: ReadonlyMap<number, GatewayPort>): void {
    this.#cancelRetry?.();
    for (const [port, { wanted: before, server }] of this.#servers) {
      const next = wanted.get(port);
      if (next?.isSecure === before.isSecure && next.port === before.port) continue;
      this.#servers.delete(port);
      void this.#close(server);
    }
    const problems: string[] = [];
    for (const [port, each] of wanted) {
      if (this.#servers.has(port)) continue;
      try {
        this.#servers.set(port, { wanted: each, server: this.#open(port, each) });
      } catch (error) {
        problems.push(errorMessage(error));
      }
    }
    const problem = problems.join("\n") || undefined;
    if (problem !== undefined && problem !== this.#problem) this.#world.log.warn(problem);
    this.#problem = problem;
    this.#cancelRetry =
      this.#problem === undefined ? undefined : this.#world.clock.after(retryMs, () => this.follow(wanted));
  }

  async close(): Promise<void> {
    this.#cancelRetry?.();
    await Promise.all([...this.#servers.values()].map(({ server }) => this.#close(server)));
  }
}
