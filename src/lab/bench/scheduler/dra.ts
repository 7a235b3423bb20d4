/** Workloads with ResourceClaims. */
import { container, initAndMeasuredBatches, workloadSize, type SchedulerWorkload } from "./workload.ts";

export const deviceWorkloads: readonly SchedulerWorkload[] = [
  {
    name: "SchedulingWithResourceClaimTemplate",
    size: workloadSize(500, 2_500, 2_500),
    floorPodsPerSecond: 56,
    devicesPerNode: 10,
    ...initAndMeasuredBatches(() => ({ spec: { containers: [container()] } }), { claimsDevice: true }),
  },
];
