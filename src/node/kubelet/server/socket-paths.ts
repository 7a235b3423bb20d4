import type { GrpcMethod } from "#lib/grpc/index.ts";

/** The kubelet's local sockets, relative to the driver directory. The paths match upstream's. */
export const socketPaths = {
  pods: "pods-api/pods-api.sock",
  podResources: "pod-resources/kubelet.sock",
  devicePlugins: "device-plugins/kubelet.sock",
} as const;

/** The gRPC methods served on each socket. */
export type SocketMethods = Readonly<Record<keyof typeof socketPaths, ReadonlyMap<string, GrpcMethod>>>;
