export { createPodNetwork } from "./network.ts";
export type { NodePodNetwork, PodNetworkOptions } from "./network.ts";
