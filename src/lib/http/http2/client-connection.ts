/** The client's end of an HTTP/2 connection runs many exchanges at a time. */
import {
  type BodyWriter,
  type ClientConnection,
  HttpError,
  type RequestHead,
  type ResponseEvents,
} from "../message.ts";
import { Http2Connection } from "./connection.ts";
import type { Header } from "./hpack.ts";
import { errorCodes } from "./http2-error.ts";
import { areValidFields, headersOfRequest, responseOf } from "./message-head.ts";

export interface Http2ClientOptions {
  /** `output`, `isPaused` or `isOver` may have changed outside of a call of the socket's owner. */
  readonly onChange: () => void;
  readonly scheme: "http" | "https";
}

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
    this.#http2 = new Http2Connection("client", {
      onHeaders: (stream, headers, isEnd) => this.#onHeaders(stream, headers, isEnd),
      onData: (stream, bytes, isEnd) => this.#onData(stream, bytes, isEnd),
      onReset: (stream) => this.#take(stream)?.events.onAborted(new Error("the server cancelled the request")),
      onDrained: (stream) => this.#exchanges.get(stream)?.events.onDrained(),
      onGoAway: () => void (this.#isGoingAway = true),
      onPong: () => undefined,
      onError: (error) => this.closed(error),
    });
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
    return !this.#isGoingAway && this.#http2.canOpen;
  }

  request(head: RequestHead, events: ResponseEvents): BodyWriter {
    const http2 = this.#http2;
    const stream = http2.open(headersOfRequest(head, this.#options.scheme));
    this.#exchanges.set(stream, { events, hasResponse: false });
    if (!head.hasBody) http2.data(stream, nothing, true);
    this.#options.onChange();
    return {
      write: (bytes) => {
        http2.data(stream, bytes.slice());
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
        if (!areValidFields(headers)) throw new HttpError(502, "the trailers of the response are not valid");
        this.#take(stream);
        return exchange.events.onEnd(headers);
      }
      const head = responseOf(headers, !isEnd);
      // 100 and 103 come before the response.
      if (head.status < 200) return;
      exchange.hasResponse = true;
      if (isEnd) this.#take(stream);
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
    this.#take(stream);
    exchange.events.onEnd([]);
  }

  #take(stream: number): ClientExchange | undefined {
    const exchange = this.#exchanges.get(stream);
    this.#exchanges.delete(stream);
    return exchange;
  }
}

const nothing = new Uint8Array(0);
