/**
 * Limits a listener's connections so that one client cannot lock others out. A connection is "new" until it carries an
 * authenticated request. Over the limit, one connection is closed, from the address that has the most. Among new
 * connections, the oldest is closed. Among authenticated connections, the newest is closed, because older connections
 * may carry watches.
 */
import { clientSubnetOf } from "./largest-client.ts";
import type { Cancel, Clock } from "../world.ts";

export interface ConnectionLimiterOptions<T> {
  readonly clock: Clock;
  readonly close: (connection: T) => void;
  /** Timeout for the handshake and the first request's headers, however slowly they arrive. `handshaking` restarts it. */
  readonly firstRequestMs?: number | undefined;
  /** Maximum number of unauthenticated connections. Defaults to 5,000. */
  readonly newMax?: number;
  /** The process's open file limit. Each connection uses `filesPerConnection` of these files. */
  readonly openFilesMax: number;
  readonly filesPerConnection: number;
}

/** Counts authenticated connections. */
export interface ConnectionUsage {
  readonly count: number;
  readonly max: number;
  /** Whether a higher open file limit would raise `max`. */
  readonly isLimitedByFiles: boolean;
}

const authenticatedMax = 20_000;

interface Entry {
  readonly address: string;
  readonly cancelTimeout: Cancel;
}

/** All methods except `add` ignore unknown and closed connections. */
export class ConnectionLimiter<T> {
  readonly #options: ConnectionLimiterOptions<T>;
  readonly #entries = new Map<T, Entry>();
  readonly #new = new ConnectionsByAddress<T>();
  readonly #authenticated = new ConnectionsByAddress<T>();
  readonly #newMax: number;
  readonly #authenticatedMax: number;

  constructor(options: ConnectionLimiterOptions<T>) {
    this.#options = options;
    const possible = Math.floor(options.openFilesMax / options.filesPerConnection);
    this.#newMax = Math.min(options.newMax ?? 5_000, possible >> 2);
    this.#authenticatedMax = Math.min(authenticatedMax, possible >> 1);
  }

  get usage(): ConnectionUsage {
    const max = this.#authenticatedMax;
    return { count: this.#authenticated.size, max, isLimitedByFiles: max < authenticatedMax };
  }

  add(address: string, connection: T): void {
    const { clock, firstRequestMs = 15_000 } = this.#options;
    const cancelTimeout = clock.after(firstRequestMs, () => this.#close(connection));
    this.#entries.set(connection, { address, cancelTimeout });
    this.#new.add(address, connection);
    if (this.#new.size > this.#newMax) this.#close(this.#new.ofLargest()[0]!);
  }

  /**
   * Records that the server has begun a connection's handshake, which makes it count as the newest. Handshakes start in
   * order of arrival, so when thousands of clients connect at once, each would otherwise be closed as soon as it starts.
   */
  handshaking(connection: T): void {
    const address = this.#entries.get(connection)?.address;
    if (address === undefined) return;
    this.delete(connection);
    this.add(address, connection);
  }

  /** Records that a request's headers have arrived. */
  requested(connection: T): void {
    this.#entries.get(connection)?.cancelTimeout();
  }

  /** Records that a request had valid credentials. */
  authenticated(connection: T): void {
    const address = this.#entries.get(connection)?.address;
    if (address === undefined || !this.#new.delete(address, connection)) return;
    this.#authenticated.add(address, connection);
    if (this.#authenticated.size > this.#authenticatedMax) this.#close(this.#authenticated.ofLargest().at(-1)!);
  }

  delete(connection: T): void {
    const entry = this.#entries.get(connection);
    if (entry === undefined) return;
    entry.cancelTimeout();
    this.#entries.delete(connection);
    this.#new.delete(entry.address, connection);
    this.#authenticated.delete(entry.address, connection);
  }

  #close(connection: T): void {
    this.delete(connection);
    this.#options.close(connection);
  }
}

/** Connections grouped by address, oldest first. Ranks clients as `heaviestClient` does, but without scanning all of them. */
export class ConnectionsByAddress<T> {
  readonly #byAddress = new Map<string, Set<T>>();
  readonly #networks = new Ranking();
  readonly #addressesByNetwork = new Map<string, Ranking>();
  size = 0;

  add(address: string, connection: T): void {
    this.#byAddress.getOrInsertComputed(address, () => new Set()).add(connection);
    this.#count(address, 1);
  }

  delete(address: string, connection: T): boolean {
    const connections = this.#byAddress.get(address);
    if (connections?.delete(connection) !== true) return false;
    if (connections.size === 0) this.#byAddress.delete(address);
    this.#count(address, -1);
    return true;
  }

  /** Returns the connections of the largest address in the largest network. There must be at least one connection. */
  ofLargest(): readonly T[] {
    return [...this.#byAddress.get(this.#addressesByNetwork.get(this.#networks.first!)!.first!)!];
  }

  #count(address: string, change: 1 | -1): void {
    const network = clientSubnetOf(address);
    const addresses = this.#addressesByNetwork.getOrInsertComputed(network, () => new Ranking());
    addresses.count(address, change);
    if (addresses.first === undefined) this.#addressesByNetwork.delete(network);
    this.#networks.count(network, change);
    this.size += change;
  }
}

/** Finds the key with the highest count in constant time. In a tie, the key that has had its count the longest wins. */
class Ranking {
  readonly #counts = new Map<string, number>();
  readonly #keysByCount = new Map<number, Set<string>>();
  #highest = 0;

  get first(): string | undefined {
    return this.#keysByCount.get(this.#highest)?.values().next().value;
  }

  count(key: string, change: 1 | -1): void {
    const before = this.#counts.get(key) ?? 0;
    const after = before + change;
    const peers = this.#keysByCount.get(before);
    peers?.delete(key);
    if (peers?.size === 0) this.#keysByCount.delete(before);
    if (after > this.#highest || !this.#keysByCount.has(this.#highest)) this.#highest = after;
    if (after === 0) return void this.#counts.delete(key);
    this.#counts.set(key, after);
    this.#keysByCount.getOrInsertComputed(after, () => new Set()).add(key);
  }
}
