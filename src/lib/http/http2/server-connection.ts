/** At the server's end of an HTTP/2 connection, each stream is one exchange. */
import { type BodyEvents, type Header, HttpError, type OnRequest, type ServerConnection } from "../message.ts";
import { Http2Connection } from "./connection.ts";
import { errorCodes, Http2Error } from "./http2-error.ts";
import type { Http2Limits } from "./limits.ts";
import { areValidFields, headersOfResponse, lengthOf, requestOf } from "./message-head.ts";

export interface Http2ServerOptions {
  readonly onRequest: OnRequest;
  /** `output`, `isPaused` or `isOver` may have changed outside of a call of the socket's owner. */
  readonly onChange: () => void;
  readonly limits?: Partial<Http2Limits>;
}

const limitsDefault: Partial<Http2Limits> = {
  streamsMax: 128,
  streamWindowBytes: 256 * 1024,
  connectionWindowBytes: 1024 * 1024,
  outputBytesMax: 2 * 1024 * 1024,
  questionsMax: 100,
};
/** A client that cancels more requests than it lets finish, and at least this many, only makes work. */
const cancelledMax = 200;

interface ServerExchange {
  readonly events: BodyEvents;
  /** This many bytes of the body remain. The count is undefined without a Content-Length. */
  bytesLeft: number | undefined;
}

export class Http2ServerConnection implements ServerConnection {
  readonly #options: Http2ServerOptions;
  readonly #http2: Http2Connection;
  readonly #exchanges = new Map<number, ServerExchange>();
  #cancelled = 0;
  #finished = 0;
  #isShutDown = false;

  constructor(options: Http2ServerOptions) {
    this.#options = options;
    this.#http2 = new Http2Connection(
      "server",
      {
        onHeaders: (stream, headers, isEnd) => this.#onHeaders(stream, headers, isEnd),
        onData: (stream, bytes, isEnd) => this.#onData(stream, bytes, isEnd),
        onReset: (stream) => this.#onReset(stream),
        onDrained: (stream) => this.#exchanges.get(stream)?.events.onDrained(),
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

  /** Windows limit what clients can send. */
  get isPaused(): boolean {
    return false;
  }

  get isOver(): boolean {
    return this.#http2.error !== undefined || (this.#isShutDown && this.isIdle);
  }

  get isIdle(): boolean {
    return this.#http2.streamCount === 0;
  }

  get hasPartialHead(): boolean {
    return false;
  }

  get unsentBytes(): number {
    return this.#http2.unsentBytes;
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
    const exchanges = [...this.#exchanges.values()];
    this.#exchanges.clear();
    this.#isShutDown = true;
    for (const { events } of exchanges) events.onAborted(reason);
  }

  shutDown(): void {
    this.#isShutDown = true;
    this.#http2.goAway();
    this.#options.onChange();
  }

  #onHeaders(stream: number, headers: readonly Header[], isEnd: boolean): void {
    const running = this.#exchanges.get(stream);
    if (running !== undefined) {
      if (isEnd && !running.bytesLeft && areValidFields(headers)) running.events.onEnd(headers);
      else this.#refuse(stream);
      return;
    }
    try {
      this.#open(stream, headers, isEnd);
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      this.#http2.trailers(stream, [[":status", String(error.status)]]);
    }
  }

  #open(stream: number, headers: readonly Header[], isEnd: boolean): void {
    const http2 = this.#http2;
    const head = requestOf(headers, !isEnd);
    let isOpen = true;
    const close = (): void => {
      isOpen = false;
      this.#finished++;
      this.#exchanges.delete(stream);
    };
    const events = this.#options.onRequest(head, {
      respond: (response) => {
        if (!isOpen) return;
        if (response.hasBody) http2.headers(stream, headersOfResponse(response));
        else {
          close();
          http2.trailers(stream, headersOfResponse(response));
        }
        this.#options.onChange();
      },
      write: (bytes) => {
        if (!isOpen) return;
        http2.data(stream, bytes.slice());
        this.#options.onChange();
      },
      end: (trailers = []) => {
        if (!isOpen) return;
        close();
        if (trailers.length > 0) http2.trailers(stream, trailers);
        else http2.data(stream, nothing, true);
        this.#options.onChange();
      },
      abort: () => {
        if (!isOpen) return;
        close();
        http2.reset(stream, errorCodes.internalError);
        this.#options.onChange();
      },
      consume: (count) => {
        http2.consume(stream, count);
        this.#options.onChange();
      },
      get isFull() {
        return http2.queuedBytes(stream) > 0;
      },
    });
    if (isOpen) this.#exchanges.set(stream, { events, bytesLeft: lengthOf(head.headers) });
  }

  #onData(stream: number, bytes: Uint8Array, isEnd: boolean): void {
    const exchange = this.#exchanges.get(stream);
    if (exchange === undefined) return this.#http2.consume(stream, bytes.length);
    if (exchange.bytesLeft !== undefined) {
      exchange.bytesLeft -= bytes.length;
      if (exchange.bytesLeft < 0 || (isEnd && exchange.bytesLeft > 0)) return this.#refuse(stream);
    }
    if (bytes.length > 0) exchange.events.onData(bytes);
    if (isEnd) exchange.events.onEnd([]);
  }

  /** The request is malformed (RFC 9113 §8.1.1). */
  #refuse(stream: number): void {
    this.#http2.reset(stream, errorCodes.protocolError);
    this.#onReset(stream);
  }

  #onReset(stream: number): void {
    const events = this.#exchanges.get(stream)?.events;
    this.#exchanges.delete(stream);
    this.#cancelled++;
    events?.onAborted(new Error("the client cancelled the request"));
    if (this.#cancelled > cancelledMax + this.#finished) {
      throw new Http2Error(errorCodes.enhanceYourCalm, "the client cancels most of its requests");
    }
  }
}

const nothing = new Uint8Array(0);
