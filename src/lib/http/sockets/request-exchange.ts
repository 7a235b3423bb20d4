/** Adapts an HTTP exchange to a handler that takes a `Request` and returns a `Response` or a tunnel. */
import { concatBytes, type Logger } from "#lib/base/index.ts";
import { preserveRawHeaders } from "../header-lines.ts";
import type { BodyEvents, Header, OpenExchange, RequestHead, ServerStream, Tunnel } from "../message.ts";

/** A rejection aborts the exchange. Only an upgrade request may return a tunnel. */
export type ExchangeHandler = (
  request: Request,
  isUpgrade: boolean,
  exchange: OpenExchange,
) => Promise<Response | Tunnel>;

export interface ExchangeOptions {
  readonly serve: ExchangeHandler;
  readonly log: Logger;
  /** Charges the client for additional memory that the exchange holds. A negative count releases it. */
  readonly hold: (bytes: number) => void;
}

/**
 * Bodies that complete within these limits, as most do, are buffered. They need no stream, and a malformed one never
 * reaches the handler.
 */
const gathering = { bytesMax: 16 * 1024, msMax: 100 };
/** Responses are written in chunks of this size, so that a client that does not read ties up little memory. */
const pieceBytes = 64 * 1024;
/** A tunnel's chunks are as large as one read of a socket, and each piece costs a system call. */
const tunnelPieceBytes = 512 * 1024;
const nextBytesMax = 1024 * 1024;
/** Responses up to this length are read whole, which is faster than streaming. */
const wholeBytesMax = 1024 * 1024;
/**
 * A head is held several times: as text, in its `Request`, and parsed. Each request is charged a fixed amount of memory,
 * which already covers a small head.
 */
const heads = { copies: 4, smallBytes: 2 * 1024 };
/** A handler may keep an object for each chunk of a small body. It must merge or drop the chunks of a larger body. */
const chunkObjectBytes = 128;
const hopByHop: ReadonlySet<string> = new Set(["connection", "keep-alive", "transfer-encoding", "upgrade", "date"]);

/** Receives the bytes that the client sends. */
interface Sink {
  write(bytes: Uint8Array): void;
  end(): void;
  abort(reason: Error): void;
}

export class Exchange implements BodyEvents, OpenExchange {
  /** Loses its headers once the `Request` has them. */
  #head: RequestHead;
  readonly #stream: ServerStream;
  readonly #options: ExchangeOptions;
  readonly #gone = new AbortController();
  #sink: Sink | undefined;
  #reader: { cancel(): Promise<void> } | undefined;
  #onDrained: (() => void) | undefined;
  #end: (() => void) | undefined;
  #onClosed: (() => void) | undefined;
  #isClosed = false;
  #bodyBytes = 0;
  #heldChunkBytes = 0;
  #heldHeadBytes = 0;

  constructor(head: RequestHead, stream: ServerStream, options: ExchangeOptions) {
    this.#head = head;
    this.#stream = stream;
    this.#options = options;
    if (head.expectsContinue) stream.inform({ status: 100, headers: [] });
    if (head.hasBody) this.#sink = this.#gather();
    else void this.#answer(null);
  }

  onData(bytes: Uint8Array): void {
    if (this.#head.hasBody && this.#sink !== undefined) this.#holdChunk(bytes.length);
    // A body's chunks may be kept for long, and must not keep the socket's whole read alive.
    this.#sink?.write(this.#head.hasBody ? new Uint8Array(bytes) : bytes);
  }

  onEnd(): void {
    const sink = this.#sink;
    this.#sink = undefined;
    sink?.end();
  }

  onDrained(): void {
    this.#onDrained?.();
  }

  onAborted(reason: Error): void {
    this.#gone.abort();
    this.#releaseChunks();
    this.#sink?.abort(reason);
    this.#sink = undefined;
    this.#reader?.cancel().catch(() => undefined);
    this.#onDrained?.();
    this.#closed();
  }

  // --- OpenExchange

  get isReceiving(): boolean {
    return this.#sink !== undefined;
  }

  end(): void {
    if (this.#end) this.#end();
    else this.#reader?.cancel().catch(() => undefined);
  }

  endWith(end: () => void): void {
    this.#end = end;
  }

  abort(): void {
    if (!this.#isClosed) this.#fail(new Error("the server aborted the request"));
  }

  whenClosed(onClosed: () => void): void {
    if (this.#isClosed) onClosed();
    else this.#onClosed = onClosed;
  }

  #closed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#onClosed?.();
  }

  // --- The request

  /** Charges the client for a chunk object. The fixed charge per request already covers the first chunk. */
  #holdChunk(length: number): void {
    const isCounted = this.#bodyBytes > 0 && this.#bodyBytes < gathering.bytesMax;
    this.#bodyBytes += length;
    if (!isCounted) return;
    this.#heldChunkBytes += chunkObjectBytes;
    this.#options.hold(chunkObjectBytes);
  }

  #releaseChunks(): void {
    const bytes = this.#heldChunkBytes;
    this.#heldChunkBytes = 0;
    if (bytes > 0) this.#options.hold(-bytes);
  }

  #gather(): Sink {
    const parts: Uint8Array[] = [];
    let length = 0;
    const continueAsStream = (): void => {
      clearTimeout(timer);
      void this.#answer(this.#streamAfter(parts));
    };
    const timer = setTimeout(continueAsStream, gathering.msMax);
    return {
      write: (bytes) => {
        parts.push(bytes);
        this.#stream.consume(bytes.length);
        if ((length += bytes.length) > gathering.bytesMax) continueAsStream();
      },
      end: () => {
        clearTimeout(timer);
        void this.#answer(concatBytes(parts));
      },
      abort: () => clearTimeout(timer),
    };
  }

  /** Streams the body with backpressure: the client may send more once the handler has read the earlier bytes. */
  #streamAfter(parts: readonly Uint8Array[]): ReadableStream<Uint8Array> {
    let waiting = [...parts];
    let unconsumedBytes = 0;
    let state: "open" | "ended" | Error = "open";
    let wake: (() => void) | undefined;
    const change = (next: typeof state): void => {
      state = next;
      wake?.();
    };
    this.#sink = {
      write(bytes) {
        // Merge chunks, so that bytes sent one at a time do not cost an object each.
        waiting = waiting.length < 64 ? [...waiting, bytes] : [concatBytes([...waiting, bytes])];
        unconsumedBytes += bytes.length;
        wake?.();
      },
      end: () => change("ended"),
      abort: change,
    };
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      if (waiting.length === 0 && state === "open") await new Promise<void>((resolve) => (wake = resolve));
      if (state instanceof Error) return controller.error(state);
      for (const bytes of waiting.splice(0)) controller.enqueue(bytes);
      if (state === "ended") controller.close();
      const count = unconsumedBytes;
      unconsumedBytes = 0;
      this.#stream.consume(count);
    };
    return new ReadableStream({ pull }, { highWaterMark: 0 });
  }

  /** Returns undefined if a `Request` cannot express the head. */
  #requestWith(body: Uint8Array | ReadableStream<Uint8Array> | null): Request | undefined {
    const { method, authority, target, upgrade } = this.#head;
    const host = authority || "kubernetes";
    const headers: Header[] = [...this.#head.headers, ["host", host]];
    if (body instanceof Uint8Array && !headers.some(([name]) => name === "content-length")) {
      headers.push(["content-length", String(body.length)]);
    }
    if (upgrade !== undefined) headers.push(["connection", "Upgrade"], ["upgrade", upgrade]);
    try {
      const request = new Request(`https://${host}${target}`, {
        method,
        headers: headers as [string, string][],
        body: method === "GET" || method === "HEAD" ? null : body,
        signal: this.#gone.signal,
      });
      preserveRawHeaders(request.headers, headers);
      // Bun treats an unknown method as GET.
      return request.method === method && target !== "*" ? request : undefined;
    } catch {
      return undefined;
    }
  }

  // --- The response

  /** A response may stream for hours, so nothing that waits for its end refers to the `Request` or the `Response`. */
  async #answer(body: Uint8Array | ReadableStream<Uint8Array> | null): Promise<void> {
    const request = this.#requestWith(body);
    this.#heldHeadBytes = heldBytesOf(this.#head);
    if (this.#heldHeadBytes > 0) this.#options.hold(this.#heldHeadBytes);
    this.#head = { ...this.#head, headers: noHeaders };
    try {
      const isUpgrade = this.#head.upgrade !== undefined && body === null;
      const answer = request
        ? await this.#options.serve(request, isUpgrade, this)
        : new Response("bad request\n", { status: 400 });
      const rest = answer instanceof Response ? await this.#respond(answer) : this.#join(answer);
      if (rest === undefined) this.#finish();
      else void this.#copy(rest);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Returns the body if it has yet to be streamed. */
  async #respond(response: Response): Promise<ReadableStream<Uint8Array> | undefined> {
    const stream = this.#stream;
    const { status } = response;
    const headers = headersOf(response.headers);
    if (Number(response.headers.get("content-length") ?? Infinity) <= wholeBytesMax && this.#head.method !== "HEAD") {
      const bytes = await response.bytes();
      stream.respond({ status, headers, hasBody: bytes.length > 0 });
      await this.#write(bytes);
      return undefined;
    }
    const hasBody = response.body !== null && this.#head.method !== "HEAD";
    stream.respond({ status, headers, hasBody });
    if (hasBody) return response.body as ReadableStream<Uint8Array>;
    await response.body?.cancel();
    return undefined;
  }

  /** A handler fails a response stream to show the client that the response is incomplete. */
  #fail(error: unknown): void {
    this.#options.log.debug("response aborted", { error, path: this.#head.target.split("?", 1)[0] });
    this.#stream.abort();
    this.onAborted(new Error("the response was interrupted"));
    this.#releaseHead();
  }

  #releaseHead(): void {
    if (this.#heldHeadBytes > 0) this.#options.hold(-this.#heldHeadBytes);
    this.#heldHeadBytes = 0;
  }

  /** Ends the response, and aborts the request body so that a handler still reading it does not wait forever. */
  #finish(): void {
    this.#sink?.abort(answered);
    this.#sink = undefined;
    this.#stream.end();
    this.#releaseHead();
    this.#releaseChunks();
    this.#closed();
  }

  /** Passes the client's bytes to the tunnel, and returns the bytes for the client. */
  #join({ headers, stream: { readable, writable } }: Tunnel): ReadableStream<Uint8Array> {
    const writer = writable.getWriter();
    const ignore = (): undefined => undefined;
    // One socket read arrives as many chunks. Coalesce them, because a write per chunk would dominate the cost.
    const pieces: Uint8Array[] = [];
    const flush = (): void => {
      if (pieces.length === 0) return;
      const bytes = pieces.length === 1 ? pieces.pop()! : concatBytes(pieces.splice(0));
      const consume = (): void => this.#stream.consume(bytes.length);
      // The socket pauses until the bytes are consumed. A fast tunnel therefore gets one read per event loop turn, and
      // does not starve other requests.
      const consumeSoon = bytes.length < pieceBytes ? consume : () => void setImmediate(consume);
      writer.write(bytes).then(consumeSoon, consumeSoon);
    };
    this.#sink = {
      write(bytes) {
        if (pieces.push(bytes) === 1) queueMicrotask(flush);
      },
      end() {
        flush();
        writer.close().catch(ignore);
      },
      abort: () => void writer.abort().catch(ignore),
    };
    const upgrade = headers.get("upgrade") ?? this.#head.upgrade;
    this.#stream.respond({ status: 101, headers: headersOf(headers), hasBody: true, upgrade });
    return readable;
  }

  /** Sends the body, and then finishes or fails the exchange. Never rejects. */
  async #copy(body: ReadableStream<Uint8Array>): Promise<void> {
    try {
      const reader = (this.#reader = body.getReader());
      if (this.#gone.signal.aborted) await reader.cancel();
      for (let next = await reader.read(); !next.done; next = await reader.read()) {
        const waiting = this.#write(next.value);
        if (waiting !== undefined) await waiting;
      }
      this.#finish();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Returns a promise only if the client has to read first. */
  #write(bytes: Uint8Array, from = 0): Promise<void> | undefined {
    const stream = this.#stream;
    const step = this.#head.upgrade === undefined ? pieceBytes : tunnelPieceBytes;
    for (let at = from; at < bytes.length && !this.#gone.signal.aborted; at += step) {
      stream.write(bytes.length <= step ? bytes : bytes.subarray(at, at + step));
      if (!stream.isFull) continue;
      const drained = new Promise<void>((resolve) => (this.#onDrained = resolve));
      // Meanwhile, the response stream already holds its next chunk.
      const heldBytes = bytes.length + Math.min(bytes.length, nextBytesMax);
      this.#options.hold(heldBytes);
      return drained.then(() => {
        this.#options.hold(-heldBytes);
        return this.#write(bytes, at + step);
      });
    }
    return undefined;
  }
}

const noHeaders: readonly Header[] = [];
const answered = new Error("the response is complete");

function heldBytesOf({ target, headers }: RequestHead): number {
  let bytes = target.length;
  for (const [name, value] of headers) bytes += name.length + value.length + 32;
  return bytes < heads.smallBytes ? 0 : bytes * heads.copies;
}

function headersOf(given: Headers): readonly Header[] {
  const headers: Header[] = [["date", httpDate()]];
  given.forEach((value, name) => {
    if (!hopByHop.has(name)) headers.push([name, value]);
  });
  return headers;
}

let lastDate = { second: 0, text: "" };

function httpDate(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== lastDate.second) lastDate = { second, text: new Date(second * 1000).toUTCString() };
  return lastDate.text;
}
