/** Measures how a function's run time grows with its input size. */
import { threadCpuMs } from "../../support/held.ts";

/** Shorter times are noise, and harmless. */
const noticeableMs = 15;
const factor = 8;
/** Linear growth gives 8, and quadratic growth 64. The margin allows for sorting, memory and garbage collection. */
const growthMax = 32;
const repetitions = 8;

/** Does the work for an input of about `bytes`. */
export type SizedWorkload = (bytes: number) => unknown;

export interface GrowthTimings {
  readonly smallMs: number;
  readonly largeMs: number;
}

/**
 * Returns undefined if the time grows roughly linearly. Measures each size once. If that looks superlinear, takes the
 * best of several runs, since garbage collection can only slow a run down.
 */
export async function superlinearGrowth(work: SizedWorkload, largeBytes: number): Promise<GrowthTimings | undefined> {
  const smallBytes = Math.ceil(largeBytes / factor);
  const measure = async (bytes: number): Promise<number> => {
    const start = threadCpuMs();
    await work(bytes);
    return threadCpuMs() - start;
  };
  let smallMs = await measure(smallBytes);
  let largeMs = await measure(largeBytes);
  for (let count = 0; largeMs >= noticeableMs && largeMs > smallMs * growthMax; count++) {
    if (count === repetitions) return { smallMs, largeMs };
    Bun.gc(true);
    largeMs = Math.min(largeMs, await measure(largeBytes));
    // The first measurement can include JIT compilation. One that is too low would hide nothing.
    smallMs = Math.max(Math.min(smallMs, await measure(smallBytes)), 0.2);
  }
  return undefined;
}
