/** The code of the node's flags imports this file, which loads nothing else of the kubelet. */
export type { EvictionPolicy } from "./eviction-manager.ts";
export * from "./thresholds.ts";
export type { ImagePolicy } from "./unused-images.ts";
