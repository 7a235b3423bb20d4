/** The components of the kubelet subprocess that features depend on. */
export type { KubeletEnvironment } from "./environment.ts";
export { allNodes, peerRoutes } from "./network.ts";
export { isPeerPathBlocked } from "./path-reports.ts";
export { PeerRoutes } from "./peer-routes.ts";
export { containerRuntime } from "./runtime.ts";
export { kubeletSetup } from "./setup.ts";
