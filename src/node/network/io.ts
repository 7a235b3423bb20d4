export { createPodNetwork, listenersOf } from "./network.ts";
export type { NodePodNetwork, PodNetworkOptions } from "./network.ts";
export { findBlockingFirewalls } from "./firewall/host-firewalls.ts";
export { PublishedPortFilter } from "./firewall/published-ports.ts";
export type { PodProbe } from "./probe.ts";
export { type AppliedPath, Mesh } from "./paths/mesh.ts";
export { readDnsClient, readHostPorts, recordDnsClient } from "./pool.ts";
export { CniNetwork, releasePodNamespaces } from "./cni/cni-network.ts";
export type { CniDirectories } from "./cni/directories.ts";
export { MetadataTable } from "./cni/metadata-table.ts";
export { CniConfigMonitor } from "./cni/monitor.ts";
export {
  installLoopbackStub,
  installBuiltInPlugin,
  removeBuiltInPlugin,
  serveBuiltInPlugin,
} from "./cni/built-in-plugin.ts";
export { redirectDockerDns } from "./docker-dns.ts";
export { RecentDestinations } from "./outliers/recent-destinations.ts";
