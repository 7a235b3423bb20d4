export { createPodNetwork } from "./network.ts";
export type { NodePodNetwork, PodNetworkOptions } from "./network.ts";
export { commandToOpen } from "./firewall/host-firewalls.ts";
export { overlayPort } from "./overlay.ts";
export type { PodProbe } from "./probe.ts";
