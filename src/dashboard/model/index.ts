export type { Language } from "../languages/index.ts";
export { type Patch, restartPatch, specPatch } from "./changes.ts";
export { sortedBy } from "./filter.ts";
export { quantityToNumber } from "./format.ts";
export { isNonRetryableError, type ListState } from "./live-list.ts";
export { wellKnownResources, type Resource } from "./resources.ts";
export { type FeaturePageRef, isNamespace, type TabName } from "./routes.ts";
export {
  isPodCompleted,
  abbreviateDigests,
  imagesOf,
  nodeState,
  podState,
  workloadPodTemplate,
  type StatusTone,
  type Workload,
  type WorkloadState,
  workloadSummary,
} from "./summaries.ts";
export { ingressRoutesOf } from "./topology.ts";
export { requestsOf, sumCpuAndMemory } from "./usage.ts";
