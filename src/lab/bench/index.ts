export { type ApiFigures, runApi } from "./api.ts";
export { barChart, lineCharts } from "./chart.ts";
export { type MillionFigures, runMillion } from "./million.ts";
export { type ReconcileFigures, runReconcile } from "./reconcile.ts";
export * from "./report.ts";
export { runScheduler, type SchedulerFigures } from "./scheduler/run.ts";
export { runStore } from "./store.ts";
export type { Size, Workload } from "./scheduler/workload.ts";
export { workloads } from "./scheduler/workloads.ts";
