/** A node's configuration, and what follows from it. */
export { agentCommand } from "./agent-command.ts";
export { ConfigError } from "./config-error.ts";
export { containerdSocket, type DataPaths, dataPaths } from "./data-directory/paths.ts";
export { hasBuiltInNetwork, hasDns, hasIngress, hasRealPods } from "./features.ts";
export { peerAddress } from "./flags/read-flag.ts";
export {
  type NodeAddressPlan,
  bindAddress,
  clusterIpFamilies,
  localAddress,
  proxyBindAddress,
} from "./network/addresses.ts";
export { reservedPortPurpose } from "./network/cluster-ports.ts";
export type { NodeConfig } from "./node-config.ts";
export { architecture } from "./version.ts";
