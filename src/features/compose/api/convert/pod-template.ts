import { type Manifest, podTemplateOf } from "#api/index.ts";
import type { DaemonSet, Deployment } from "#api/types/apps.v1.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import type { PodTemplateSpec } from "#api/types/core.v1.ts";

export const serviceTemplateOf = (workload: Manifest<Deployment | Job | DaemonSet | CronJob>): PodTemplateSpec =>
  podTemplateOf(workload)!;
