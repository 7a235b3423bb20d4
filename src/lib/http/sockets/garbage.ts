/**
 * Collects garbage from unauthenticated clients early. Each read allocates buffers, and on a host with plenty of memory
 * the engine lets the heap double before it frees them.
 */

const bytesMin = 6 * 1024 * 1024;
/** A collection takes longer with a larger heap, so it then runs less often. */
const shareOfHeap = 0.1;

let countedBytes = 0;
let dueBytes = bytesMin;

/** Reports bytes that were allocated for an unauthenticated client. May block for a full collection. */
export function trackGcPressure(bytes: number): void {
  countedBytes += bytes;
  if (countedBytes < dueBytes) return;
  countedBytes = 0;
  Bun.gc(true);
  dueBytes = Math.max(bytesMin, process.memoryUsage().heapUsed * shareOfHeap);
}
