import { expect, test } from "bun:test";
import { formatTime } from "#api/index.ts";
import type { CronJob, CronJobSpec, CronJobStatus, Job } from "#api/types/batch.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { planCronJob } from "./plan.ts";

const jobSpec = { template: { spec: { containers: [] } } };
const scheduledAt = "batch.kubernetes.io/cronjob-scheduled-timestamp";
const at = (time: string): number => Date.parse(`2026-12-17T${time}Z`);

const cronJob = (spec: Partial<CronJobSpec> = {}, status: CronJobStatus = {}): CronJob => ({
  apiVersion: "batch/v1",
  kind: "CronJob",
  metadata: { name: "c", namespace: "default", uid: "uid-c", creationTimestamp: "2026-12-17T10:00:30Z" },
  spec: {
    schedule: "*/10 * * * *",
    jobTemplate: { metadata: { labels: { a: "b" } }, spec: { template: {} } },
    ...spec,
  },
  status,
});

function job(time: string, end?: "Complete" | "Failed"): Job {
  const minutes = at(time) / 60_000;
  const conditions = end ? [{ type: end, status: "True", lastTransitionTime: formatTime(at(time) + 5_000) }] : [];
  return {
    metadata: {
      name: `c-${minutes}`,
      namespace: "default",
      uid: `uid-${time}`,
      annotations: { [scheduledAt]: formatTime(at(time)) },
    },
    spec: jobSpec,
    status: { startTime: formatTime(at(time)), conditions },
  };
}

const jobFor = (time: string): string => `c-${at(time) / 60_000}`;

test("creates a due Job named after its scheduled time, and requeues for the next run", () => {
  const early = planCronJob({ cronJob: cronJob(), jobs: [], nowMs: at("10:09:59") });
  expect(early).toMatchObject({ create: undefined, requeueAfterMs: 1_000 });
  const due = planCronJob({ cronJob: cronJob(), jobs: [], nowMs: at("10:10:01") });
  expect(due.create!.metadata).toMatchObject({
    name: jobFor("10:10:00"),
    labels: { a: "b" },
    annotations: { "batch.kubernetes.io/cronjob-scheduled-timestamp": "2026-12-17T10:10:00Z" },
  });
  expect(due.status.lastScheduleTime).toBe("2026-12-17T10:10:00Z");
  const after = planCronJob({ cronJob: cronJob({}, due.status), jobs: [job("10:10:00")], nowMs: at("10:10:02") });
  expect(after).toMatchObject({ create: undefined, requeueAfterMs: at("10:20:00") - at("10:10:02") });
});

test("only the most recent missed schedule runs, if it is within startingDeadlineSeconds", () => {
  const nowMs = at("15:33:00");
  expect(planCronJob({ cronJob: cronJob(), jobs: [], nowMs }).create!.metadata.name).toBe(jobFor("15:30:00"));
  const late = planCronJob({ cronJob: cronJob({ startingDeadlineSeconds: 60 }), jobs: [], nowMs });
  expect(late.create).toBeUndefined();
  expect(late.events.map((each) => each.reason)).toEqual(["MissSchedule"]);
});

test("Jobs are still scheduled after the clock moves backward", () => {
  const future = cronJob({}, { lastScheduleTime: "2028-01-01T00:00:00Z" });
  expect(planCronJob({ cronJob: future, jobs: [], nowMs: at("10:12:00") }).create).toBeUndefined();
  const { create, status } = planCronJob({ cronJob: future, jobs: [], nowMs: at("10:20:00") });
  expect([create!.metadata.name, status.lastScheduleTime]).toEqual([jobFor("10:20:00"), "2026-12-17T10:20:00Z"]);
});

test("a Job that is not yet in the CronJob status is not duplicated", () => {
  const plan = planCronJob({ cronJob: cronJob(), jobs: [job("10:10:00")], nowMs: at("10:10:05") });
  expect(plan.create).toBeUndefined();
  expect(plan.status.lastScheduleTime).toBe("2026-12-17T10:10:00Z");
});

test("the concurrency policy allows, forbids or replaces a running Job", () => {
  const run = (concurrencyPolicy: "Allow" | "Forbid" | "Replace") => {
    const jobs = [job("10:10:00")];
    const status = { lastScheduleTime: "2026-12-17T10:10:00Z" };
    const plan = planCronJob({ cronJob: cronJob({ concurrencyPolicy }, status), jobs, nowMs: at("10:20:00") });
    return [plan.create !== undefined, plan.replace.length, plan.status.active?.length ?? 0];
  };
  expect(run("Allow")).toEqual([true, 0, 1]);
  expect(run("Forbid")).toEqual([false, 0, 1]);
  expect(run("Replace")).toEqual([true, 1, 0]);
});

test("emits JobStuck when a Job blocks the schedule for an hour and three times as long as earlier Jobs", () => {
  const reasonsAt = (time: string, jobs: readonly Job[], spec: Partial<CronJobSpec> = {}) => {
    const forbidding = cronJob({ concurrencyPolicy: "Forbid", ...spec }, { lastScheduleTime: "2026-12-17T11:00:00Z" });
    const plan = planCronJob({ cronJob: forbidding, jobs: [...jobs, job("11:00:00")], nowMs: at(time) });
    return plan.events.map(({ reason }) => reason);
  };
  const slow = job("10:50:00", "Complete");
  slow.status!.startTime = "2026-12-17T10:10:00Z";
  expect(reasonsAt("11:59:00", [])).not.toContain("JobStuck");
  expect(reasonsAt("12:00:00", [])).toContain("JobStuck");
  expect(reasonsAt("12:05:00", [], { startingDeadlineSeconds: 10 })).toContain("JobStuck");
  expect(reasonsAt("12:59:00", [slow])).not.toContain("JobStuck");
  expect(reasonsAt("13:01:00", [slow])).toContain("JobStuck");
  expect(reasonsAt("13:01:00", [], { schedule: "0 11 * * *" })).toEqual([]);
  expect(reasonsAt("13:01:00", [], { concurrencyPolicy: "Allow" })).toEqual([]);
});

test("keeps finished Jobs up to the history limits, and reports their results", () => {
  const times = ["10:10:00", "10:20:00", "10:30:00", "10:40:00"];
  const jobs = [...times.map((time) => job(time, "Complete")), job("10:50:00", "Failed"), job("11:00:00", "Failed")];
  const active = [{ name: jobFor("10:40:00"), uid: "uid-10:40:00" }];
  const status = { lastScheduleTime: "2026-12-17T11:00:00Z", active };
  const plan = planCronJob({ cronJob: cronJob({ suspend: true }, status), jobs, nowMs: at("11:05:00") });
  expect(plan.remove.map((each) => each.metadata.name)).toEqual([jobFor("10:10:00"), jobFor("10:50:00")]);
  expect(plan.status).toEqual({ ...status, active: undefined, lastSuccessfulTime: "2026-12-17T10:40:05Z" } as never);
  expect(plan.events.map((each) => each.message)).toEqual([
    `Saw completed job: ${jobFor("10:40:00")}, condition: Complete`,
  ]);
});

test.each(["Forbid", "Replace"] as const)("%s does not apply to a manual run", (concurrencyPolicy) => {
  const jobs = [{ metadata: namespacedMeta({ name: "manual", uid: "manual" }), spec: jobSpec }];
  const plan = planCronJob({ cronJob: cronJob({ concurrencyPolicy }), jobs, nowMs: at("10:10:00") });
  expect([plan.create?.metadata.name, plan.replace, plan.status.active]).toEqual([jobFor("10:10:00"), [], undefined]);
});

test.each([
  ["59 23 31 2 *", "InvalidSchedule"],
  ["* * * * *", "TooManyMissedTimes"],
])("the schedule %s causes the warning %s", (schedule, reason) => {
  expect(planCronJob({ cronJob: cronJob({ schedule }), jobs: [], nowMs: at("12:00:00") }).events).toMatchObject([
    { reason },
  ]);
});

test("an @every interval counts from the previous run", () => {
  const plan = (time: string) =>
    planCronJob({ cronJob: cronJob({ schedule: "@every 5m" }), jobs: [], nowMs: at(time) });
  expect(plan("10:04:30").requeueAfterMs).toBe(60_000);
  expect(plan("10:32:00").status.lastScheduleTime).toBe("2026-12-17T10:30:30Z");
});

test("a Job's scheduled time is written in the CronJob's time zone", () => {
  const { create } = planCronJob({
    cronJob: cronJob({ timeZone: "America/St_Johns" }),
    jobs: [],
    nowMs: at("10:10:00"),
  });
  expect(create!.metadata.annotations).toEqual({ [scheduledAt]: "2026-12-17T06:40:00-03:30" });
});
