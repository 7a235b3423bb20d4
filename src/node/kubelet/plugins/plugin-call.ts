/** Calls to the plugins of the kubelet: drivers of devices and of volumes. */
import type { World } from "#lib/base/index.ts";
import { callSocket, type ClientMethod, type Init, type SocketWatch, watchSocket } from "#lib/grpc/index.ts";

export interface PluginMethod<Request, Response> extends ClientMethod<Request, Response> {
  /** The default is 10 seconds. */
  readonly timeoutMs?: number;
}

/** Calls the plugin that listens on the socket. Rejects with an RpcError, or when no plugin listens. */
export type PluginCall = <Request, Response>(
  path: string,
  method: PluginMethod<Request, Response>,
  request: Init<Request>,
) => Promise<Response>;

export function createPluginCall(world: World): PluginCall {
  return (path, method, request) => callSocket(world, { path, timeoutMs: method.timeoutMs ?? 10_000 }, method, request);
}

/** Calls a method of a plugin that answers with a stream, as `watchSocket` does. */
export type PluginWatch = <Request, Response>(
  watch: SocketWatch<Response>,
  method: ClientMethod<Request, Response>,
  request: Init<Request>,
) => Promise<void>;

export function createPluginWatch(world: World): PluginWatch {
  return (watch, method, request) => watchSocket(world, watch, method, request);
}
