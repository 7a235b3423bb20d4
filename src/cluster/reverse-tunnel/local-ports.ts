/**
 * Ports on the loopback address that lead into tunnels, as `ssh -L` makes them. So every client can use a tunnel, also in
 * another process, and its own TLS stays end to end.
 */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type ByteStream, type Cancel, closeStream, joinStreams, type World } from "#lib/base/index.ts";
import { byteStreamOf } from "#lib/socket/index.ts";
import { DialError, type Endpoint } from "./protocol.ts";

type Connect = () => Promise<ByteStream>;

const portsMax = 8192;
const connectionsOfPortMax = 512;
const idleMs = 60_000;
/** The other end closes a connection on which nothing is sent for long. */
const spareMs = 5_000;

export class LocalPorts {
  readonly #world: Pick<World, "clock" | "log">;
  readonly #ports = new Map<string, LocalPort>();
  /** The set also has the ports that have failed, until their connections have ended. */
  readonly #all = new Set<LocalPort>();

  constructor(world: Pick<World, "clock" | "log">) {
    this.#world = world;
  }

  /**
   * Resolves with the port for `key`, which is valid for a minute. A new port opens its first connection at once, so the
   * caller gets the error of `connect`. A port whose `connect` has failed is not handed out again.
   */
  async open(key: string, connect: Connect): Promise<Endpoint> {
    let port = this.#ports.get(key);
    if (port === undefined || port.hasFailed) {
      if (this.#all.size >= portsMax) throw new DialError(`this node uses ${portsMax} destinations through tunnels`);
      const opened: LocalPort = new LocalPort(this.#world, connect, () => {
        this.#all.delete(opened);
        if (this.#ports.get(key) === opened) this.#ports.delete(key);
      });
      this.#all.add(opened);
      this.#ports.set(key, (port = opened));
    }
    port.keep();
    return port.endpoint;
  }

  close(): void {
    for (const port of this.#all) port.close();
  }
}

class LocalPort {
  readonly endpoint: Promise<Endpoint>;
  hasFailed = false;
  readonly #world: Pick<World, "clock" | "log">;
  readonly #connect: Connect;
  readonly #onClosed: () => void;
  readonly #server = createServer({ noDelay: true }, (socket) => void this.#serve(socket));
  readonly #sockets = new Set<Socket>();
  #spare: ByteStream | undefined;
  #cancelIdle: Cancel | undefined;
  #isClosed = false;

  constructor(world: Pick<World, "clock" | "log">, connect: Connect, onClosed: () => void) {
    this.#world = world;
    this.#connect = connect;
    this.#onClosed = onClosed;
    this.#server.maxConnections = connectionsOfPortMax;
    this.endpoint = this.#listen();
    this.endpoint.catch(this.close);
  }

  /** Clients pool connections by the number of the port, so the number stays taken while any of them is open. */
  keep(): void {
    this.#cancelIdle?.();
    this.#cancelIdle = this.#world.clock.after(idleMs, () => (this.#sockets.size > 0 ? this.keep() : this.close()));
  }

  readonly close = (): void => {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelIdle?.();
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    this.#onClosed();
  };

  async #listen(): Promise<Endpoint> {
    this.#spare = await this.#connect();
    this.#world.clock.after(spareMs, () => {
      if (this.#spare !== undefined) closeStream(this.#spare);
      this.#spare = undefined;
    });
    if (this.#isClosed) throw new DialError("this node is stopping");
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    const { address, port } = this.#server.address() as AddressInfo;
    return { address, port };
  }

  async #serve(socket: Socket): Promise<void> {
    this.#sockets.add(socket);
    socket.on("close", () => this.#sockets.delete(socket));
    const local = byteStreamOf(socket);
    const spare = this.#spare;
    this.#spare = undefined;
    try {
      await joinStreams(local, spare ?? (await this.#connect()));
    } catch (error) {
      this.hasFailed = true;
      this.#world.log.warn("a connection through a tunnel was not opened", { error });
      socket.destroy();
    }
  }
}
