/** gRPC calls to kubelet plugins, that is, device and volume drivers. */
import type { World } from "#lib/base/index.ts";
import {
  callUnixGrpc,
  type ClientMethod,
  type MessageInit,
  type UnixGrpcStream,
  streamUnixGrpc,
} from "#lib/grpc/index.ts";

export interface PluginMethod<Request, Response> extends ClientMethod<Request, Response> {
  /** Defaults to 10 seconds. */
  readonly timeoutMs?: number;
}

/**
 * Calls the plugin at the socket `path`. Rejects with an RpcError, or with a connection error if nothing is listening.
 */
export type PluginCall = <Request, Response>(
  path: string,
  method: PluginMethod<Request, Response>,
  request: MessageInit<Request>,
) => Promise<Response>;

export function createPluginCall(world: World): PluginCall {
  return (path, method, request) =>
    callUnixGrpc(world, { path, timeoutMs: method.timeoutMs ?? 10_000 }, method, request);
}

/** Calls a server-streaming method of a plugin. See `streamUnixGrpc`. */
export type PluginWatch = <Request, Response>(
  watch: UnixGrpcStream<Response>,
  method: ClientMethod<Request, Response>,
  request: MessageInit<Request>,
) => Promise<void>;

export function createPluginWatch(world: World): PluginWatch {
  return (watch, method, request) => streamUnixGrpc(world, watch, method, request);
}
