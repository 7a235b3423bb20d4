/** A gRPC connection to a CRI runtime's Unix socket. If the connection closes, the next call reconnects. */
import type { Clock } from "#lib/base/index.ts";
import { type ClientMethod, connectGrpc, type GrpcConnection, type MessageInit, RpcError } from "#lib/grpc/index.ts";
import { RuntimeError, type RuntimeErrorType } from "../types.ts";

export interface CallOptions {
  /** Defaults to two minutes, like upstream's `--runtime-request-timeout`. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

export const defaultTimeoutMs = 120_000;

export class CriConnection {
  readonly #clock: Clock;
  readonly #path: string;
  #connection: Promise<GrpcConnection> | undefined;

  constructor(clock: Clock, path: string) {
    this.#clock = clock;
    this.#path = path;
  }

  /** Rejects with an RpcError, whose code is `Unavailable` if the runtime is down. */
  async call<Request, Response>(
    method: ClientMethod<Request, Response>,
    request: MessageInit<Request>,
    { timeoutMs = defaultTimeoutMs, signal }: CallOptions = {},
  ): Promise<Response> {
    const connection = await this.#connect();
    signal?.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    const cancelCall = connection.unary(method, request, (error, response) =>
      error ? reject(error) : resolve(response),
    );
    const late = () =>
      reject(new RpcError("DeadlineExceeded", `the container runtime did not respond to ${method.path}`));
    const cancelTimer = this.#clock.after(timeoutMs, late);
    const abort = () => reject(signal?.reason);
    signal?.addEventListener("abort", abort);
    try {
      return await promise;
    } finally {
      signal?.removeEventListener("abort", abort);
      cancelTimer();
      cancelCall();
    }
  }

  /** Calls a streaming method. Resolves when the runtime ends the stream, and rejects like `call`. */
  async follow<Request, Response>(method: ClientMethod<Request, Response>, onMessage: () => void): Promise<void> {
    const connection = await this.#connect();
    await new Promise<void>((resolve, reject) => {
      const call = connection.call(method, { onMessage, onEnd: (error) => (error ? reject(error) : resolve()) });
      call.send({} as MessageInit<Request>);
      call.end();
    });
  }

  async close(): Promise<void> {
    (await this.#connection?.catch(() => undefined))?.close();
  }

  #connect(): Promise<GrpcConnection> {
    const forget = () => {
      this.#connection = undefined;
    };
    const address = { hostname: "localhost", port: 0, path: this.#path, tls: undefined };
    return (this.#connection ??= connectGrpc({ world: { clock: this.#clock }, ...address, onClosed: forget }).catch(
      (error: unknown) => {
        forget();
        throw new RpcError("Unavailable", `no container runtime answers at ${this.#path}`, { cause: error });
      },
    ));
  }
}

export const hasGrpcCode = (error: unknown, code: RpcError["code"]): boolean =>
  error instanceof RpcError && error.code === code;

/** A `catch` handler that ignores NotFound errors. */
export function ignoreNotFound(error: unknown): undefined {
  if (!hasGrpcCode(error, "NotFound")) throw error;
}

/** Returns a `catch` handler that converts an RpcError to a RuntimeError of this type. */
export const rethrowAs =
  (type: RuntimeErrorType) =>
  (error: unknown): never => {
    throw error instanceof RpcError ? new RuntimeError(type, error.message, error) : error;
  };
