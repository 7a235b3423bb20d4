/** Runs jobs in parallel, and prints their progress and the summary. */
import { availableParallelism, loadavg } from "node:os";
import { styleText } from "node:util";
import type { CpuTimes } from "./cpu-times.ts";
import { executeJob, type ExecuteJobOptions, executionFromOutcome } from "./execute.ts";
import type { TestResultCache } from "./result-cache.ts";
import { failedOutcome } from "./outcome.ts";
import type { TestJob } from "./plan.ts";
import { nextJob } from "./schedule.ts";
import { type Colorize, progressLine, type JobResult, summarizeJobs } from "./summary.ts";

export interface RunOptions extends Omit<ExecuteJobOptions, "signal"> {
  /** Maximum number of concurrent jobs per lane (see schedule.ts). */
  readonly width: number;
  /** Lines for the summary. */
  readonly notes: readonly string[];
  readonly journal?: TestResultCache;
  readonly saveCpuTimes?: (times: CpuTimes) => void;
}

export const defaultJobConcurrency = Math.min(availableParallelism() + 1, 8);

const paint: Colorize = (colour, text) =>
  process.stdout.isTTY && !process.env.NO_COLOR ? styleText(colour, text) : text;

/** Returns whether the run passed. */
export async function runJobs(jobs: readonly TestJob[], options: RunOptions): Promise<boolean> {
  const startMs = performance.now();
  const now = (): number => (performance.now() - startMs) / 1000;
  const waiting = new Set(jobs);
  const running = new Map<TestJob, Promise<void>>();
  const results: JobResult[] = [];
  // Ctrl-C reaches the jobs directly. A signal sent only to this process would leave their clusters running.
  const termination = new AbortController();
  process.on("SIGTERM", () => {
    termination.abort();
    process.exit(143);
  });

  async function run(job: TestJob): Promise<void> {
    const start = now();
    const broken = results.find((other) => job.needs.includes(other.job.name) && other.outcome.failures.length > 0);
    const { outcome, output, cpuSeconds, cpuSecondsByFile } = broken
      ? executionFromOutcome(failedOutcome(job.name, `the job did not run, because "${broken.job.name}" has failed`))
      : await executeJob(job, { ...options, signal: termination.signal });
    const result = { job, outcome, start, end: now(), cpuSeconds };
    results.push(result);
    if (job.work.type === "tests") options.journal?.record(job.work.files, outcome);
    if (outcome.passed > 0) options.saveCpuTimes?.(cpuSecondsByFile ?? { [job.name]: cpuSeconds });
    if (outcome.failures.length > 0 && !options.isVerbose) console.log(output.trimEnd());
    console.log(progressLine(result, { done: results.length, total: jobs.length }, paint));
  }

  while (waiting.size + running.size > 0) {
    const ended = new Set(results.map(({ job }) => job.name));
    const isOverloaded = loadavg()[0]! > 3 * availableParallelism();
    const job = nextJob({ waiting: [...waiting], running: [...running.keys()], ended, isOverloaded }, options.width);
    if (job === undefined) {
      await Promise.race(running.values());
      continue;
    }
    waiting.delete(job);
    running.set(
      job,
      run(job).finally(() => running.delete(job)),
    );
  }

  // Tests excluded by a name pattern count as skipped, so a filtered run cannot enforce the CI skip list.
  const isCi = process.env.CI === "true" && options.testArguments.length === 0;
  const { text, hasPassed } = summarizeJobs(results, { isCi, notes: options.notes, paint });
  console.log(text);
  return hasPassed;
}
