import { Histogram } from "./registry.ts";

/**
 * Each power of two is split into `2 ** nativeHistogramSchema` buckets, so each bucket is 9% wider than the last, as in
 * Kubernetes.
 */
export const nativeHistogramSchema = 3;
/**
 * Values up to this threshold count as zero. The range from here to one day, in seconds, needs fewer than 300 buckets.
 */
export const zeroThreshold = 2 ** -20;

/**
 * A histogram that also records the exponential buckets of a Prometheus native histogram. Only the protobuf format
 * exposes them.
 */
export class NativeHistogram extends Histogram {
  /** Counts by bucket index. Bucket `i` ends at `2 ** (i / 2 ** nativeHistogramSchema)`. Empty buckets are omitted. */
  readonly exponential = new Map<number, number>();
  zeroCount = 0;

  override add(value: number): void {
    super.add(value);
    if (value <= zeroThreshold) {
      this.zeroCount++;
      return;
    }
    const index = Math.ceil(Math.log2(value) * 2 ** nativeHistogramSchema);
    this.exponential.set(index, (this.exponential.get(index) ?? 0) + 1);
  }
}
