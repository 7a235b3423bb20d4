/**
 * Decides when an idle thread should run the garbage collector. The engine collects only after allocations, so data
 * from a burst would stay in memory long after it expires from histories and caches. Pure.
 */

export interface ThreadUsage {
  /** Resident memory of the whole process. */
  readonly processBytes: number;
  readonly heapBytes: number;
  /** Fraction of one core that the process has used since the last check. */
  readonly busyShare: number;
}

export const idleGcIntervalMs = 60_000;
const growthBytesMin = 16 * 1024 * 1024;
/**
 * Number of collections to run after memory has grown. They span the seven minutes within which all data from a burst
 * expires.
 */
const collectionsAfterGrowth = 12;
const busyShareMax = 0.1;
/** A collection pauses the thread, for about 100 ms at this heap size. */
const heapBytesMax = 256 * 1024 * 1024;

export class IdleGcPolicy {
  #leastBytes = 0;
  #left = 0;

  /** Call every `idleGcIntervalMs`. Returns true if the thread should collect garbage now. */
  isDue({ processBytes, heapBytes, busyShare }: ThreadUsage): boolean {
    const hasGrown = processBytes > this.#leastBytes + growthBytesMin;
    if (hasGrown) this.#left = collectionsAfterGrowth;
    if (hasGrown || processBytes < this.#leastBytes) this.#leastBytes = processBytes;
    if (this.#left === 0 || busyShare > busyShareMax || heapBytes > heapBytesMax) return false;
    this.#left -= 1;
    return true;
  }
}
