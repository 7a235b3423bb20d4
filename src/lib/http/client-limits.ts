/**
 * All clients of a process share two limits: on connections, and on bytes that they have not read. When there is too
 * much of either, the address that holds the most loses connections, so that one client cannot keep others out.
 */
import { largestClient, networkOfClient } from "#lib/base/index.ts";

export interface LimitedConnection {
  readonly address: string;
  /** Ends the connection at once. */
  terminate(): void;
}

export interface ClientLimitsOptions {
  readonly connectionsMax: number;
  readonly unsentBytesMax?: number;
}

interface Holder {
  readonly network: string;
  /** The map has the unsent bytes of each connection. The oldest connection comes first. */
  readonly connections: Map<LimitedConnection, number>;
  unsentBytes: number;
}

/** The search for the largest holder is slow, so each one makes this share of the limit free. */
const freedShare = 0.01;

export class ClientLimits {
  readonly #connectionsMax: number;
  readonly #unsentBytesMax: number;
  readonly #holders = new Map<string, Holder>();
  #connections = 0;
  #unsentBytes = 0;
  #terminated = 0;

  constructor({ connectionsMax, unsentBytesMax = 256 * 1024 * 1024 }: ClientLimitsOptions) {
    this.#connectionsMax = connectionsMax;
    this.#unsentBytesMax = unsentBytesMax;
  }

  /** `terminated` counts the connections that were ended because of a limit. */
  get usage(): Readonly<Record<"connections" | "unsentBytes" | "terminated", number>> {
    return { connections: this.#connections, unsentBytes: this.#unsentBytes, terminated: this.#terminated };
  }

  add(connection: LimitedConnection): void {
    const holder = this.#holders.get(connection.address) ?? {
      network: networkOfClient(connection.address),
      connections: new Map(),
      unsentBytes: 0,
    };
    this.#holders.set(connection.address, holder);
    holder.connections.set(connection, 0);
    if (++this.#connections <= this.#connectionsMax) return;
    const { connections } = largestClient(this.#holders, (each) => each.connections.size);
    const count = Math.min(this.#connectionsMax * freedShare, connections.size / 2);
    for (const each of [...connections.keys()].slice(0, Math.ceil(count))) this.#terminate(each);
  }

  /** Ignores a connection that is not there, or no longer. */
  delete(connection: LimitedConnection): void {
    this.setUnsent(connection, 0);
    const holder = this.#holders.get(connection.address);
    if (!holder?.connections.delete(connection)) return;
    this.#connections--;
    if (holder.connections.size === 0) this.#holders.delete(connection.address);
  }

  /** Records how many bytes wait until the client reads them. */
  setUnsent(connection: LimitedConnection, bytes: number): void {
    const holder = this.#holders.get(connection.address);
    const before = holder?.connections.get(connection);
    if (holder === undefined || before === undefined) return;
    holder.connections.set(connection, bytes);
    holder.unsentBytes += bytes - before;
    this.#unsentBytes += bytes - before;
    if (bytes <= before || this.#unsentBytes <= this.#unsentBytesMax) return;
    const { connections } = largestClient(this.#holders, (each) => each.unsentBytes);
    for (const [each, unsent] of [...connections].sort((a, b) => b[1] - a[1])) {
      if (unsent === 0 || this.#unsentBytes <= this.#unsentBytesMax * (1 - freedShare)) return;
      this.#terminate(each);
    }
  }

  #terminate(connection: LimitedConnection): void {
    this.delete(connection);
    this.#terminated++;
    connection.terminate();
  }
}
