export { EventLoopLag } from "./loop-lag.ts";
export { formatProcessMetrics } from "./process-metrics.ts";
export { NativeHistogram } from "./native-histogram.ts";
export {
  encodeProtobuf,
  type FindNativeHistogram,
  prefersProtobuf,
  prometheusProtobufType,
} from "./protobuf-format.ts";
export { exponentialBuckets, Histogram, latencyBuckets, Registry } from "./registry.ts";
export * from "./text-format.ts";
