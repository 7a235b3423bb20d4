export { startScheduler, type Scheduler, type SchedulerOptions, type SchedulerStats } from "./scheduler.ts";
export {
  parseSchedulerConfiguration,
  SchedulerConfigurationError,
  type SchedulerConfiguration,
} from "./configuration/configuration.ts";
export {
  explainPod,
  planPods,
  type NodeExplanation,
  type PlannedPod,
  type PlannedPods,
  type PodExplanation,
} from "./explain/explain.ts";
export type { SchedulerProfile } from "./configuration/profile.ts";
export { watchSchedulerSnapshot, takeSnapshot } from "./explain/take-snapshot.ts";
export { planReplacementPodNodes } from "./explain/replacements.ts";
export { planVolumeMove } from "./explain/volume-move.ts";
export { SchedulingSimulator } from "./explain/simulator.ts";
export { withPlannedStorage } from "./explain/planned-storage.ts";
export { SchedulerMetrics } from "./metrics.ts";
