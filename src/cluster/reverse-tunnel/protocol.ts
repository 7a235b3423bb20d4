/**
 * What nodes and servers say to each other in a reverse tunnel. All connections are upgrades of HTTP/1.1 on the port of the
 * API, so they are authenticated, authorized and audited like other requests.
 *
 *     node                                            server
 *      │── GET /kubun/v1/tunnel ─────────────────────►│   the control connection, which stays open
 *      │◄──────────────────────────────────── hello ──│
 *      │◄──────────────────────────────── dial <id> ──│   a client of the server wants the node
 *      │── GET /kubun/v1/tunnel/streams/<id> ────────►│   a connection of its own, which carries that client's bytes
 *
 * The control connection has one message of JSON in each line. An empty line is a ping, which only the kernel answers. Both
 * ends ignore a type that they do not know.
 */
import { type ByteStream, isIp, linesOf } from "#lib/base/index.ts";

/** The header `Upgrade` has this value. */
export const tunnelProtocol = "kubun-tunnel/1";

/**
 * The API port of a worker looks like a server, and may have the address that a server has on another site. So a client that
 * must know which machine it has reached sends this name in its TLS hello, and workers do not forward it.
 */
export const serverOnlyName = "server-only.kubun.invalid";

export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

/** A Route says how to connect to an endpoint now. */
export interface Route extends Endpoint {
  /** If set, connect to this Unix socket instead. It leads to the endpoint through a tunnel. */
  readonly socketPath?: string | undefined;
}

export interface Hello {
  readonly type: "hello";
  readonly server: string;
  /** The control connection comes from this address, as the server sees it. */
  readonly seenAs: string;
  /** The port of the server's Raft member is present if the node is a member too, or may become one. */
  readonly peerPort?: number | undefined;
}

/** The server asks for a connection to `target`, which is a port of the node or of one of its pods. The default is the kubelet. */
export interface Dial {
  readonly type: "dial";
  readonly id: string;
  readonly target?: Endpoint | undefined;
}

/** The node asks the server to try the ways to it. */
export interface Measure {
  readonly type: "measure";
  readonly kubelet: Endpoint;
  readonly externalAddresses: readonly string[];
  /** A worker that may become a server answers each connection to its peer port with `nonce`. */
  readonly peer?: (Endpoint & { readonly nonce: string }) | undefined;
}

export interface Measured {
  readonly type: "measured";
  /** The kubelet has shown the node's certificate at this address. It is absent if there is no such address. */
  readonly reachedAt?: string | undefined;
  readonly reachesPeerPort: boolean;
}

export type ServerMessage = Hello | Dial | Measured;

/** A connection through a tunnel has failed. The codes are those of a direct one, so callers can try another endpoint. */
export class DialError extends Error {
  override readonly name = "DialError";
  readonly code: "ECONNREFUSED" | "EHOSTUNREACH";

  constructor(message: string, code: DialError["code"] = "EHOSTUNREACH") {
    super(message);
    this.code = code;
  }
}

export const isEndpoint = (value: Partial<Endpoint> | undefined): value is Endpoint =>
  typeof value?.address === "string" &&
  isIp(value.address) &&
  Number.isInteger(value.port) &&
  value.port! > 0 &&
  value.port! <= 0xffff;

/** A stolen node can send anything, so the server checks each field. */
export const isMeasure = ({ type, kubelet, externalAddresses, peer }: Partial<Measure>): boolean =>
  type === "measure" &&
  isEndpoint(kubelet) &&
  Array.isArray(externalAddresses) &&
  externalAddresses.length <= 2 &&
  externalAddresses.every((address: unknown) => typeof address === "string" && isIp(address)) &&
  (peer === undefined || (isEndpoint(peer) && typeof peer.nonce === "string"));

const lineLengthMax = 1024;
/** An end that leaves this many messages unread loses its connection. */
const unsentMessagesMax = 1024;
const encoder = new TextEncoder();

/** A ControlChannel is one end of a control connection. */
export class ControlChannel<Incoming, Outgoing> {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #writer: WritableStreamDefaultWriter<Uint8Array>;

  constructor({ readable, writable }: ByteStream) {
    this.#reader = readable.getReader() as ReadableStreamDefaultReader<Uint8Array>;
    this.#writer = writable.getWriter();
  }

  /** Yields the messages of the other end until the connection ends. Throws for a line that is too long, or is no JSON. */
  async *messages(): AsyncGenerator<Incoming, void> {
    for await (const line of linesOf(this.#chunks(), lineLengthMax)) {
      if (line !== "") yield JSON.parse(line) as Incoming;
    }
  }

  send(message: Outgoing): void {
    this.#write(JSON.stringify(message));
  }

  ping(): void {
    this.#write("");
  }

  close(): void {
    void Promise.allSettled([this.#writer.abort(), this.#reader.cancel()]);
  }

  #write(line: string): void {
    if ((this.#writer.desiredSize ?? 0) < -unsentMessagesMax) return this.close();
    this.#writer.write(encoder.encode(`${line}\n`)).catch(() => this.close());
  }

  async *#chunks(): AsyncGenerator<Uint8Array> {
    for (let next = await this.#reader.read(); !next.done; next = await this.#reader.read()) yield next.value;
  }
}
