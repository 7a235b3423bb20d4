/**
 * Proxies one request and its response between the client (downstream) and an endpoint (upstream). The request is
 * retried if the endpoint cannot have acted on it. Backpressure applies in both directions.
 *
 *                   ┌──────────── retry ─────────────┐
 *                   ▼                                │
 *               selecting ───── endpoint ────► awaitingResponse ─── head of the response ───► relayingResponse
 *                   │                                │                                               │
 *                   │ no endpoint:                   │ timeout, reset or large body:                 │ end of the response;
 *                   ▼ local reply                    ▼ local reply                                   ▼ a failure resets the client
 *                   └──────────────────────────────► done ◄──────────────────────────────────────────┘
 *
 * The request body flows upstream in both `awaitingResponse` and `relayingResponse`. A client disconnect leads
 * to `done` from any state. `selecting` lasts only for one synchronous call.
 */
import type { Cancel, World } from "#lib/base/index.ts";
import {
  HttpError,
  type BodyEvents,
  type BodyWriter,
  ConnectionError,
  type Header,
  type RequestHead,
  type ResponseEvents,
  type ResponseHead,
  type UpstreamServer,
  type ServerStream,
} from "#lib/http/index.ts";
import type { Backend } from "#node/proxy/index.ts";
import { type FailureStatus, bodyTooLargeMessage } from "./local-replies.ts";

/** Sends requests to endpoints. Implemented by `ConnectionPool` in `lib/http`. */
export interface Upstream {
  /** Never calls `events` synchronously. */
  request(server: UpstreamServer, head: RequestHead, events: ResponseEvents): BodyWriter;
  /** Fails a server's in-flight requests if it does not respond to a new connection. Never rejects. */
  closeIfUnreachable(server: Pick<UpstreamServer, "address" | "port">): Promise<void>;
}

/** Callbacks are listed in the order of a request's phases. */
export interface ProxyExchangeOptions {
  readonly world: Pick<World, "clock">;
  readonly upstream: Pick<Upstream, "request">;
  /** Protocol and TLS settings for the endpoints. */
  readonly server: Omit<UpstreamServer, "address" | "port">;
  readonly retryBudget: RetryBudget;
  /** Measured from the last byte of the request to the response headers. */
  readonly responseTimeoutMs: number;
  /** Idle timeouts for reading the response and sending the request. By default there are none. */
  readonly readIdleMs?: number | undefined;
  readonly sendIdleMs?: number | undefined;
  readonly bodyBytesMax: number;
  /** Returns the endpoint for the next attempt, if any. The endpoint must not be in `refused`. */
  readonly selectEndpoint: (refused: readonly Backend[]) => Backend | undefined;
  /** Replaces the general message for the client if there is no endpoint. */
  readonly noEndpointMessage?: string | undefined;
  /** Called before the request is sent to `endpoint`. */
  readonly onAttemptStart: (endpoint: Backend, exchange: ProxyExchange) => void;
  /** Called when connecting to `endpoint` fails. */
  readonly onConnectFailure: (endpoint: Backend) => void;
  /** Called when the request fails because no endpoint accepted a connection. `last` was tried last. */
  readonly onUnreachable: (last: Backend) => void;
  readonly onHandshakeFailure: (reason: Error) => void;
  /** Rewrites an endpoint's response headers for the client. */
  readonly filterResponseHeaders: (headers: readonly Header[]) => readonly Header[];
  /** Called exactly once for each `onAttemptStart`, however the attempt ends. */
  readonly onAttemptEnd: (endpoint: Backend, exchange: ProxyExchange) => void;
  /** Sends an error response from the proxy itself. Called last, and only if no response has started. */
  readonly sendLocalReply: (status: FailureStatus, message: string) => void;
}

type State =
  | { readonly type: "selecting" }
  | { readonly type: "awaitingResponse"; readonly attempt: Attempt }
  | { readonly type: "relayingResponse"; readonly attempt: Attempt }
  /**
   * Keeps the last attempt, whose connection still needs flow control credit for bytes that the client has not read.
   */
  | { readonly type: "done"; readonly attempt: Attempt | undefined };

/** One try at sending the request to an endpoint. */
interface Attempt {
  /** Starts at 1. */
  readonly number: number;
  readonly endpoint: Backend;
  readonly writer: BodyWriter;
  /**
   * Bytes written while the receiver's buffer was full. The sender gets flow control credit for these bytes once the
   * buffer drains.
   */
  unconsumedRequestBytes: number;
  unconsumedResponseBytes: number;
}

const attemptsMax = 3;
/** A request cannot be retried once its body exceeds this size. */
const retryBufferBytesMax = 64 * 1024;
/** Longest allowed pause in a request body. */
const bodyIdleTimeoutMs = 60_000;
/** RFC 9110 §9.2.1. Two endpoints may process such a request at once. */
const safeMethods: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);
/** RFC 9110 §9.2.2 allows a retry of these methods. */
const idempotentMethods: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"]);

export class ProxyExchange implements BodyEvents {
  readonly #head: RequestHead;
  readonly #downstream: ServerStream;
  readonly #options: ProxyExchangeOptions;
  readonly #body: RequestBody;
  /** Endpoints that could not be connected to. */
  readonly #refused: Backend[] = [];
  #state: State = { type: "selecting" };
  /** One timer runs at a time: the body idle timeout, then the response timeout, then the response idle timeout. */
  #cancelTimer: Cancel | undefined;
  /** When bytes last moved in either direction after the response started. */
  #relayedAtMs = 0;

  constructor(head: RequestHead, downstream: ServerStream, options: ProxyExchangeOptions) {
    this.#head = head;
    this.#downstream = downstream;
    this.#options = options;
    this.#body = new RequestBody(options.retryBudget);
    this.#startAttempt(1);
    if (this.#state.type === "done") return;
    // Send 100 Continue only now that an endpoint has been chosen.
    if (head.expectsContinue) downstream.inform({ status: 100, headers: [] });
    if (!head.hasBody) this.#startResponseTimeout();
    // A gRPC call may be idle indefinitely.
    else if (options.server.protocol !== "h2") {
      this.#body.idleSinceMs = options.world.clock.monotonicMs();
      this.#startBodyIdleTimeout();
    }
  }

  /**
   * Retries a safe request that still awaits its response from one of these endpoints. Other requests keep waiting,
   * because the endpoint may be alive.
   */
  retryIfAwaiting(endpoints: readonly Backend[]): void {
    if (this.#state.type !== "awaitingResponse") return;
    const { attempt } = this.#state;
    if (!safeMethods.has(this.#head.method) || !this.#canRetry(attempt)) return;
    if (!endpoints.some(({ address }) => address === attempt.endpoint.address)) return;
    attempt.writer.abort();
    this.#retry(attempt);
  }

  // --- Downstream events

  onData(bytes: Uint8Array): void {
    const attempt = this.#activeAttempt;
    if (attempt === undefined) return this.#downstream.consume(bytes.length);
    const { world, bodyBytesMax } = this.#options;
    this.#body.add(bytes);
    this.#body.idleSinceMs = this.#relayedAtMs = world.clock.monotonicMs();
    if (this.#body.length > bodyBytesMax) {
      this.#downstream.consume(bytes.length);
      return this.#cancel(413, bodyTooLargeMessage(bodyBytesMax));
    }
    attempt.writer.write(bytes);
    if (attempt.writer.isFull) attempt.unconsumedRequestBytes += bytes.length;
    else this.#downstream.consume(bytes.length);
  }

  /**
   * Drops request trailers, as nginx does. Backends may merge them into the headers, which would bypass the route's
   * filters.
   */
  onEnd(): void {
    const attempt = this.#activeAttempt;
    if (attempt === undefined) return;
    this.#body.isComplete = true;
    attempt.writer.end();
    if (this.#state.type === "awaitingResponse") this.#startResponseTimeout();
  }

  onDrained(): void {
    const attempt = this.#lastAttempt;
    if (attempt === undefined) return;
    attempt.writer.consume(attempt.unconsumedResponseBytes);
    attempt.unconsumedResponseBytes = 0;
    this.#noteRelayed();
  }

  onAborted(): void {
    this.#lastAttempt?.writer.abort();
    this.#finish();
  }

  // --- Upstream events

  #onResponse(attempt: Attempt, head: ResponseHead): void {
    this.#state = { type: "relayingResponse", attempt };
    this.#body.dropRetryBuffer();
    this.#cancelTimer?.();
    const headers = this.#options.filterResponseHeaders(head.headers);
    this.#downstream.respond(headers === head.headers ? head : { ...head, headers });
    if (!head.hasBody && head.status !== 101) return this.#finish();
    this.#noteRelayed();
    if (this.#activeAttempt && this.#options.readIdleMs !== undefined)
      this.#startReadIdleTimeout(this.#options.readIdleMs);
  }

  #onResponseData(attempt: Attempt, bytes: Uint8Array): void {
    this.#noteRelayed();
    this.#downstream.write(bytes);
    if (this.#downstream.isFull) attempt.unconsumedResponseBytes += bytes.length;
    else attempt.writer.consume(bytes.length);
  }

  #onResponseEnd(trailers: readonly Header[]): void {
    this.#finish();
    this.#downstream.end(trailers);
  }

  #onUpstreamDrained(attempt: Attempt): void {
    this.#body.idleSinceMs = this.#options.world.clock.monotonicMs();
    this.#consumeRequestBytes(attempt);
  }

  #onUpstreamReset(attempt: Attempt, reason: Error): void {
    if (this.#state.type === "done") return;
    const failure = reason instanceof ConnectionError ? reason.failure : "reset";
    if (failure === "connectFailure") {
      this.#refused.push(attempt.endpoint);
      this.#options.onConnectFailure(attempt.endpoint);
    }
    if (failure === "handshakeFailure") this.#options.onHandshakeFailure(reason);
    const isUnseen = failure === "connectFailure" || failure === "refusedStream";
    const isRetriable = isUnseen || (failure === "staleConnection" && idempotentMethods.has(this.#head.method));
    if (isRetriable && this.#canRetry(attempt)) this.#retry(attempt);
    else if (failure === "connectFailure") this.#failUnreachable();
    else if (failure === "handshakeFailure") this.#fail(502, "The TLS handshake with the application failed.");
    else if (reason.cause instanceof HttpError)
      this.#fail(502, `The application's response is not acceptable: ${reason.message}.`);
    else this.#fail(502, "The application closed the connection without a response.");
  }

  // --- State transitions

  #failUnreachable(): void {
    this.#options.onUnreachable(this.#refused.at(-1)!);
    this.#fail(503, "No endpoint of the Service accepts connections.");
  }

  #startAttempt(number: number): void {
    const { upstream, server, selectEndpoint, onAttemptStart } = this.#options;
    const endpoint = selectEndpoint(this.#refused);
    if (endpoint === undefined) {
      const { noEndpointMessage = "The Service has no endpoints." } = this.#options;
      return this.#refused.length > 0 ? this.#failUnreachable() : this.#fail(503, noEndpointMessage);
    }
    onAttemptStart(endpoint, this);
    const { address, port } = endpoint;
    const { protocol, tls, connectTimeoutMs } = server;
    const writer = upstream.request({ address, port, protocol, tls, connectTimeoutMs }, this.#head, {
      // The proxy strips the Expect header and sends 100 Continue itself.
      onInterim: (head) => (head.status === 100 ? undefined : this.#downstream.inform(head)),
      onResponse: (head) => this.#onResponse(attempt, head),
      onData: (bytes) => this.#onResponseData(attempt, bytes),
      onEnd: (trailers) => this.#onResponseEnd(trailers),
      onDrained: () => this.#onUpstreamDrained(attempt),
      onAborted: (reason) => this.#onUpstreamReset(attempt, reason),
    });
    const attempt: Attempt = { number, endpoint, writer, unconsumedRequestBytes: 0, unconsumedResponseBytes: 0 };
    this.#state = { type: "awaitingResponse", attempt };
    this.#body.replay(writer);
  }

  #canRetry({ number }: Attempt): boolean {
    return this.#body.isReplayable && number < attemptsMax;
  }

  #retry(failed: Attempt): void {
    this.#state = { type: "selecting" };
    this.#options.onAttemptEnd(failed.endpoint, this);
    this.#consumeRequestBytes(failed);
    this.#startAttempt(failed.number + 1);
  }

  /** Aborts the running attempt. */
  #cancel(status: FailureStatus, message: string): void {
    this.#lastAttempt?.writer.abort();
    this.#fail(status, message);
  }

  #fail(status: FailureStatus, message: string): void {
    const { type } = this.#state;
    if (type === "done") return;
    this.#finish();
    // Reset the stream, so that the client does not mistake a partial response for a complete one.
    if (type === "relayingResponse") this.#downstream.abort();
    else this.#options.sendLocalReply(status, message);
  }

  #finish(): void {
    if (this.#state.type === "done") return;
    const attempt = this.#activeAttempt;
    this.#state = { type: "done", attempt };
    this.#body.dropRetryBuffer();
    this.#cancelTimer?.();
    if (attempt !== undefined) this.#options.onAttemptEnd(attempt.endpoint, this);
  }

  // --- Timeouts and flow control

  #startBodyIdleTimeout(): void {
    const { world, sendIdleMs = Infinity } = this.#options;
    // Under backpressure from the endpoint, the client cannot send.
    const isHeldBack = (this.#activeAttempt?.unconsumedRequestBytes ?? 0) > 0;
    const leftMs = this.#body.idleSinceMs + (isHeldBack ? sendIdleMs : bodyIdleTimeoutMs) - world.clock.monotonicMs();
    if (leftMs > 0) {
      const waitMs = Math.min(leftMs, bodyIdleTimeoutMs, sendIdleMs);
      this.#cancelTimer = world.clock.after(waitMs, () => this.#startBodyIdleTimeout());
    } else if (isHeldBack) this.#cancel(504, "The application did not read the request in time.");
    else this.#cancel(408, "The rest of the request did not arrive in time.");
  }

  #startReadIdleTimeout(waitMs: number): void {
    const { world, readIdleMs = 0 } = this.#options;
    this.#cancelTimer = world.clock.after(waitMs, () => {
      // Under backpressure from the client, the endpoint cannot send.
      const isHeldBack = (this.#activeAttempt?.unconsumedResponseBytes ?? 0) > 0;
      const leftMs = isHeldBack ? readIdleMs : this.#relayedAtMs + readIdleMs - world.clock.monotonicMs();
      if (leftMs > 0) this.#startReadIdleTimeout(leftMs);
      else this.#cancel(504, "The application paused its response for too long.");
    });
  }

  #noteRelayed(): void {
    if (this.#options.readIdleMs !== undefined) this.#relayedAtMs = this.#options.world.clock.monotonicMs();
  }

  #startResponseTimeout(): void {
    const { world, responseTimeoutMs } = this.#options;
    this.#cancelTimer?.();
    this.#cancelTimer = world.clock.after(responseTimeoutMs, () =>
      this.#cancel(504, "The application did not respond in time."),
    );
  }

  #consumeRequestBytes(attempt: Attempt): void {
    this.#downstream.consume(attempt.unconsumedRequestBytes);
    attempt.unconsumedRequestBytes = 0;
  }

  get #activeAttempt(): Attempt | undefined {
    return this.#state.type === "done" ? undefined : this.#lastAttempt;
  }

  get #lastAttempt(): Attempt | undefined {
    return this.#state.type === "selecting" ? undefined : this.#state.attempt;
  }
}

/**
 * Memory budget for the request bodies that all exchanges buffer for retries. Flow control does not bound these bytes,
 * because the client has already received credit for them.
 */
export class RetryBudget {
  freeBytes = 8 * 1024 * 1024;
}

/** Memory overhead per buffered chunk. */
const pieceBytes = 128;

/** Tracks the request body received so far, and buffers a short body for retries. */
class RequestBody {
  length = 0;
  /** When the client last sent bytes or was allowed to resume sending. */
  idleSinceMs = 0;
  isComplete = false;
  #retryBuffer: Uint8Array[] | undefined = [];
  #keptBytes = 0;
  readonly #budget: RetryBudget;

  constructor(budget: RetryBudget) {
    this.#budget = budget;
  }

  get isReplayable(): boolean {
    return this.#retryBuffer !== undefined;
  }

  add(bytes: Uint8Array): void {
    this.length += bytes.length;
    const cost = bytes.length + pieceBytes;
    if (this.#keptBytes + cost > retryBufferBytesMax || cost > this.#budget.freeBytes) this.dropRetryBuffer();
    if (this.#retryBuffer === undefined) return;
    this.#retryBuffer.push(new Uint8Array(bytes));
    this.#keptBytes += cost;
    this.#budget.freeBytes -= cost;
  }

  dropRetryBuffer(): void {
    this.#retryBuffer = undefined;
    this.#budget.freeBytes += this.#keptBytes;
    this.#keptBytes = 0;
  }

  replay(writer: BodyWriter): void {
    for (const bytes of this.#retryBuffer ?? []) writer.write(bytes);
    if (this.isComplete) writer.end();
  }
}
