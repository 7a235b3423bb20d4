/**
 * Decides when a thread collects its garbage although it allocates nothing. The engine collects only after allocations. So
 * what a burst leaves in histories and caches would stay in memory long after it has expired there. Pure.
 */

export interface ThreadUsage {
  /** `processBytes` is the resident memory of the whole process. */
  readonly processBytes: number;
  readonly heapBytes: number;
  /** `busyShare` is the share of one core that the process has used since the last look. */
  readonly busyShare: number;
}

export const lookIntervalMs = 60_000;
const growthBytesMin = 16 * 1024 * 1024;
/** Nothing that a burst leaves expires later than seven minutes after it. */
const collectionsAfterGrowth = 12;
const busyShareMax = 0.1;
/** A collection stops the thread. With this heap, it takes about a tenth of a second. */
const heapBytesMax = 256 * 1024 * 1024;

export class IdleCollections {
  #leastBytes = 0;
  #left = 0;

  /** The thread calls this once in `lookIntervalMs`, and collects its garbage if the result is true. */
  isDue({ processBytes, heapBytes, busyShare }: ThreadUsage): boolean {
    const hasGrown = processBytes > this.#leastBytes + growthBytesMin;
    if (hasGrown) this.#left = collectionsAfterGrowth;
    if (hasGrown || processBytes < this.#leastBytes) this.#leastBytes = processBytes;
    if (this.#left === 0 || busyShare > busyShareMax || heapBytes > heapBytesMax) return false;
    this.#left -= 1;
    return true;
  }
}
