/** Scenarios for Jobs and CronJobs. */
import { formatTime } from "#api/index.ts";
import type { CronJobSpec } from "#api/types/batch.v1.ts";
import { indexedJob, job, ownedBy, pod, selector } from "../objects.ts";
import type { ScenarioRun, Scenario } from "../run.ts";

export const jobScenarios: Record<string, Scenario> = {
  async "job-per-index-ignore"(run) {
    await run.create(
      "Job",
      "w",
      indexedJob({
        completions: 1,
        backoffLimitPerIndex: 1,
        podFailurePolicy: { rules: [{ action: "Ignore", onPodConditions: [{ type: "DisruptionTarget" }] }] },
      }),
    );
    await run.start();
    await run.evict(0);
    await run.converge();
    await run.report(0, { exitCode: 1 });
  },

  async "job-per-index-suspend"(run) {
    await run.create("Job", "w", indexedJob({ completions: 1, backoffLimitPerIndex: 1 }));
    await run.start();
    await run.edit("Job", { suspend: true });
    await run.edit("Job", { suspend: false });
    await run.converge();
    await run.report(0, { exitCode: 1 });
  },

  async "job-replacement-policy"(run) {
    await run.create("Job", "w", indexedJob({ completions: 4, parallelism: 1, podReplacementPolicy: "Failed" }));
    await run.start();
    await run.deletePod(0);
    await run.converge();
  },

  async "job-elastic"(run) {
    await run.create("Job", "w", indexedJob({ completions: 4, parallelism: 4 }));
    await run.start();
    await run.report(1, { exitCode: 0 });
    await run.edit("Job", { completions: 2, parallelism: 2 });
    await run.reap();
    await run.report(0, { exitCode: 0 });
  },

  async "job-success-policy"(run) {
    await run.create(
      "Job",
      "w",
      indexedJob({ completions: 3, parallelism: 3, successPolicy: { rules: [{ succeededIndexes: "0" }] } }),
    );
    await run.start();
    await run.report(0, { exitCode: 0 });
    await run.reap();
  },

  async "job-deadline-ttl"(run) {
    await run.create("Job", "w", job());
    await run.start();
    await run.edit("Job", { activeDeadlineSeconds: 1 });
    await run.reap();
    await run.edit("Job", { ttlSecondsAfterFinished: 0 });
  },

  async "job-restarts"(run) {
    await run.create("Job", "w", job({ backoffLimit: 2 }, { restartPolicy: "OnFailure" }));
    for (const restartCount of [1, 2]) await run.report(0, { restartCount });
    await run.reap();
  },

  async "job-delete"(run) {
    await run.create("Job", "w", indexedJob({ completions: 2, parallelism: 2, backoffLimitPerIndex: 1 }));
    await run.start();
    await run.delete("Job", "w", "Foreground");
    await run.reap();
  },

  async "job-orphan"(run) {
    await run.create("Job", "w", job());
    await run.start();
    await run.delete("Job", "w", "Orphan");
  },

  async "cronjob-history"(run) {
    await overdueCronJob(run, { timeZone: "Asia/Seoul" });
    await run.edit("CronJob", { suspend: false });
    await run.report(0, { exitCode: 0 });
    await run.edit("CronJob", { successfulJobsHistoryLimit: 0 });
  },

  async "cronjob-missed"(run) {
    await overdueCronJob(run, { startingDeadlineSeconds: 10 });
    await run.edit("CronJob", { suspend: false });
  },

  async "job-adopt-release"(run) {
    await run.create("Pod", "a", pod({ restartPolicy: "Never" }));
    await run.create("Job", "w", job({ manualSelector: true, selector, completions: 2 }));
    await run.report(0, { exitCode: 0 });
    await run.patchPod(0, { metadata: { labels: { app: "debug" } } });
  },

  async "job-suspend-after-success"(run) {
    await run.create("Job", "w", job({ parallelism: 2 }));
    await run.report(0, { exitCode: 0 });
    await run.edit("Job", { suspend: true });
  },

  async "job-lower-parallelism"(run) {
    await run.create("Job", "w", indexedJob({ completions: 3, parallelism: 3 }));
    for (const index of [2, 1]) await run.report(index, { ready: true });
    await run.edit("Job", { parallelism: 1 });
  },

  async "job-max-failed-indexes"(run) {
    await run.create(
      "Job",
      "w",
      indexedJob({ completions: 3, parallelism: 3, backoffLimitPerIndex: 0, maxFailedIndexes: 0 }),
    );
    await run.start();
    await run.report(0, { exitCode: 1 });
    await run.reap();
  },

  "cronjob-manual-forbid": (run) => manualRun(run, "Forbid"),
  "cronjob-manual-replace": (run) => manualRun(run, "Replace"),
};

/** Creates a CronJob that ran last year, so that exactly one run is due once it is resumed. */
async function overdueCronJob(run: ScenarioRun, spec: Partial<CronJobSpec>): Promise<void> {
  await run.create("CronJob", "w", {
    spec: { schedule: "0 0 1 6 *", suspend: true, jobTemplate: job({ backoffLimit: 0 }), ...spec },
  });
  await run.patch("CronJob", "w/status", { status: { lastScheduleTime: formatTime(run.startMs - 367 * 86_400_000) } });
}

/** A run becomes due while a Job from `kubectl create job --from=cronjob/w` is active. */
async function manualRun(run: ScenarioRun, concurrencyPolicy: "Forbid" | "Replace"): Promise<void> {
  await overdueCronJob(run, { concurrencyPolicy });
  await run.create("Job", "manual", { metadata: ownedBy("CronJob", "w", { controller: true }), ...job() });
  await run.start();
  await run.edit("CronJob", { suspend: false });
}
