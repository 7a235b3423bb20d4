/** The server side of an HTTP/2 connection. Each stream is one exchange. */
import { ExchangeStream } from "../exchange-stream.ts";
import {
  type BodyEvents,
  exchangeOverheadBytes,
  type Header,
  HttpError,
  type InterimResponseHead,
  type OnRequest,
  type RequestHead,
  type ResponseHead,
  type ServerConnection,
} from "../message.ts";
import { Http2Connection } from "./connection.ts";
import { errorCodes, Http2Error } from "./http2-error.ts";
import type { Http2Limits } from "./limits.ts";
import { areValidHeaderFields, toHttp2ResponseHeaders, contentLengthOf, decodeRequestHead } from "./message-head.ts";

export interface Http2ServerOptions {
  readonly onRequest: OnRequest;
  /** Called when `output`, `isPaused` or `isOver` may have changed outside a call by the socket's owner. */
  readonly onChange: () => void;
  readonly limits?: Partial<Http2Limits>;
  /**
   * Called for each request that is reset before its response begins. Returning false closes the connection, which
   * mitigates Rapid Reset attacks (CVE-2023-44487).
   */
  readonly mayCancel?: () => boolean;
  /**
   * Concurrency slots, possibly shared among a client's connections. Each running exchange takes one, and the stream is
   * refused if none is free.
   */
  readonly slots?: { take(): boolean; giveBack(): void } | undefined;
}

const limitsDefault: Partial<Http2Limits> = {
  streamsMax: 128,
  streamWindowBytes: 256 * 1024,
  connectionWindowBytes: 1024 * 1024,
  outputBytesMax: 2 * 1024 * 1024,
  controlFramesMax: 100,
  unwantedBytesMax: 64 * 1024,
};
/** Memory for the HPACK tables and the frame buffer. */
const connectionBytes = 24 * 1024;
/**
 * Memory for a stream whose response is complete but that stays open until the client has read it and ended the
 * request.
 */
const answeredStreamBytes = 1024;

/** An exchange is tracked until both its request and its response are complete. */
interface ServerExchange {
  readonly stream: number;
  readonly method: string;
  /** Undefined once the response is complete. */
  events: BodyEvents | undefined;
  /** Remaining body bytes, or undefined without a Content-Length. */
  bytesLeft: number | undefined;
  /** Body bytes that the handler has received, but not consumed. */
  unconsumedBytes: number;
  hasReceived: boolean;
  hasResponse: boolean;
}

export class Http2ServerConnection implements ServerConnection {
  readonly #options: Http2ServerOptions;
  readonly #http2: Http2Connection;
  readonly #exchanges = new Map<number, ServerExchange>();
  /** Number of exchanges whose response is not complete. */
  #running = 0;
  #isShutDown = false;
  #isClosed = false;

  constructor(options: Http2ServerOptions) {
    this.#options = options;
    this.#http2 = new Http2Connection(
      "server",
      {
        onHeaders: (stream, headers, isEnd) => this.#onHeaders(stream, headers, isEnd),
        onData: (stream, bytes, isEnd) => this.#onData(stream, bytes, isEnd),
        onReset: (stream) => this.#onReset(stream),
        onDrained: (stream) => this.#exchanges.get(stream)?.events?.onDrained(),
        onGoAway: () => undefined,
        onPong: () => undefined,
        onError: (error) => this.closed(error),
      },
      { ...limitsDefault, ...options.limits },
    );
  }

  get output(): Uint8Array {
    return this.#http2.output;
  }

  /** Never paused, because flow-control windows limit what clients can send. */
  get isPaused(): boolean {
    return false;
  }

  get isOver(): boolean {
    return this.#isClosed || (this.#isShutDown && this.isIdle);
  }

  get isIdle(): boolean {
    return this.#running === 0 && this.#http2.unsentBytes === this.#http2.output.length;
  }

  get hasPartialHead(): boolean {
    return false;
  }

  get unsentBytes(): number {
    return this.#http2.unsentBytes;
  }

  get heldBytes(): number {
    const { unsentBytes, unreadBytes, partialHeaderBytes, streamCount } = this.#http2;
    const streamBytes =
      this.#running * exchangeOverheadBytes + Math.max(0, streamCount - this.#running) * answeredStreamBytes;
    return connectionBytes + unsentBytes + unreadBytes + partialHeaderBytes + streamBytes;
  }

  sent(count: number): void {
    this.#http2.sent(count);
  }

  receive(bytes: Uint8Array): void {
    this.#http2.receive(bytes);
  }

  ended(): void {
    this.closed(new Error("the client closed the connection"));
  }

  closed(reason: Error): void {
    this.#isClosed = true;
    for (const stream of [...this.#exchanges.keys()]) this.#take(stream)?.onAborted(reason);
  }

  drain(): void {
    this.#http2.announceGoAway();
  }

  shutDown(): void {
    this.#isShutDown = true;
    this.#http2.goAway();
    this.#options.onChange();
  }

  #onHeaders(stream: number, headers: readonly Header[], isEnd: boolean): void {
    // A limit can close the connection partway through a read that contains more requests.
    if (this.#isClosed) return;
    const exchange = this.#exchanges.get(stream);
    if (exchange !== undefined) {
      if (isEnd && !exchange.bytesLeft && areValidHeaderFields(headers)) this.#onRequestEnd(stream, exchange, headers);
      else this.#refuse(stream);
      return;
    }
    try {
      this.#open(stream, decodeRequestHead(headers, !isEnd));
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      this.#refuse(stream);
    }
  }

  #open(stream: number, head: RequestHead): void {
    const exchange: ServerExchange = {
      stream,
      method: head.method,
      events: starting,
      bytesLeft: contentLengthOf(head.headers),
      unconsumedBytes: 0,
      hasReceived: !head.hasBody,
      hasResponse: false,
    };
    if (this.#options.slots?.take() === false) return this.#http2.reset(stream, errorCodes.refusedStream);
    this.#exchanges.set(stream, exchange);
    this.#running++;
    const events = this.#options.onRequest(head, new ExchangeStream(this, exchange));
    if (exchange.events !== undefined) exchange.events = events;
  }

  // --- Called by an exchange's stream

  isFull({ stream }: ServerExchange): boolean {
    return this.#http2.queuedBytes(stream) > 0;
  }

  inform({ stream, events, hasResponse }: ServerExchange, head: InterimResponseHead): void {
    if (events === undefined || hasResponse || this.#http2.output.length > interimBytesMax) return;
    this.#http2.headers(stream, toHttp2ResponseHeaders(head));
    this.#options.onChange();
  }

  respond(exchange: ServerExchange, head: ResponseHead): void {
    if (exchange.events === undefined) return;
    exchange.hasResponse = true;
    if (head.hasBody && exchange.method !== "HEAD") this.#http2.headers(exchange.stream, toHttp2ResponseHeaders(head));
    else this.#end(exchange, toHttp2ResponseHeaders(head));
    this.#options.onChange();
  }

  write({ stream, events }: ServerExchange, bytes: Uint8Array): void {
    if (events === undefined) return;
    this.#http2.data(stream, new Uint8Array(bytes));
    this.#options.onChange();
  }

  end(exchange: ServerExchange, trailers: readonly Header[]): void {
    if (exchange.events === undefined) return;
    this.#end(exchange, trailers);
    this.#options.onChange();
  }

  abort({ stream, events }: ServerExchange): void {
    if (events === undefined) return;
    this.#take(stream);
    this.#http2.reset(stream, errorCodes.internalError);
    this.#options.onChange();
  }

  consume(exchange: ServerExchange, count: number): void {
    if (exchange.events === undefined) return;
    exchange.unconsumedBytes -= count;
    this.#http2.consume(exchange.stream, count);
    this.#options.onChange();
  }

  /** Ends the response. */
  #end(exchange: ServerExchange, trailers: readonly Header[]): void {
    const { stream } = exchange;
    exchange.events = undefined;
    this.#running--;
    this.#options.slots?.giveBack();
    if (exchange.hasReceived) this.#exchanges.delete(stream);
    if (trailers.length > 0) this.#http2.trailers(stream, trailers);
    else this.#http2.data(stream, nothing, true);
    // Otherwise a client that has filled the stream's window could neither end its request nor get the stream reset.
    this.#http2.consume(stream, exchange.unconsumedBytes);
  }

  #onData(stream: number, bytes: Uint8Array, isEnd: boolean): void {
    const exchange = this.#exchanges.get(stream);
    if (exchange?.events === undefined) this.#http2.consume(stream, bytes.length);
    else exchange.unconsumedBytes += bytes.length;
    if (exchange === undefined) return;
    if (exchange.bytesLeft !== undefined) {
      exchange.bytesLeft -= bytes.length;
      if (exchange.bytesLeft < 0 || (isEnd && exchange.bytesLeft > 0)) return this.#refuse(stream);
    }
    if (bytes.length > 0) exchange.events?.onData(bytes);
    if (isEnd) this.#onRequestEnd(stream, exchange, []);
  }

  #onRequestEnd(stream: number, exchange: ServerExchange, trailers: readonly Header[]): void {
    exchange.hasReceived = true;
    if (exchange.events === undefined) this.#exchanges.delete(stream);
    else exchange.events.onEnd(trailers);
  }

  /** Resets the stream of a malformed request (RFC 9113 §8.1.1). */
  #refuse(stream: number): void {
    this.#http2.reset(stream, errorCodes.protocolError);
    this.#onReset(stream);
  }

  #onReset(stream: number): void {
    const isEarly = this.#exchanges.get(stream)?.hasResponse === false;
    this.#take(stream)?.onAborted(cancelled);
    if (isEarly && this.#options.mayCancel?.() === false) {
      throw new Http2Error(errorCodes.enhanceYourCalm, "the client cancels too many requests");
    }
  }

  /** Removes the exchange. Returns its events if its response was not complete. */
  #take(stream: number): BodyEvents | undefined {
    const exchange = this.#exchanges.get(stream);
    this.#exchanges.delete(stream);
    const events = exchange?.events;
    if (events === undefined) return undefined;
    exchange!.events = undefined;
    this.#running--;
    this.#options.slots?.giveBack();
    return events;
  }
}

const cancelled = new Error("the client canceled the request");
/** Interim responses have no flow control, so they are dropped while this much output is pending. */
const interimBytesMax = 64 * 1024;
/** Placeholder events, used until `onRequest` returns. */
const starting: BodyEvents = { onData() {}, onEnd() {}, onDrained() {}, onAborted() {} };
const nothing = new Uint8Array(0);
