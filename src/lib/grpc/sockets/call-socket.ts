/** Calls plugins that listen on a Unix socket. */
import { untilAborted, type World } from "#lib/base/index.ts";
import type { ClientMethod } from "../client-connection.ts";
import type { MessageInit } from "../proto.ts";
import { RpcError } from "../status.ts";
import { connectGrpc } from "./connect.ts";

export interface UnixGrpcCall {
  readonly path: string;
  readonly timeoutMs: number;
}

/**
 * Makes a unary call on a new connection, because these calls are rare and plugins get replaced. Rejects with an
 * RpcError, or with a connection error if no plugin is listening.
 */
export async function callUnixGrpc<Request, Response>(
  world: Pick<World, "clock">,
  { path, timeoutMs }: UnixGrpcCall,
  method: ClientMethod<Request, Response>,
  request: MessageInit<Request>,
): Promise<Response> {
  const gone = Promise.withResolvers<never>();
  // Ignore the connection closing after the response.
  gone.promise.catch(() => undefined);
  const address = { hostname: "localhost", port: 0, path, tls: undefined };
  const connection = await connectGrpc({ world, ...address, onClosed: gone.reject });
  const late = new RpcError("DeadlineExceeded", "context deadline exceeded");
  const cancel = world.clock.after(timeoutMs, () => gone.reject(late));
  try {
    const answer = new Promise<Response>((resolve, reject) => {
      connection.unary(method, request, (error, response) => (error ? reject(error) : resolve(response!)));
    });
    return await Promise.race([answer, gone.promise]);
  } finally {
    cancel();
    connection.close();
  }
}

export interface UnixGrpcStream<Response> {
  readonly path: string;
  readonly onMessage: (message: Response) => void;
  readonly signal: AbortSignal;
}

/**
 * Calls a server-streaming method. Resolves when the server ends the stream, and rejects if the stream fails or
 * `signal` aborts.
 */
export async function streamUnixGrpc<Request, Response>(
  world: Pick<World, "clock">,
  { path, onMessage, signal }: UnixGrpcStream<Response>,
  method: ClientMethod<Request, Response>,
  request: MessageInit<Request>,
): Promise<void> {
  const { promise: ended, resolve, reject } = Promise.withResolvers<void>();
  const address = { hostname: "localhost", port: 0, path, tls: undefined };
  // The call itself reports a closed connection.
  const connection = await connectGrpc({ world, ...address, onClosed: () => undefined });
  try {
    const call = connection.call(method, { onMessage, onEnd: (error) => (error ? reject(error) : resolve()) });
    call.send(request);
    call.end();
    await untilAborted(ended, signal);
  } finally {
    ended.catch(() => undefined);
    connection.close();
  }
}
