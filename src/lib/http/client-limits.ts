/**
 * Process-wide limits on client connections and the memory that they hold. One address may use half of each limit. When
 * a limit is exceeded, the address that holds the most loses connections, so that one client cannot lock others out.
 */
import { heaviestClient, clientSubnetOf } from "#lib/base/index.ts";

export interface LimitedConnection {
  readonly address: string;
  /** The peer is a proxy for many clients, and may use all of each limit. */
  readonly isShared?: boolean;
  /** The socket's file descriptor, while it is open. */
  readonly fd?: number | undefined;
  /** Closes the connection immediately. */
  terminate(): void;
}

/** The interface through which a listener reports each connection and the memory that it holds. */
export interface ConnectionLimits {
  add(connection: LimitedConnection): void;
  setHeld(connection: LimitedConnection, bytes: number): void;
  /** Reports whether the connection has yet to authenticate. Absent on ports that require no credentials. */
  isUnauthenticated?(connection: LimitedConnection): boolean;
  /** Reports that the server has begun the TLS handshake. */
  handshaking?(connection: LimitedConnection): void;
  /** Reports bytes that were read from the connection. */
  received?(connection: LimitedConnection, bytes: number): void;
  delete(connection: LimitedConnection): void;
}

export interface ClientLimitsOptions {
  readonly connectionsMax: number;
  readonly heldBytesMax?: number;
  /** Called each time terminated connections have freed a quarter of `heldBytesMax`. */
  readonly collectGarbage?: () => void;
}

interface Holder {
  readonly network: string;
  /** Bytes held by each connection, oldest connection first. */
  readonly connections: Map<LimitedConnection, number>;
  heldBytes: number;
}

/** Finding the largest holder is slow, so each search frees this fraction of the limit. */
const freedShare = 0.01;
const shareOfClient = 0.5;

export class ClientLimits implements ConnectionLimits {
  readonly #connectionsMax: number;
  readonly #heldBytesMax: number;
  readonly #holders = new Map<string, Holder>();
  readonly #collectGarbage: (() => void) | undefined;
  #shedBytes = 0;
  #connections = 0;
  #heldBytes = 0;
  #terminated = 0;

  constructor({ connectionsMax, heldBytesMax = 64 * 1024 * 1024, collectGarbage }: ClientLimitsOptions) {
    this.#collectGarbage = collectGarbage;
    this.#connectionsMax = connectionsMax;
    this.#heldBytesMax = heldBytesMax;
  }

  /** `terminated` counts the connections closed because of a limit. */
  get usage(): Readonly<Record<"connections" | "heldBytes" | "terminated", number>> {
    return { connections: this.#connections, heldBytes: this.#heldBytes, terminated: this.#terminated };
  }

  add(connection: LimitedConnection): void {
    const holder = this.#holders.get(connection.address) ?? {
      network: clientSubnetOf(connection.address),
      connections: new Map(),
      heldBytes: 0,
    };
    this.#holders.set(connection.address, holder);
    holder.connections.set(connection, 0);
    const isOverShare = !connection.isShared && holder.connections.size > this.#connectionsMax * shareOfClient;
    if (++this.#connections <= this.#connectionsMax && !isOverShare) return;
    const { connections } = isOverShare ? holder : heaviestClient(this.#holders, (each) => each.connections.size);
    const count = Math.min(this.#connectionsMax * freedShare, connections.size / 2);
    for (const each of [...connections.keys()].slice(0, Math.ceil(count))) this.#terminate(each);
  }

  has(connection: LimitedConnection): boolean {
    return this.#holders.get(connection.address)?.connections.has(connection) ?? false;
  }

  /** Returns false for an unknown or already removed connection. */
  delete(connection: LimitedConnection): boolean {
    this.setHeld(connection, 0);
    const holder = this.#holders.get(connection.address);
    if (!holder?.connections.delete(connection)) return false;
    this.#connections--;
    if (holder.connections.size === 0) this.#holders.delete(connection.address);
    return true;
  }

  /** Records how much memory the connection holds now. */
  setHeld(connection: LimitedConnection, bytes: number): void {
    const holder = this.#holders.get(connection.address);
    const before = holder?.connections.get(connection);
    if (holder === undefined || before === undefined) return;
    holder.connections.set(connection, bytes);
    holder.heldBytes += bytes - before;
    this.#heldBytes += bytes - before;
    if (bytes <= before) return;
    const overShare = connection.isShared ? 0 : holder.heldBytes - this.#heldBytesMax * shareOfClient;
    if (overShare > 0) return this.#shed(holder, overShare);
    const overAll = this.#heldBytes - this.#heldBytesMax;
    if (overAll > 0)
      this.#shed(
        heaviestClient(this.#holders, (each) => each.heldBytes),
        overAll,
      );
  }

  /** Closes a holder's largest connections until slightly more than `bytes` are freed. */
  #shed({ connections }: Holder, bytes: number): void {
    const goal = this.#heldBytes - bytes - this.#heldBytesMax * freedShare;
    for (const [each, held] of [...connections].sort((a, b) => b[1] - a[1])) {
      if (held === 0 || this.#heldBytes <= goal) return;
      this.#terminate(each);
    }
  }

  #terminate(connection: LimitedConnection): void {
    const before = this.#heldBytes;
    this.delete(connection);
    this.#terminated++;
    this.#shedBytes += before - this.#heldBytes;
    connection.terminate();
    if (this.#shedBytes < this.#heldBytesMax / 4) return;
    this.#shedBytes = 0;
    this.#collectGarbage?.();
  }
}
