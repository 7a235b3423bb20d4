/** Eviction settings for the code that parses node flags. Importing this file loads nothing else of the kubelet. */
export { diskWarningOf } from "./disk-warning.ts";
export type { EvictionPolicy } from "./eviction-manager.ts";
export { parseReservedResources, type ReservedResources } from "./reserved.ts";
export * from "./thresholds.ts";
export type { ImageGcPolicy } from "./unused-images.ts";
