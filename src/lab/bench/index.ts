export { type ApiBenchResults, runApiBench } from "./api.ts";
export { barChart, lineCharts } from "./chart.ts";
export { type MillionPodsResults, runMillionPodsBench } from "./million.ts";
export { type ReconcileBenchResults, runReconcileBench } from "./reconcile.ts";
export * from "./report.ts";
export { runSchedulerBench, type SchedulerBenchResults } from "./scheduler/run.ts";
export { runStoreBench } from "./store.ts";
export type { WorkloadSize, SchedulerWorkload } from "./scheduler/workload.ts";
export { schedulerWorkloads } from "./scheduler/workloads.ts";
