/**
 * The workloads of upstream's scheduler_perf: nodes, initial pods, measured pods and churn. Sizes and floors are from
 * the large variants. A floor is the throughput below which upstream's CI fails. The files correspond to upstream's
 * directories.
 */
import { affinityWorkloads } from "./affinity.ts";
import { deviceWorkloads } from "./dra.ts";
import { miscWorkloads } from "./misc.ts";
import { spreadingWorkloads } from "./spreading.ts";
import { volumeWorkloads } from "./volumes.ts";
import type { SchedulerWorkload } from "./workload.ts";

export const schedulerWorkloads: readonly SchedulerWorkload[] = [
  ...miscWorkloads,
  ...affinityWorkloads,
  ...spreadingWorkloads,
  ...volumeWorkloads,
  ...deviceWorkloads,
];
