import type { Method } from "#lib/grpc/index.ts";

/** Programs of the node reach the kubelet at these paths below the directory of drivers, as upstream's. */
export const socketPaths = {
  pods: "pods-api/pods-api.sock",
  podResources: "pod-resources/kubelet.sock",
  devicePlugins: "device-plugins/kubelet.sock",
} as const;

/** `SocketMethods` has the gRPC methods of each socket. */
export type SocketMethods = Readonly<Record<keyof typeof socketPaths, ReadonlyMap<string, Method>>>;
