/** The client side of an HTTP/2 connection, which multiplexes exchanges. */
import {
  type BodyWriter,
  type ClientConnection,
  ConnectionError,
  HttpError,
  type RequestHead,
  type ResponseEvents,
} from "../message.ts";
import { Http2Connection } from "./connection.ts";
import type { Header } from "./hpack.ts";
import { errorCodes } from "./http2-error.ts";
import type { Http2Limits } from "./limits.ts";
import { areValidHeaderFields, toHttp2RequestHeaders, decodeResponseHead } from "./message-head.ts";

export interface Http2ClientOptions {
  /** Called when `output`, `isPaused` or `isOver` may have changed outside a call by the socket's owner. */
  readonly onChange: () => void;
  readonly scheme: "http" | "https";
}

/** Servers normally allow at least this many streams, so a new connection need not wait for their settings. */
const streamsMax = 100;
const limits: Partial<Http2Limits> = { streamWindowBytes: 128 * 1024, creditsOnReceipt: true };

interface ClientExchange {
  readonly events: ResponseEvents;
  hasResponse: boolean;
}

export class Http2ClientConnection implements ClientConnection {
  readonly #options: Http2ClientOptions;
  readonly #http2: Http2Connection;
  readonly #exchanges = new Map<number, ClientExchange>();
  #isGoingAway = false;

  constructor(options: Http2ClientOptions) {
    this.#options = options;
    this.#http2 = new Http2Connection(
      "client",
      {
        onHeaders: (stream, headers, isEnd) => this.#onHeaders(stream, headers, isEnd),
        onData: (stream, bytes, isEnd) => this.#onData(stream, bytes, isEnd),
        onReset: (stream, code) => this.#onReset(stream, code),
        onDrained: (stream) => this.#exchanges.get(stream)?.events.onDrained(),
        onGoAway: () => {
          this.#isGoingAway = true;
        },
        onPong: () => undefined,
        onError: (error) => this.closed(error),
      },
      limits,
    );
  }

  get output(): Uint8Array {
    return this.#http2.output;
  }

  get isPaused(): boolean {
    return false;
  }

  get isOver(): boolean {
    return this.#http2.error !== undefined || (this.#isGoingAway && this.isIdle);
  }

  get isIdle(): boolean {
    return this.#http2.streamCount === 0;
  }

  get canRequest(): boolean {
    return !this.#isGoingAway && this.#http2.canOpen && this.#http2.streamCount < streamsMax;
  }

  request(head: RequestHead, events: ResponseEvents): BodyWriter {
    const http2 = this.#http2;
    const stream = http2.open(toHttp2RequestHeaders(head, this.#options.scheme));
    this.#exchanges.set(stream, { events, hasResponse: false });
    if (!head.hasBody) http2.data(stream, nothing, true);
    this.#options.onChange();
    return {
      write: (bytes) => {
        http2.data(stream, new Uint8Array(bytes));
        this.#options.onChange();
      },
      end: (trailers = []) => {
        if (trailers.length > 0) http2.trailers(stream, trailers);
        else http2.data(stream, nothing, true);
        this.#options.onChange();
      },
      abort: () => {
        if (this.#take(stream) === undefined) return;
        http2.reset(stream, errorCodes.cancel);
        this.#options.onChange();
      },
      consume: (count) => {
        http2.consume(stream, count);
        this.#options.onChange();
      },
      get isFull() {
        return http2.queuedBytes(stream) > 0;
      },
    };
  }

  sent(count: number): void {
    this.#http2.sent(count);
  }

  receive(bytes: Uint8Array): void {
    this.#http2.receive(bytes);
  }

  ended(): void {
    this.closed(new Error("the server closed the connection"));
  }

  closed(reason: Error): void {
    this.#isGoingAway = true;
    const exchanges = [...this.#exchanges.values()];
    this.#exchanges.clear();
    for (const { events } of exchanges) events.onAborted(reason);
  }

  #onHeaders(stream: number, headers: readonly Header[], isEnd: boolean): void {
    const exchange = this.#exchanges.get(stream);
    if (exchange === undefined) return;
    try {
      if (exchange.hasResponse) {
        if (!areValidHeaderFields(headers)) throw new HttpError(502, "the trailers of the response are not valid");
        this.#finish(stream);
        return exchange.events.onEnd(headers);
      }
      const head = decodeResponseHead(headers, !isEnd);
      if (head.status < 200) return exchange.events.onInterim?.(head);
      exchange.hasResponse = true;
      if (isEnd) this.#finish(stream);
      exchange.events.onResponse(head);
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      this.#take(stream);
      this.#http2.reset(stream, errorCodes.protocolError);
      exchange.events.onAborted(error);
    }
  }

  #onData(stream: number, bytes: Uint8Array, isEnd: boolean): void {
    const exchange = this.#exchanges.get(stream);
    if (exchange === undefined) return this.#http2.consume(stream, bytes.length);
    if (bytes.length > 0) exchange.events.onData(bytes);
    if (!isEnd) return;
    this.#finish(stream);
    exchange.events.onEnd([]);
  }

  #onReset(stream: number, code: number): void {
    const error = new Error("the server canceled the request");
    const isRefused = code === errorCodes.refusedStream;
    this.#take(stream)?.events.onAborted(isRefused ? new ConnectionError(error, "refusedStream") : error);
  }

  /**
   * Called when the response is complete. Resets an unfinished request, which would otherwise hold its stream forever.
   */
  #finish(stream: number): void {
    this.#take(stream);
    if (this.#http2.isSending(stream)) this.#http2.reset(stream, errorCodes.cancel);
  }

  #take(stream: number): ClientExchange | undefined {
    const exchange = this.#exchanges.get(stream);
    this.#exchanges.delete(stream);
    return exchange;
  }
}

const nothing = new Uint8Array(0);
