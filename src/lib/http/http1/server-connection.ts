/**
 * The server side of an HTTP/1.1 connection, without I/O. Requests are served one at a time. Pipelined bytes are
 * buffered, and the socket is paused if there are too many.
 *
 * ```
 * idle ──head──► exchange: request and response run concurrently ──both complete──► idle
 *                   └──response 101──► both directions carry another protocol until they end
 * ```
 */
import { concatBytes } from "#lib/base/index.ts";
import { ExchangeStream } from "../exchange-stream.ts";
import {
  type BodyEvents,
  exchangeOverheadBytes,
  HttpError,
  type InterimResponseHead,
  type OnRequest,
  type RequestHead,
  type ResponseHead,
  type ServerConnection,
  type Header,
} from "../message.ts";
import { BodyReader } from "./body-reader.ts";
import { BodyEncoder, formatInterimResponse, formatResponse } from "./format.ts";
import { parseRequest, type ReceivedHead } from "./head.ts";
import { headLength, type HeadLimits } from "./head-parser.ts";
import { headLimitsDefault, queueBytesMax, unreadBytesMax } from "./limits.ts";
import { type DirectWrite, OutputBuffer } from "./output-buffer.ts";

/** The handshake record type, which is the first byte of a TLS connection (RFC 8446 §5.1). */
const tlsHandshake = 22;

export interface Http1ServerOptions {
  readonly onRequest: OnRequest;
  /** Called when `output`, `isPaused` or `isOver` may have changed outside a call by the socket's owner. */
  readonly onChange: () => void;
  /** If set, large pieces of a body bypass `output` while it is empty. */
  readonly writeDirectly?: DirectWrite;
  readonly limits?: HeadLimits;
  /** Whether a client that half-closes after its request still receives the response. */
  readonly answersAfterEnd?: boolean;
}

const nothing = new Uint8Array(0);
/** `exchangeOverheadBytes` includes a head of this size. */
const smallHeadBytes = 2 * 1024;

interface ServerExchange {
  readonly request: ReceivedHead<RequestHead>;
  /** Counts the head's full wire length, because the fields are slices that retain its whole text. */
  readonly heldBytes: number;
  readonly body: BodyReader;
  events: BodyEvents;
  response: BodyEncoder | undefined;
  isTunnel: boolean;
  /** The request is complete. */
  hasReceived: boolean;
  /** The response is complete. */
  hasAnswered: boolean;
  wasFull: boolean;
}

export class Http1ServerConnection implements ServerConnection {
  readonly #options: Http1ServerOptions;
  readonly #limits: HeadLimits;
  readonly #out: OutputBuffer;
  /** Pipelined bytes, or a partial head or chunk-size line. */
  #rest: Uint8Array = nothing;
  #exchange: ServerExchange | undefined;
  #unread = 0;
  #phase: "serving" | "draining" | "closing" = "serving";
  #isOver = false;
  #isReading = false;

  constructor(options: Http1ServerOptions) {
    this.#options = options;
    this.#out = new OutputBuffer(options.writeDirectly);
    this.#limits = options.limits ?? headLimitsDefault;
  }

  get output(): Uint8Array {
    return this.#out.bytes;
  }

  get isPaused(): boolean {
    // While a body is being read, the buffered bytes are a partial line that only more input can complete, so they must
    // not pause the socket.
    const waitingBytes = this.#exchange?.hasReceived ? this.#rest.length : 0;
    return this.#unread + waitingBytes > unreadBytesMax || (this.#isFull && this.#exchange === undefined);
  }

  get hasPartialHead(): boolean {
    return this.#exchange === undefined && this.#rest.length > 0;
  }

  get unsentBytes(): number {
    return this.#out.length;
  }

  get heldBytes(): number {
    return this.#out.capacity + this.#unread + this.#rest.length + (this.#exchange?.heldBytes ?? 0);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get isIdle(): boolean {
    return this.#exchange === undefined;
  }

  sent(count: number): void {
    this.#out.shift(count);
    const exchange = this.#exchange;
    if (this.#isFull) return;
    if (exchange === undefined) this.#readRest();
    if (!exchange?.wasFull) return;
    exchange.wasFull = false;
    exchange.events.onDrained();
  }

  receive(bytes: Uint8Array): void {
    if (this.#isOver) return;
    const all = this.#rest.length === 0 ? bytes : concatBytes([this.#rest, bytes]);
    this.#read(all, all !== bytes);
  }

  /** Treats the whole connection as one raw exchange, without HTTP framing. `head` is a synthetic request. */
  openTunnel(head: RequestHead): void {
    const framing = { type: "none" } as const;
    const exchange = this.#begin({ head, framing, minor: 1, isKept: false }, 0);
    exchange.response = new BodyEncoder({ type: "untilClose" }, false);
    exchange.isTunnel = true;
    exchange.hasReceived = false;
    exchange.events = this.#options.onRequest(head, new ExchangeStream(this, exchange));
  }

  /** An exchange may finish while its bytes are being read, so this loops instead of recursing. */
  #read(bytes: Uint8Array, isOwn: boolean): void {
    this.#isReading = true;
    let at = 0;
    try {
      while (at < bytes.length && !this.#isOver) {
        const count = this.#readSome(at === 0 ? bytes : bytes.subarray(at));
        if (count === 0) break;
        at += count;
      }
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      this.#refuse(error);
    } finally {
      this.#isReading = false;
    }
    if (at === bytes.length || this.#isOver) this.#rest = nothing;
    else this.#rest = at === 0 && isOwn ? bytes : new Uint8Array(bytes.subarray(at));
  }

  /** Returns the number of bytes consumed. */
  #readSome(bytes: Uint8Array): number {
    const exchange = this.#exchange;
    if (exchange === undefined) return this.#readHead(bytes);
    if (exchange.isTunnel) {
      this.#unread += bytes.length;
      exchange.events.onData(bytes);
      return bytes.length;
    }
    return exchange.hasReceived ? 0 : this.#readBody(exchange, bytes);
  }

  #readHead(bytes: Uint8Array): number {
    // Start no new requests while the client is not reading its responses.
    if (this.#isFull) return 0;
    // RFC 9112 §2.2: some clients send an empty line after a body.
    if (bytes[0] === 13 && bytes[1] === 10) return 2;
    // Registry clients try TLS first. They would hang until their timeout, because a handshake never completes an HTTP
    // head.
    if (bytes[0] === tlsHandshake) throw new HttpError(400, "this port speaks HTTP without TLS");
    const length = headLength(bytes, this.#limits);
    if (length === undefined) return 0;
    const exchange = this.#begin(parseRequest(bytes, length, this.#limits), length);
    exchange.events = this.#options.onRequest(exchange.request.head, new ExchangeStream(this, exchange));
    return length;
  }

  #begin(request: ReceivedHead<RequestHead>, headBytes: number): ServerExchange {
    return (this.#exchange = {
      request,
      heldBytes: exchangeOverheadBytes + Math.max(0, headBytes - smallHeadBytes),
      body: new BodyReader(request.framing, this.#limits),
      events: ignored,
      response: undefined,
      isTunnel: false,
      hasReceived: !request.head.hasBody,
      hasAnswered: false,
      wasFull: false,
    });
  }

  #readBody(exchange: ServerExchange, bytes: Uint8Array): number {
    return exchange.body.read(bytes, {
      onData: (data) => {
        this.#unread += data.length;
        exchange.events.onData(data);
      },
      onEnd: (trailers) => {
        exchange.hasReceived = true;
        exchange.events.onEnd(trailers);
      },
    });
  }

  /** Called when the response is complete, so that the next request can begin. */
  #finish(exchange: ServerExchange): void {
    this.#exchange = undefined;
    this.#unread = 0;
    // If the request is incomplete, the start of the next one is unknown, so the connection cannot be reused.
    this.#isOver ||= this.#phase === "closing" || !exchange.hasReceived || !exchange.response!.isKept;
    this.#readRest();
  }

  #readRest(): void {
    if (this.#isReading || this.#rest.length === 0 || this.#isOver) return;
    const rest = this.#rest;
    this.#rest = nothing;
    this.#read(rest, true);
  }

  #refuse({ status, message }: HttpError): void {
    const exchange = this.#exchange;
    if (exchange?.response === undefined) {
      const text = `${message}\n`;
      const headers: readonly Header[] = [
        ["content-type", "text/plain"],
        ["content-length", String(text.length)],
      ];
      formatResponse(this.#out, { status, headers, hasBody: true }, { minor: 1, method: "GET", isKept: false });
      this.#out.text(text);
    }
    this.#isOver = true;
    this.#abort(new HttpError(status, message));
  }

  ended(): void {
    const exchange = this.#exchange;
    if (exchange === undefined) this.#isOver = true;
    else if (exchange.isTunnel && !exchange.hasReceived) {
      exchange.hasReceived = true;
      exchange.events.onEnd([]);
    } else if (
      this.#options.answersAfterEnd &&
      exchange.hasReceived &&
      !exchange.response &&
      !exchange.request.head.upgrade
    ) {
      this.#phase = "closing";
    } else {
      // TCP cannot distinguish a client that has left from one that is still reading. As in nginx, abort the request.
      this.#isOver = true;
      this.#abort(new Error("the client closed the connection"));
    }
  }

  closed(reason: Error): void {
    this.#isOver = true;
    this.#out.clear();
    this.#abort(reason);
  }

  #abort(reason: Error): void {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    exchange?.events.onAborted(reason);
  }

  /**
   * Makes the next response include `Connection: close`. Closing an idle connection could break a request in flight.
   */
  drain(): void {
    if (this.#phase === "serving") this.#phase = "draining";
  }

  shutDown(): void {
    this.#phase = "closing";
    if (this.#exchange === undefined) this.#isOver = true;
  }

  // --- Called by the current exchange's stream

  get #isFull(): boolean {
    return this.#out.length > queueBytesMax;
  }

  isFull(exchange: ServerExchange): boolean {
    exchange.wasFull ||= this.#isFull;
    return this.#isFull;
  }

  inform(exchange: ServerExchange, head: InterimResponseHead): void {
    if (this.#exchange !== exchange || exchange.response || exchange.request.minor === 0 || this.#isFull) return;
    formatInterimResponse(this.#out, head);
    this.#changed();
  }

  respond(exchange: ServerExchange, head: ResponseHead): void {
    if (this.#exchange !== exchange || exchange.response !== undefined) return;
    const { request } = exchange;
    const isKept = request.isKept && exchange.hasReceived && this.#phase === "serving";
    const { method } = request.head;
    exchange.response = formatResponse(this.#out, head, { minor: request.minor, method, isKept });
    if (head.status === 101) {
      exchange.isTunnel = true;
      exchange.hasReceived = false;
      this.#readRest();
    } else if (!head.hasBody) {
      exchange.hasAnswered = true;
      this.#finish(exchange);
    }
    this.#changed();
  }

  write(exchange: ServerExchange, bytes: Uint8Array): void {
    if (this.#exchange !== exchange || exchange.hasAnswered) return;
    exchange.response!.write(this.#out, bytes);
    this.#changed();
  }

  end(exchange: ServerExchange, trailers: readonly Header[]): void {
    if (this.#exchange !== exchange || exchange.hasAnswered) return;
    exchange.response!.end(this.#out, trailers);
    exchange.hasAnswered = true;
    this.#finish(exchange);
    this.#changed();
  }

  abort(exchange: ServerExchange): void {
    if (this.#exchange !== exchange) return;
    exchange.events = ignored;
    this.#exchange = undefined;
    this.#isOver = true;
    this.#changed();
  }

  consume(exchange: ServerExchange, count: number): void {
    if (this.#exchange !== exchange) return;
    this.#unread -= count;
    if (count > 0) this.#changed();
  }

  #changed(): void {
    if (!this.#isReading) this.#options.onChange();
  }
}

const ignored: BodyEvents = {
  onData: () => undefined,
  onEnd: () => undefined,
  onDrained: () => undefined,
  onAborted: () => undefined,
};
