/**
 * WAL fsync latency statistics. They live in shared memory, so that another thread can read them while a sync blocks
 * the consensus thread. A reader may see a partially recorded sync.
 */
import type { HistogramData } from "#lib/metrics/index.ts";

/** The bucket bounds of etcd's `etcd_disk_wal_fsync_duration_seconds`, from 1 ms to 8 s. */
const boundsSeconds = Array.from({ length: 14 }, (_, exponent) => 2 ** exponent / 1_000);

/** Timestamps are Unix milliseconds, because threads share no monotonic clock. 0 means unset. */
const cells = { begunAt: 0, count: 1, sumMs: 2, averageMs: 3, stallAt: 4, stallMs: 5, stallBeforeAt: 6, buckets: 7 };

/** A sync that takes this long, half of a node lease, counts as a stall. */
const stallMs = 2_000;
/** One stall may be a pause of the whole machine. Two within this window indicate a slow disk. */
const stallsApartMsMax = 10 * 60_000;
/** The disk counts as slow for this long after its last stall. */
const stallAgeMsMax = 2 * 60_000;
/** At this average, a chain of a few dependent writes takes a second. */
const averageMsMax = 200;
/** Approximate window of the moving average, in syncs. */
const averagedSyncs = 32;

export class FsyncDurations {
  readonly buffer: SharedArrayBuffer;
  readonly #values: Float64Array;

  /** Pass another instance's `buffer` to share its statistics. */
  constructor(buffer = new SharedArrayBuffer(8 * (cells.buckets + boundsSeconds.length))) {
    this.buffer = buffer;
    this.#values = new Float64Array(buffer);
  }

  begin(nowMs: number): void {
    this.#values[cells.begunAt] = nowMs;
  }

  end({ nowMs, tookMs }: { readonly nowMs: number; readonly tookMs: number }): void {
    const values = this.#values;
    values[cells.begunAt] = 0;
    values[cells.count]!++;
    values[cells.sumMs]! += tookMs;
    values[cells.averageMs]! += (Math.min(tookMs, stallMs) - values[cells.averageMs]!) / averagedSyncs;
    for (let index = boundsSeconds.length - 1; index >= 0 && tookMs <= 1_000 * boundsSeconds[index]!; index--)
      values[cells.buckets + index]!++;
    if (tookMs < stallMs) return;
    values[cells.stallBeforeAt] = values[cells.stallAt]!;
    values[cells.stallAt] = nowMs;
    values[cells.stallMs] = tookMs;
  }

  /** Returns a copy, in seconds. */
  histogram(): HistogramData {
    const values = this.#values;
    const buckets = [...values.subarray(cells.buckets)];
    return { bounds: boundsSeconds, buckets, count: values[cells.count]!, sum: values[cells.sumMs]! / 1_000 };
  }

  /**
   * Describes how the disk is too slow, or returns undefined. The text changes as little as possible, because reporting
   * each change causes another write to the slow disk.
   */
  slowness(nowMs: number): string | undefined {
    const read = (cell: keyof typeof cells) => this.#values[cells[cell]]!;
    const ageMs = nowMs - read("stallAt");
    const isRepeated = read("stallBeforeAt") > 0 && read("stallAt") - read("stallBeforeAt") <= stallsApartMsMax;
    if (isRepeated && ageMs >= 0 && ageMs <= stallAgeMsMax)
      return `has stalled repeatedly, the last time for ${Math.round(read("stallMs") / 1_000)} s`;
    if (read("begunAt") > 0 && nowMs - read("begunAt") >= 2 * stallMs) return "does not finish a write";
    return read("averageMs") > averageMsMax ? `takes more than ${averageMsMax} ms for each write` : undefined;
  }
}
