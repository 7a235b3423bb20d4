/**
 * The client side of an HTTP/1.1 connection, without I/O. It runs one exchange at a time, and is reused afterwards
 * unless the server says otherwise.
 */
import { concatBytes } from "#lib/base/index.ts";
import {
  type BodyWriter,
  type ClientConnection,
  type Header,
  HttpError,
  type RequestHead,
  type ResponseEvents,
} from "../message.ts";
import { type BodyReaderEvents, BodyReader } from "./body-reader.ts";
import { BodyEncoder, formatRequest } from "./format.ts";
import { parseResponse } from "./head.ts";
import { findResponseHead, type HeadLimits } from "./head-parser.ts";
import { headLimitsDefault, queueBytesMax, unreadBytesMax } from "./limits.ts";
import { OutputBuffer } from "./output-buffer.ts";

export interface Http1ClientOptions {
  /** Called when `output`, `isPaused` or `isOver` may have changed outside a call by the socket's owner. */
  readonly onChange: () => void;
  readonly limits?: HeadLimits;
  /** Raw tunnel mode: no head is sent or expected. The server's first bytes are reported as a 101 response. */
  readonly isTunnel?: boolean;
}

const nothing = new Uint8Array(0);

interface ClientExchange {
  readonly method: string;
  readonly wantsUpgrade: boolean;
  readonly events: ResponseEvents;
  readonly request: BodyEncoder;
  /** The request is complete. */
  hasSent: boolean;
  /** Undefined until the response head arrives. */
  body: BodyReader | undefined;
  isKept: boolean;
  isTunnel: boolean;
  wasFull: boolean;
}

export class Http1ClientConnection implements ClientConnection {
  readonly #onChange: () => void;
  readonly #limits: HeadLimits;
  readonly #isTunnel: boolean;
  readonly #out = new OutputBuffer();
  #rest: Uint8Array = nothing;
  #exchange: ClientExchange | undefined;
  #unread = 0;
  #isOver = false;
  #isAbandoned = false;

  constructor({ onChange, limits = headLimitsDefault, isTunnel = false }: Http1ClientOptions) {
    this.#isTunnel = isTunnel;
    this.#onChange = onChange;
    this.#limits = limits;
  }

  get output(): Uint8Array {
    return this.#out.bytes;
  }

  get isPaused(): boolean {
    return this.#unread > unreadBytesMax;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Whether an exchange was aborted, so that the rest of the response is unwanted. */
  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  get isIdle(): boolean {
    return this.#exchange === undefined;
  }

  get canRequest(): boolean {
    return this.#exchange === undefined && !this.#isOver;
  }

  request(head: RequestHead, events: ResponseEvents): BodyWriter {
    const exchange: ClientExchange = {
      method: head.method,
      events,
      request: this.#isTunnel ? new BodyEncoder({ type: "untilClose" }, false) : formatRequest(this.#out, head),
      hasSent: !head.hasBody,
      wantsUpgrade: head.upgrade !== undefined,
      body: undefined,
      isKept: true,
      isTunnel: this.#isTunnel,
      wasFull: false,
    };
    this.#exchange = exchange;
    this.#onChange();
    return new RequestWriter(this, exchange);
  }

  sent(count: number): void {
    this.#out.shift(count);
    const exchange = this.#exchange;
    if (!exchange?.wasFull || this.#isFull) return;
    exchange.wasFull = false;
    exchange.events.onDrained();
  }

  receive(bytes: Uint8Array): void {
    if (this.#isOver) return;
    const all = this.#rest.length === 0 ? bytes : concatBytes([this.#rest, bytes]);
    // The end of a response can start the next exchange at once. These bytes cannot be meant for that exchange.
    const exchange = this.#exchange;
    let at = 0;
    try {
      while (at < all.length && !this.#isOver) {
        const count = this.#readSome(exchange, at === 0 ? all : all.subarray(at));
        if (count === 0) break;
        at += count;
      }
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      this.closed(error);
    }
    this.#rest = at === all.length || this.#isOver ? nothing : new Uint8Array(all.subarray(at));
  }

  #readSome(exchange: ClientExchange | undefined, bytes: Uint8Array): number {
    if (exchange === undefined || exchange !== this.#exchange)
      throw new HttpError(502, "the server sent data without a request");
    if (exchange.isTunnel) {
      if (exchange.body === undefined) {
        exchange.body = new BodyReader({ type: "untilClose" }, this.#limits);
        exchange.events.onResponse({ status: 101, headers: [], hasBody: false });
      }
      this.#unread += bytes.length;
      exchange.events.onData(bytes);
      return bytes.length;
    }
    if (exchange.body === undefined) return this.#readHead(exchange, bytes);
    return exchange.body.read(bytes, this.#parts);
  }

  readonly #parts: BodyReaderEvents = {
    onData: (data) => {
      this.#unread += data.length;
      this.#exchange?.events.onData(data);
    },
    onEnd: (trailers) => this.#exchange && this.#received(this.#exchange, trailers),
  };

  #readHead(exchange: ClientExchange, bytes: Uint8Array): number {
    const found = findResponseHead(bytes, this.#limits);
    if (found === undefined) return 0;
    const { length, normalized } = found;
    const { head, framing, isKept } = parseResponse(
      normalized ?? bytes,
      normalized?.length ?? length,
      this.#limits,
      exchange.method,
    );
    if (head.status < 200 && head.status !== 101) {
      exchange.events.onInterim?.(head);
      return length;
    }
    if (head.status === 101 && !exchange.wantsUpgrade) {
      throw new HttpError(502, "the server switched protocols without an upgrade request");
    }
    // An application that only passes on another server's status still speaks HTTP, and would serve the tunnel's bytes.
    if (head.status === 101 && head.upgrade === undefined) {
      throw new HttpError(502, "the server switched protocols without an Upgrade header");
    }
    // A bare LF may have been injected into a header value, to forge a second response.
    exchange.isKept = isKept && normalized === undefined;
    exchange.body = new BodyReader(framing, this.#limits);
    exchange.isTunnel = head.status === 101;
    if (!head.hasBody && !exchange.isTunnel) this.#release(exchange);
    exchange.events.onResponse(head);
    return length;
  }

  #received(exchange: ClientExchange, trailers: readonly Header[]): void {
    this.#release(exchange);
    exchange.events.onEnd(trailers);
  }

  /**
   * Called when the response is complete. If the request is still incomplete, it can no longer be finished, so the
   * connection is not reused.
   */
  #release(exchange: ClientExchange): void {
    if (this.#exchange !== exchange) return;
    this.#exchange = undefined;
    this.#unread = 0;
    this.#isOver ||= !exchange.isKept || !exchange.hasSent || !exchange.request.isKept;
    // A server that responded early may never read the rest of the request. Drop that data, because its memory would
    // not count toward any client's limit.
    if (!exchange.hasSent) this.#out.clear();
  }

  ended(): void {
    const exchange = this.#exchange;
    if (exchange?.body && (exchange.isTunnel || exchange.body.endsWithConnection)) this.#received(exchange, []);
    this.closed(new Error("the server closed the connection"));
  }

  closed(reason: Error): void {
    this.#isOver = true;
    this.#out.clear();
    const exchange = this.#exchange;
    this.#exchange = undefined;
    exchange?.events.onAborted(reason);
  }

  get #isFull(): boolean {
    return this.#out.length > queueBytesMax;
  }

  // --- Called by the current exchange's writer

  isFull(exchange: ClientExchange): boolean {
    exchange.wasFull ||= this.#isFull;
    return this.#isFull;
  }

  write(exchange: ClientExchange, bytes: Uint8Array): void {
    if (this.#exchange !== exchange || (exchange.hasSent && !exchange.isTunnel)) return;
    if (exchange.isTunnel) this.#out.push(bytes);
    else exchange.request.write(this.#out, bytes);
    this.#onChange();
  }

  end(exchange: ClientExchange, trailers: readonly Header[]): void {
    if (exchange.isTunnel && this.#exchange === exchange) this.#isOver = true;
    else if (this.#exchange === exchange && !exchange.hasSent) exchange.request.end(this.#out, trailers);
    exchange.hasSent = true;
    this.#onChange();
  }

  abort(exchange: ClientExchange): void {
    if (this.#exchange !== exchange) return;
    this.#exchange = undefined;
    this.#isOver = this.#isAbandoned = true;
    this.#out.clear();
    this.#onChange();
  }

  consume(exchange: ClientExchange, count: number): void {
    if (this.#exchange !== exchange) return;
    const wasPaused = this.isPaused;
    this.#unread -= count;
    if (wasPaused) this.#onChange();
  }
}

class RequestWriter implements BodyWriter {
  readonly #connection: Http1ClientConnection;
  readonly #exchange: ClientExchange;

  constructor(connection: Http1ClientConnection, exchange: ClientExchange) {
    this.#connection = connection;
    this.#exchange = exchange;
  }

  get isFull(): boolean {
    return this.#connection.isFull(this.#exchange);
  }

  write(bytes: Uint8Array): void {
    this.#connection.write(this.#exchange, bytes);
  }

  end(trailers: readonly Header[] = []): void {
    this.#connection.end(this.#exchange, trailers);
  }

  abort(): void {
    this.#connection.abort(this.#exchange);
  }

  consume(count: number): void {
    this.#connection.consume(this.#exchange, count);
  }
}
