/** A gRPC server method: request and response types, and a handler. */
import type { MessageInit, MessageType } from "./proto.ts";
import type { RpcError } from "./status.ts";

export type GrpcMethod = UnaryMethod | StreamMethod;

export interface UnaryMethod {
  readonly type: "unary";
  readonly request: MessageType<unknown>;
  readonly response: MessageType<unknown>;
  /** Throws or rejects with RpcError. Any other error is logged, and the client receives Internal. */
  readonly handle: (request: never) => unknown;
}

/** A bidirectional streaming method. */
export interface StreamMethod {
  readonly type: "stream";
  readonly request: MessageType<unknown>;
  readonly response: MessageType<unknown>;
  readonly open: (call: ServerCall<never>) => StreamHandler<never>;
}

export interface ServerCall<Response> {
  /** Does nothing once the call has ended. */
  send(message: MessageInit<Response>): void;
  /** Sends one message that is encoded in two parts. `shared` can be part of many messages and must not change. */
  sendEncoded(own: Uint8Array, shared: Uint8Array): void;
  /** Ends the call after any queued messages. Idempotent. */
  end(error?: RpcError): void;
  /** Bytes queued for the client. */
  readonly queuedBytes: number;
}

export interface StreamHandler<Request> {
  /** While the returned promise is pending, no further message is delivered, and flow control applies backpressure. */
  onMessage(message: Request): void | Promise<void>;
  /** Called when the client half-closes. Not called after the call has ended. */
  onEnd(): void;
  /** Called when `queuedBytes` returns to zero. */
  onDrained(): void;
  /** Called exactly once, as the last event. */
  onClosed(): void;
}

export function unaryMethod<Request, Response>(
  request: MessageType<Request>,
  response: MessageType<Response>,
  handle: (request: Request) => MessageInit<Response> | Promise<MessageInit<Response>>,
): UnaryMethod {
  return { type: "unary", request, response, handle } as unknown as UnaryMethod;
}

export function streamMethod<Request, Response>(
  request: MessageType<Request>,
  response: MessageType<Response>,
  open: (call: ServerCall<Response>) => StreamHandler<Request>,
): StreamMethod {
  return { type: "stream", request, response, open } as unknown as StreamMethod;
}
