import { writeFileSync } from "node:fs";

/**
 * Sets this process's `oom_score_adj`, from -1000 (never killed) to 1000 (killed first). Does nothing if that is not
 * permitted, as without root or in some containers.
 */
export function setOomScoreAdj(score: number): void {
  try {
    writeFileSync("/proc/self/oom_score_adj", String(score));
  } catch {
    // Keep the inherited score.
  }
}
