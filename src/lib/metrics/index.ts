export { LoopLag } from "./loop-lag.ts";
export { formatCacheMetrics, formatProcessMetrics } from "./process-metrics.ts";
export { Histogram, Registry } from "./registry.ts";
export * from "./text-format.ts";
