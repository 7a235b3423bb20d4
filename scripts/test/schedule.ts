/** Decides which jobs run in parallel. */
import type { TestJob, JobStage } from "./plan.ts";

/**
 * Each lane has its own concurrency limit. Tests in namespaces mostly wait for a cluster, and the others are CPU-bound,
 * so running both kinds together keeps the CPUs busy.
 */
const lanes = {
  downloads: "network",
  build: "computing",
  checks: "computing",
  "in process": "computing",
  "as root": "namespaces",
  "end to end": "namespaces",
} as const satisfies Record<JobStage, string>;

export interface JobQueueState {
  /** In start order. */
  readonly waiting: readonly TestJob[];
  readonly running: readonly TestJob[];
  /** Names of the finished jobs. */
  readonly ended: ReadonlySet<string>;
  /** Several processes wait for each CPU. Another cluster would then make the running ones miss their deadlines. */
  readonly isOverloaded?: boolean;
}

/**
 * Returns the next job that may start, or undefined. Exclusive jobs run last. `width` is the per-lane limit. When no
 * CPU-bound job is left, more tests in namespaces run at once, as long as the CPUs keep up.
 */
export function nextJob({ waiting, running, ended, isOverloaded }: JobQueueState, width: number): TestJob | undefined {
  const ordinary = waiting.filter((job) => !job.isExclusive);
  if (ordinary.length === 0) return running.length === 0 ? waiting[0] : undefined;
  const isComputing = [...ordinary, ...running].some(({ stage }) => lanes[stage] === "computing");
  const limit = isComputing || isOverloaded ? width : 2 * width;
  return ordinary.find(
    ({ stage, needs }) =>
      needs.every((name) => ended.has(name)) &&
      running.filter((other) => lanes[other.stage] === lanes[stage]).length < limit,
  );
}
