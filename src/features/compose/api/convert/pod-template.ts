import type { DaemonSet, Deployment } from "#api/types/apps.v1.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import type { PodTemplateSpec } from "#api/types/core.v1.ts";
import { workloadTemplateOf } from "#features/releases/api/index.ts";

export const serviceTemplateOf = (workload: Deployment | Job | DaemonSet | CronJob): PodTemplateSpec =>
  workloadTemplateOf(workload)!;
