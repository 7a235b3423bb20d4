/** The flags of the node import this file. It loads nothing else of the kubelet. */
export type { EvictionPolicy } from "./eviction-manager.ts";
export * from "./thresholds.ts";
export type { ImagePolicy } from "./unused-images.ts";
