/**
 * The reverse tunnel protocol. All connections are HTTP/1.1 upgrades on the API port, so they are authenticated,
 * authorized and audited like any other request.
 *
 * ```
 * node                                            server
 *  │── GET /kubun/v1/tunnel ─────────────────────►│   the control connection, which stays open
 *  │◄──────────────────────────────────── hello ──│
 *  │◄──────────────────────────────── dial <id> ──│   a client of the server wants to reach the node
 *  │── GET /kubun/v1/tunnel/streams/<id> ────────►│   a separate connection that carries the client's bytes
 * ```
 *
 * The control connection carries one JSON message per line. An empty line is a ping, which only the kernel
 * acknowledges. Both ends ignore unknown messages.
 */
import * as v from "valibot";
import { type ByteStream, isIp, linesOf } from "#lib/base/index.ts";
import { decodeJson, type Infer, type Schema } from "#lib/base/schema/index.ts";

/** Value of the `Upgrade` header. */
export const tunnelProtocol = "kubun-tunnel/1";

/**
 * TLS server name (SNI) for which workers refuse to forward connections. A worker's API port forwards to a server and
 * so looks like one, and the worker may have the same private address as a server at another site. Clients that must
 * reach a particular server directly therefore send this name.
 */
export const serverOnlySni = "server-only.kubun.invalid";

const ipSchema = v.pipe(v.string(), v.check(isIp));

const endpointSchema = v.object({
  address: ipSchema,
  port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(0xffff)),
});
export type Endpoint = Infer<typeof endpointSchema>;

/** How to connect to an endpoint right now. */
export interface DialRoute extends Endpoint {
  /** If set, connect to this Unix socket instead. It leads to the endpoint through a tunnel. */
  readonly socketPath?: string | undefined;
}

const helloMessageSchema = v.object({
  type: v.literal("hello"),
  server: v.string(),
  /** The control connection's source address as the server sees it. */
  observedAddress: v.string(),
  /** The server's Raft peer port. Present if the node is a member too, or may become one. */
  peerPort: v.optional(v.number()),
});
export type HelloMessage = Infer<typeof helloMessageSchema>;

/** The server asks for a connection to `target`, a port of the node or one of its pods. Defaults to the kubelet. */
const dialMessageSchema = v.object({
  type: v.literal("dial"),
  id: v.string(),
  target: v.optional(endpointSchema),
});
export type DialMessage = Infer<typeof dialMessageSchema>;

/** The node asks the server to test whether it can be reached directly. */
export const reachabilityRequestSchema = v.object({
  type: v.literal("measure"),
  kubelet: endpointSchema,
  externalAddresses: v.pipe(v.array(ipSchema), v.maxLength(2)),
  /** A worker that may become a server replies with `nonce` to every connection on its peer port. */
  peer: v.optional(v.object({ ...endpointSchema.entries, nonce: v.string() })),
});
export type ReachabilityRequest = Infer<typeof reachabilityRequestSchema>;

const reachabilityResponseSchema = v.object({
  type: v.literal("measured"),
  /** The address at which the kubelet presented the node's certificate. Absent if there is none. */
  reachableAddress: v.optional(v.string()),
  reachesPeerPort: v.boolean(),
});
export type ReachabilityResponse = Infer<typeof reachabilityResponseSchema>;

export const serverMessageSchema = v.variant("type", [
  helloMessageSchema,
  dialMessageSchema,
  reachabilityResponseSchema,
]);
export type ServerMessage = Infer<typeof serverMessageSchema>;

/** A tunneled connection failed. The codes match those of a direct connection, so callers can try another endpoint. */
export class DialError extends Error {
  override readonly name = "DialError";
  readonly code: "ECONNREFUSED" | "EHOSTUNREACH";

  constructor(message: string, code: DialError["code"] = "EHOSTUNREACH") {
    super(message);
    this.code = code;
  }
}

export const isEndpoint = (value: unknown): value is Endpoint => v.is(endpointSchema, value);

const anyMessageSchema = v.object({});
const lineLengthMax = 1024;
/** The connection is closed if the peer leaves this many messages unread. */
const unsentMessagesMax = 1024;
const encoder = new TextEncoder();

/** One end of a control connection. */
export class ControlChannel<Incoming, Outgoing> {
  readonly #incoming: Schema<Incoming>;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #writer: WritableStreamDefaultWriter<Uint8Array>;

  constructor({ readable, writable }: ByteStream, incoming: Schema<Incoming>) {
    this.#incoming = incoming;
    this.#reader = readable.getReader() as ReadableStreamDefaultReader<Uint8Array>;
    this.#writer = writable.getWriter();
  }

  /**
   * Yields the peer's valid messages until the connection closes. Throws if a line is too long or is not a JSON object.
   */
  async *messages(): AsyncGenerator<Incoming, void> {
    for await (const line of linesOf(this.#chunks(), lineLengthMax)) {
      if (line === "") continue;
      const message = decodeJson(anyMessageSchema, line, "a message of the tunnel");
      if (v.is(this.#incoming, message)) yield message as Incoming;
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
