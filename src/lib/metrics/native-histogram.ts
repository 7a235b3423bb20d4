import { Histogram } from "./registry.ts";

/** Each power of two has `2 ** nativeSchema` buckets, so a bucket is 9 % wider than the one before it, as upstream's are. */
export const nativeSchema = 3;
/** Values up to this one count as zero. From there to a day, a histogram of seconds has fewer than 300 buckets. */
export const zeroThreshold = 2 ** -20;

/** This histogram also has the exponential buckets of Prometheus' native histograms. Only the protobuf format shows them. */
export class NativeHistogram extends Histogram {
  /** The bucket with the index `i` ends at `2 ** (i / 2 ** nativeSchema)`. Empty buckets are absent. */
  readonly exponential = new Map<number, number>();
  zeroCount = 0;

  override add(value: number): void {
    super.add(value);
    if (value <= zeroThreshold) {
      this.zeroCount++;
      return;
    }
    const index = Math.ceil(Math.log2(value) * 2 ** nativeSchema);
    this.exponential.set(index, (this.exponential.get(index) ?? 0) + 1);
  }
}
