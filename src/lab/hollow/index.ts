export { type HollowNodes, type HollowNodesOptions, type HollowStats, startHollowNodes } from "./hollow-nodes.ts";
export { type HollowNode, nodeObject } from "./node.ts";
export { type HollowPodLifecycle } from "./pod.ts";
export { podLifecyclesWithFailures, type PodFailures } from "./pod-failures.ts";
