export { LoopLag } from "./loop-lag.ts";
export { formatProcessMetrics } from "./process-metrics.ts";
export { Histogram, Registry } from "./registry.ts";
export * from "./text-format.ts";
