/**
 * The server side of a gRPC connection, without I/O. The owner passes received bytes to `receive`, and writes `output`
 * to the socket when `onOutput` is called.
 */
import type { Logger } from "#lib/base/index.ts";
import { errorCodes, type Header, Http2Connection, type Http2Error, type Http2Limits } from "#lib/http/index.ts";
import { ProtoError } from "#lib/protobuf/index.ts";
import { writeMessagePrefix, isSingleGrpcMessage, MessageBuffer, messagePrefixBytes } from "./message-buffer.ts";
import type { GrpcMethod, ServerCall, StreamHandler, StreamMethod, UnaryMethod } from "./method.ts";
import { grpcCodes, encodeGrpcMessage, RpcError } from "./status.ts";

export interface ServerConnectionOptions {
  readonly methods: ReadonlyMap<string, GrpcMethod>;
  readonly log: Logger;
  /** Called when `output` may have grown outside `receive` and `sent`. */
  readonly onOutput: () => void;
  readonly messageBytesMax?: number;
  readonly http2?: Partial<Http2Limits>;
}

const messageBytesMaxDefault = 8 * 1024 * 1024;
/** Maximum total size of partial messages across a connection's calls. */
const partialBytesMax = 64 * 1024 * 1024;

const answerHeaders: readonly Header[] = [
  [":status", "200"],
  ["content-type", "application/grpc"],
];
const okTrailers: readonly Header[] = [["grpc-status", "0"]];
const notGrpc: readonly Header[] = [[":status", "415"]];
const methodNotAllowed: readonly Header[] = [[":status", "405"]];

interface Call {
  readonly stream: number;
  readonly method: GrpcMethod;
  /** Reassembles messages that span several frames. */
  buffer: MessageBuffer | undefined;
  /** This call's share of `#partialBytes`. */
  partialBytes: number;
  /** The request message of a unary call. */
  request: unknown;
  hasRequest: boolean;
  handler: StreamHandler<unknown> | undefined;
  hasAnswered: boolean;
  isOver: boolean;
  /** Stream messages queued while the handler processes an earlier one. */
  readonly waiting: unknown[];
  isBusy: boolean;
  /** Bytes whose flow-control credit is withheld until the handler finishes, which applies backpressure. */
  owedBytes: number;
  hasClientEnded: boolean;
}

export class ServerConnection {
  readonly #options: ServerConnectionOptions;
  readonly #http2: Http2Connection;
  readonly #calls = new Map<number, Call>();
  /** Number of running unary handlers, including those whose call was canceled. */
  #running = 0;
  readonly #runningMax: number;
  #partialBytes = 0;
  #isShutDown = false;

  constructor(options: ServerConnectionOptions) {
    this.#options = options;
    this.#http2 = new Http2Connection(
      "server",
      {
        onHeaders: (stream, headers, isEnd) => this.#onHeaders(stream, headers, isEnd),
        onData: (stream, bytes, isEnd) => this.#onData(stream, bytes, isEnd),
        onReset: (stream) => this.#over(this.#calls.get(stream)),
        onDrained: (stream) => this.#calls.get(stream)?.handler?.onDrained(),
        onGoAway: () => {},
        onPong: () => {},
        onError: (error) => this.#onError(error),
      },
      options.http2,
    );
    this.#runningMax = options.http2?.streamsMax ?? 4_096;
  }

  get output(): Uint8Array {
    return this.#http2.output;
  }

  /** Whether the owner should write the remaining `output` and close the socket. */
  get isOver(): boolean {
    return this.#http2.error !== undefined || (this.#isShutDown && this.#http2.streamCount === 0);
  }

  /** No call is open, so no further output is expected soon. */
  get isIdle(): boolean {
    return this.#calls.size === 0;
  }

  receive(bytes: Uint8Array): void {
    this.#http2.receive(bytes);
  }

  sent(count: number): void {
    this.#http2.sent(count);
  }

  /** Rejects new calls and ends streams with `reason`. In-flight unary calls continue. */
  shutDown(reason: RpcError): void {
    this.#isShutDown = true;
    this.#http2.goAway();
    for (const call of [...this.#calls.values()]) if (call.method.type === "stream") this.#end(call, reason);
    this.#options.onOutput();
  }

  /** Call when the socket has closed. */
  closed(): void {
    for (const call of [...this.#calls.values()]) this.#over(call);
  }

  #onError(error: Http2Error): void {
    this.#options.log.debug("a gRPC client violated the protocol", { error: error.message });
    this.closed();
    this.#options.onOutput();
  }

  #onHeaders(stream: number, headers: readonly Header[], isEnd: boolean): void {
    if (this.#calls.has(stream)) {
      // These headers are trailers, and gRPC defines none for clients.
      if (isEnd) this.#onClientEnd(this.#calls.get(stream)!);
      return;
    }
    let httpMethod = "";
    let path = "";
    let contentType = "";
    for (const [name, value] of headers) {
      if (name === ":method") httpMethod = value;
      else if (name === ":path") path = value;
      else if (name === "content-type") contentType = value;
    }
    if (httpMethod !== "POST") return this.#http2.trailers(stream, methodNotAllowed);
    if (!contentType.startsWith("application/grpc")) return this.#http2.trailers(stream, notGrpc);
    if (this.#running >= this.#runningMax) return this.#http2.reset(stream, errorCodes.refusedStream);
    const method = this.#options.methods.get(path);
    if (method === undefined) return this.#http2.trailers(stream, errorTrailers(noSuchMethod(path), false));
    const call: Call = {
      stream,
      method,
      buffer: undefined,
      partialBytes: 0,
      request: undefined,
      hasRequest: false,
      handler: undefined,
      hasAnswered: false,
      isOver: false,
      waiting: [],
      isBusy: false,
      owedBytes: 0,
      hasClientEnded: false,
    };
    this.#calls.set(stream, call);
    if (method.type === "stream") this.#guard(call, () => this.#open(call, method));
    if (isEnd) this.#onClientEnd(call);
  }

  #onData(stream: number, bytes: Uint8Array, isEnd: boolean): void {
    const call = this.#calls.get(stream);
    if (call === undefined) {
      this.#http2.consume(stream, bytes.length);
      return;
    }
    if (call.buffer === undefined && isSingleGrpcMessage(bytes)) {
      this.#guard(call, () => this.#onMessage(call, bytes.subarray(messagePrefixBytes)));
    } else {
      const buffer = (call.buffer ??= new MessageBuffer(this.#options.messageBytesMax ?? messageBytesMaxDefault));
      this.#guard(call, () => buffer.push(bytes, (message) => this.#onMessage(call, message)));
      if (!call.isOver) {
        this.#partialBytes += buffer.length - call.partialBytes;
        call.partialBytes = buffer.length;
      }
    }
    if (this.#partialBytes > partialBytesMax) {
      this.#end(call, new RpcError("ResourceExhausted", "too many large requests at once"));
    }
    if (call.isBusy) call.owedBytes += bytes.length;
    else this.#http2.consume(stream, bytes.length);
    if (isEnd) this.#onClientEnd(call);
  }

  #onMessage(call: Call, bytes: Uint8Array): void {
    if (call.isOver) return;
    const message = decoded(call.method, bytes);
    if (call.method.type === "unary") {
      if (call.hasRequest) throw new RpcError("Internal", "more than one message in a unary call");
      call.hasRequest = true;
      call.request = message;
    } else if (call.isBusy) {
      call.waiting.push(message);
    } else {
      this.#handOver(call, message);
    }
  }

  #onClientEnd(call: Call): void {
    if (call.isOver || call.hasClientEnded) return;
    call.hasClientEnded = true;
    if (call.method.type === "stream") {
      if (!call.isBusy) this.#guard(call, () => call.handler?.onEnd());
    } else if (call.hasRequest) {
      this.#run(call, call.method);
    } else {
      this.#end(call, new RpcError("Internal", "a unary call without a message"));
    }
  }

  // --- Unary calls

  #run(call: Call, method: UnaryMethod): void {
    let result: unknown;
    try {
      result = method.handle(call.request as never);
    } catch (error) {
      return this.#end(call, this.#rpcError(error));
    }
    call.request = undefined;
    if (!(result instanceof Promise)) return this.#answer(call, result);
    this.#running++;
    result.then(
      (answer) => {
        this.#running--;
        this.#answer(call, answer);
      },
      (error: unknown) => {
        this.#running--;
        this.#end(call, this.#rpcError(error));
      },
    );
  }

  #answer(call: Call, answer: unknown): void {
    if (call.isOver) return;
    this.#send(call, answer);
    this.#end(call);
  }

  // --- Streams

  #open(call: Call, method: StreamMethod): void {
    const handle: ServerCall<unknown> = {
      send: (message) => this.#send(call, message),
      sendEncoded: (own, shared) => this.#sendEncoded(call, own, shared),
      end: (error) => this.#end(call, error),
      get queuedBytes() {
        return queued();
      },
    };
    const queued = (): number => this.#http2.queuedBytes(call.stream);
    call.handler = method.open(handle as ServerCall<never>) as StreamHandler<unknown>;
  }

  #handOver(call: Call, message: unknown): void {
    const result = call.handler!.onMessage(message);
    if (!(result instanceof Promise)) return;
    call.isBusy = true;
    result.then(
      () => this.#guard(call, () => this.#onHandled(call)),
      (error: unknown) => this.#end(call, this.#rpcError(error)),
    );
  }

  #onHandled(call: Call): void {
    call.isBusy = false;
    while (!call.isBusy && !call.isOver && call.waiting.length > 0) this.#handOver(call, call.waiting.shift());
    if (call.isBusy || call.isOver) return;
    this.#http2.consume(call.stream, call.owedBytes);
    call.owedBytes = 0;
    if (call.hasClientEnded) call.handler?.onEnd();
    this.#options.onOutput();
  }

  // --- Both

  #send(call: Call, message: unknown): void {
    if (call.isOver) return;
    this.#sendHeaders(call);
    this.#http2.data(
      call.stream,
      writeMessagePrefix(call.method.response.encode(message as never, messagePrefixBytes)),
    );
    this.#options.onOutput();
  }

  #sendEncoded(call: Call, own: Uint8Array, shared: Uint8Array): void {
    if (call.isOver) return;
    this.#sendHeaders(call);
    const start = new Uint8Array(messagePrefixBytes + own.length);
    start.set(own, messagePrefixBytes);
    this.#http2.data(call.stream, writeMessagePrefix(start, shared.length));
    this.#http2.data(call.stream, shared);
    this.#options.onOutput();
  }

  #sendHeaders(call: Call): void {
    if (!call.hasAnswered) this.#http2.headers(call.stream, answerHeaders, true);
    call.hasAnswered = true;
  }

  #end(call: Call, error?: RpcError): void {
    if (call.isOver) return;
    if (error === undefined && call.hasAnswered) this.#http2.trailers(call.stream, okTrailers, true);
    else this.#http2.trailers(call.stream, errorTrailers(error, call.hasAnswered));
    this.#over(call);
    this.#options.onOutput();
  }

  #over(call: Call | undefined): void {
    if (call === undefined || call.isOver) return;
    call.isOver = true;
    this.#partialBytes -= call.partialBytes;
    this.#calls.delete(call.stream);
    call.waiting.length = 0;
    try {
      call.handler?.onClosed();
    } catch (error) {
      this.#options.log.error("a gRPC stream failed when it was closed", { error });
    }
  }

  #guard(call: Call, action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#end(call, this.#rpcError(error));
    }
  }

  #rpcError(error: unknown): RpcError {
    if (error instanceof RpcError) return error;
    this.#options.log.error("a gRPC call failed", { error });
    return new RpcError("Internal", "internal error", { cause: error });
  }
}

function decoded(method: GrpcMethod, bytes: Uint8Array): unknown {
  try {
    return method.request.decode(bytes);
  } catch (error) {
    if (!(error instanceof ProtoError)) throw error;
    throw new RpcError("Internal", `the request is not a valid message for this method: ${error.message}`, {
      cause: error,
    });
  }
}

function noSuchMethod(path: string): RpcError {
  const [, service = "", method = ""] = path.split("/");
  return new RpcError("Unimplemented", `unknown method ${method} for service ${service}`);
}

/** Returns the trailers, together with the headers if none were sent before. */
function errorTrailers(error: RpcError | undefined, hasAnswered: boolean): readonly Header[] {
  return [
    ...(hasAnswered ? [] : answerHeaders),
    ["grpc-status", String(error === undefined ? 0 : grpcCodes[error.code])],
    ...(error === undefined ? [] : [["grpc-message", encodeGrpcMessage(error.message)] as const]),
  ];
}
