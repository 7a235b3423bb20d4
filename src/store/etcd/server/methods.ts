/** All methods of etcd's v3 API, by path. */
import { RpcError, streamMethod, unaryMethod } from "#lib/grpc/index.ts";
import type { GrpcMethod } from "#lib/grpc/index.ts";
import { etcdError, rpcErrorOf } from "../errors.ts";
import { EventEncoder } from "./event-encoder.ts";
import { kvMethods } from "./kv.ts";
import type { ResponseHeaderFactory } from "./kv.ts";
import { leaseMethods } from "./lease.ts";
import { maintenanceMethods, unimplementedMethod } from "./maintenance.ts";
import {
  AuthStatusResponse,
  Empty,
  HealthCheckResponse,
  MemberListRequest,
  MemberListResponse,
  WatchResponse,
  WireWatchRequest,
} from "../messages.ts";
import { ReadOnlyKeys } from "./read-only.ts";
import type { EtcdApiOptions } from "./types.ts";
import { WatchStream } from "./watch-stream.ts";

const healthServing = 1;
const authMethods = [
  "AuthEnable",
  "AuthDisable",
  "Authenticate",
  "UserAdd",
  "UserGet",
  "UserList",
  "UserDelete",
  "UserChangePassword",
  "UserGrantRole",
  "UserRevokeRole",
  "RoleAdd",
  "RoleGet",
  "RoleList",
  "RoleDelete",
  "RoleGrantPermission",
  "RoleRevokePermission",
] as const;
const memberMethods = ["MemberAdd", "MemberRemove", "MemberUpdate", "MemberPromote"] as const;

export function etcdMethods(options: EtcdApiOptions): ReadonlyMap<string, GrpcMethod> {
  const { status, readOnlyPrefixes } = options;
  const header: ResponseHeaderFactory = (revision) => {
    const { clusterId, memberId, raftTerm } = status();
    return { clusterId, memberId, revision, raftTerm };
  };
  const readOnly = new ReadOnlyKeys(readOnlyPrefixes);
  return new Map<string, GrpcMethod>([
    ...kvMethods(options, header, readOnly),
    ...leaseMethods(options, header, readOnly),
    ...maintenanceMethods(options, header),
    ["/etcdserverpb.Watch/Watch", watchMethod(options, header)],
    [
      "/etcdserverpb.Cluster/MemberList",
      unaryMethod(MemberListRequest, MemberListResponse, () => ({
        header: header(options.storage.revision),
        members: status().members,
      })),
    ],
    ...memberMethods.map((name) =>
      unimplementedMethod(
        `/etcdserverpb.Cluster/${name}`,
        "manage members with 'agent join', 'agent leave' and 'agent member'",
      ),
    ),
    [
      "/etcdserverpb.Auth/AuthStatus",
      unaryMethod(Empty, AuthStatusResponse, () => ({ header: header(options.storage.revision), enabled: false })),
    ],
    ...authMethods.map((name): [string, GrpcMethod] => [`/etcdserverpb.Auth/${name}`, authDisabled]),
    ["/grpc.health.v1.Health/Check", unaryMethod(Empty, HealthCheckResponse, () => ({ status: healthServing }))],
  ]);
}

/** There are no users: any client certificate can read all keys, and write all but the read-only ones. */
const authDisabled: GrpcMethod = unaryMethod(Empty, Empty, () => {
  throw etcdError("authNotEnabled");
});

function watchMethod({ storage }: EtcdApiOptions, header: ResponseHeaderFactory): GrpcMethod {
  const encoder = new EventEncoder(header);
  return streamMethod(WireWatchRequest, WatchResponse, (call) => {
    const watches = new WatchStream({
      storage,
      header,
      encoder,
      send: (response) => call.send(response),
      sendEncoded: (own, shared) => call.sendEncoded(own, shared),
      queuedBytes: () => call.queuedBytes,
      fail: (reason) => call.end(streamError(reason)),
      defer: queueMicrotask,
    });
    const guarded = (action: () => void): void => {
      try {
        action();
      } catch (error) {
        throw rpcErrorOf(error);
      }
    };
    return {
      onMessage: (request) => guarded(() => watches.receive(request)),
      onEnd: () => call.end(),
      onDrained: () => guarded(() => watches.drained()),
      onClosed: () => watches.close(),
    };
  });
}

function streamError(reason: unknown): RpcError {
  const error = rpcErrorOf(reason);
  return error instanceof RpcError ? error : etcdError("stopped", reason);
}
