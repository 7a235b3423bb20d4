/**
 * The client side of a gRPC connection, without I/O: the owner moves bytes between it and the socket. When a call
 * fails, `RpcError.isUnsent` is true if the server cannot have seen it.
 */
import { errorCodes, type Header, Http2Connection, type Http2Limits } from "#lib/http/index.ts";
import { writeMessagePrefix, isSingleGrpcMessage, MessageBuffer, messagePrefixBytes } from "./message-buffer.ts";
import type { MessageInit, MessageType } from "./proto.ts";
import { grpcCodeOf, decodeGrpcMessage, RpcError } from "./status.ts";

export interface ClientConnectionOptions {
  readonly authority: string;
  readonly scheme: "http" | "https";
  readonly onOutput: () => void;
  /** Called when no new calls are possible. In-flight calls continue. */
  readonly onGoAway: () => void;
  /** Called after the connection and all its calls have failed. */
  readonly onError: (error: Error) => void;
  readonly onPong?: () => void;
  readonly messageBytesMax?: number;
  readonly http2?: Partial<Http2Limits>;
}

/** Reuse one object for all calls to a method, because its encoded headers are cached. */
export interface ClientMethod<Request, Response> {
  readonly path: string;
  readonly request: MessageType<Request>;
  readonly response: MessageType<Response>;
  /** Extra headers sent with each call. */
  readonly metadata?: readonly Header[];
}

export interface CallEvents<Response> {
  onMessage(message: Response): void;
  /** The last event, unless the call was canceled. `error` is undefined on success. */
  onEnd(error: RpcError | undefined): void;
}

export interface ClientCall<Request> {
  send(message: MessageInit<Request>): void;
  /** Half-closes the call: the client sends no more messages. */
  end(): void;
  /** Cancels the call. No further events follow. Idempotent. */
  cancel(): void;
}

const messageBytesMaxDefault = 64 * 1024 * 1024;

interface Call {
  stream: number | undefined;
  readonly method: ClientMethod<unknown, unknown>;
  readonly events: CallEvents<unknown>;
  /** Reassembles messages that span several frames. */
  buffer: MessageBuffer | undefined;
  hasHeaders: boolean;
  isOver: boolean;
  /** Messages waiting for the stream to open. */
  unsent: Uint8Array[];
  hasEnded: boolean;
}

export class ClientConnection {
  readonly #options: ClientConnectionOptions;
  readonly #http2: Http2Connection;
  readonly #calls = new Map<number, Call>();
  /** Calls waiting because the server's stream limit is reached. */
  readonly #queue = new Set<Call>();
  readonly #headers = new Map<ClientMethod<unknown, unknown>, readonly Header[]>();
  #failure: RpcError | undefined;

  constructor(options: ClientConnectionOptions) {
    this.#options = options;
    this.#http2 = new Http2Connection(
      "client",
      {
        onHeaders: (stream, headers, isEnd) => this.#onHeaders(this.#calls.get(stream), headers, isEnd),
        onData: (stream, bytes, isEnd) => this.#onData(stream, bytes, isEnd),
        onReset: (stream, code) => this.#end(this.#calls.get(stream), resetError(code)),
        onDrained: () => {},
        onGoAway: () => {
          this.#failQueue(new RpcError("Unavailable", "the server is going away", { isUnsent: true }));
          options.onGoAway();
        },
        onPong: () => options.onPong?.(),
        onError: (error) => this.fail(error),
      },
      options.http2,
    );
  }

  get output(): Uint8Array {
    return this.#http2.output;
  }

  get callCount(): number {
    return this.#calls.size + this.#queue.size;
  }

  receive(bytes: Uint8Array): void {
    this.#http2.receive(bytes);
    if (this.#queue.size > 0) this.#openQueued();
  }

  sent(count: number): void {
    this.#http2.sent(count);
  }

  ping(): void {
    this.#http2.ping();
    this.#options.onOutput();
  }

  /** Fails all calls, and sets `isUnsent` on those not yet sent. Idempotent. */
  fail(cause: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = new RpcError("Unavailable", `the connection to the server failed: ${cause.message}`, { cause });
    this.#failQueue(new RpcError("Unavailable", this.#failure.message, { cause, isUnsent: true }));
    for (const call of [...this.#calls.values()]) this.#end(call, this.#failure);
    this.#options.onError(cause);
  }

  call<Request, Response>(method: ClientMethod<Request, Response>, events: CallEvents<Response>): ClientCall<Request> {
    const call = this.#add(method, events);
    return {
      send: (message) => this.#send(call, message),
      end: () => this.#endSending(call),
      cancel: () => this.#cancel(call),
    };
  }

  #add<Request, Response>(method: ClientMethod<Request, Response>, events: CallEvents<Response>): Call {
    const call: Call = {
      stream: undefined,
      method: method as unknown as ClientMethod<unknown, unknown>,
      events: events as CallEvents<unknown>,
      buffer: undefined,
      hasHeaders: false,
      isOver: false,
      unsent: [],
      hasEnded: false,
    };
    if (this.#failure === undefined) this.#queue.add(call);
    else queueMicrotask(() => this.#end(call, new RpcError("Unavailable", this.#failure!.message, { isUnsent: true })));
    return call;
  }

  /** Sends one request and expects one response. The returned function cancels the call. */
  unary<Request, Response>(
    method: ClientMethod<Request, Response>,
    request: MessageInit<Request>,
    onDone: (error: RpcError | undefined, response: Response | undefined) => void,
  ): () => void {
    let response: Response | undefined;
    // Encode first, so that an encoding error starts no call. The message and end of stream are sent in one frame.
    const bytes = writeMessagePrefix(method.request.encode(request, messagePrefixBytes));
    const call = this.#add(method, {
      onMessage: (message) => (response = message),
      onEnd: (error) => {
        if (error === undefined && response === undefined) {
          onDone(new RpcError("Internal", "the server responded without a message"), undefined);
        } else {
          onDone(error, response);
        }
      },
    });
    call.unsent.push(bytes);
    this.#endSending(call);
    return () => this.#cancel(call);
  }

  #send(call: Call, message: unknown): void {
    if (call.isOver || call.hasEnded) return;
    const bytes = writeMessagePrefix(call.method.request.encode(message as never, messagePrefixBytes));
    call.unsent.push(bytes);
    this.#flush(call);
  }

  #endSending(call: Call): void {
    if (call.isOver || call.hasEnded) return;
    call.hasEnded = true;
    this.#flush(call);
  }

  #flush(call: Call): void {
    if (call.stream === undefined) {
      // Calls that wait for a stream are opened in order.
      this.#openQueued();
      return;
    }
    for (const bytes of call.unsent) this.#http2.data(call.stream, bytes);
    call.unsent = [];
    if (call.hasEnded) this.#http2.data(call.stream, nothing, true);
    this.#options.onOutput();
  }

  #openQueued(): void {
    for (const call of this.#queue) {
      if (!this.#http2.canOpen) break;
      // A stream is opened with its first message.
      if (call.unsent.length === 0 && !call.hasEnded) continue;
      this.#queue.delete(call);
      call.stream = this.#http2.open(this.#headersOf(call.method), true);
      this.#calls.set(call.stream, call);
      const last = call.hasEnded ? call.unsent.pop() : undefined;
      for (const bytes of call.unsent) this.#http2.data(call.stream, bytes);
      call.unsent = [];
      if (call.hasEnded) this.#http2.data(call.stream, last ?? nothing, true);
    }
    this.#options.onOutput();
  }

  #cancel(call: Call): void {
    if (call.isOver) return;
    call.isOver = true;
    this.#queue.delete(call);
    if (call.stream === undefined) return;
    this.#calls.delete(call.stream);
    this.#http2.reset(call.stream, errorCodes.cancel);
    this.#openQueued();
  }

  #failQueue(error: RpcError): void {
    for (const call of [...this.#queue]) this.#end(call, error);
  }

  #onHeaders(call: Call | undefined, headers: readonly Header[], isEnd: boolean): void {
    if (call === undefined) return;
    if (!call.hasHeaders) {
      call.hasHeaders = true;
      const status = valueOf(headers, ":status");
      if (status !== "200") {
        const error = new RpcError(
          "Unavailable",
          `the server responded with HTTP status ${status}; it is not a gRPC server`,
        );
        if (!isEnd && call.stream !== undefined) this.#http2.reset(call.stream, errorCodes.cancel);
        return this.#end(call, error);
      }
    }
    if (isEnd) this.#end(call, statusOf(headers));
  }

  #onData(stream: number, bytes: Uint8Array, isEnd: boolean): void {
    this.#http2.consume(stream, bytes.length);
    const call = this.#calls.get(stream);
    if (call === undefined) return;
    try {
      if (call.buffer === undefined && isSingleGrpcMessage(bytes)) {
        call.events.onMessage(call.method.response.decode(bytes.subarray(messagePrefixBytes)));
      } else {
        call.buffer ??= new MessageBuffer(this.#options.messageBytesMax ?? messageBytesMaxDefault);
        call.buffer.push(bytes, (message) => {
          if (!call.isOver) call.events.onMessage(call.method.response.decode(message));
        });
      }
    } catch (error) {
      this.#http2.reset(stream, errorCodes.cancel);
      const cause = error instanceof RpcError ? error : new RpcError("Internal", String(error), { cause: error });
      return this.#end(call, cause);
    }
    if (isEnd) this.#end(call, new RpcError("Internal", "the server ended a call without a status"));
  }

  #end(call: Call | undefined, error: RpcError | undefined): void {
    if (call === undefined || call.isOver) return;
    call.isOver = true;
    this.#queue.delete(call);
    if (call.stream !== undefined) this.#calls.delete(call.stream);
    call.events.onEnd(error);
  }

  #headersOf(method: ClientMethod<unknown, unknown>): readonly Header[] {
    let headers = this.#headers.get(method);
    if (headers === undefined) {
      headers = [
        [":method", "POST"],
        [":scheme", this.#options.scheme],
        [":path", method.path],
        [":authority", this.#options.authority],
        ["te", "trailers"],
        ["content-type", "application/grpc"],
        ["user-agent", "kubun"],
        ...(method.metadata ?? []),
      ];
      this.#headers.set(method, headers);
    }
    return headers;
  }
}

const nothing = new Uint8Array(0);

function valueOf(headers: readonly Header[], wanted: string): string | undefined {
  return headers.find(([name]) => name === wanted)?.[1];
}

function statusOf(trailers: readonly Header[]): RpcError | undefined {
  const status = valueOf(trailers, "grpc-status");
  if (status === "0") return undefined;
  if (status === undefined) return new RpcError("Internal", "the server ended a call without a status");
  return new RpcError(grpcCodeOf(Number(status)), decodeGrpcMessage(valueOf(trailers, "grpc-message") ?? ""));
}

function resetError(code: number): RpcError {
  switch (code) {
    case errorCodes.refusedStream:
      return new RpcError("Unavailable", "the server refused the call", { isUnsent: true });
    case errorCodes.cancel:
      return new RpcError("Canceled", "the server canceled the call");
    case errorCodes.enhanceYourCalm:
      return new RpcError("ResourceExhausted", "the server reached a limit");
    default:
      return new RpcError("Internal", `the server reset the call, code ${code}`);
  }
}
