import { writeFileSync } from "node:fs";

/**
 * Sets how early the kernel ends this process when memory is short: from -1000 (never) to 1000 (first). Does nothing
 * where that is not allowed, as without root or in some containers.
 */
export function setOutOfMemoryScore(score: number): void {
  try {
    writeFileSync("/proc/self/oom_score_adj", String(score));
  } catch {
    // The score stays as it was inherited.
  }
}
