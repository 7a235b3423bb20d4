export type { Language } from "../languages/index.ts";
export { type Patch, restartPatch, specPatch } from "./changes.ts";
export { sortedBy } from "./filter.ts";
export { amountOf } from "./format.ts";
export { isRefusal, type ListState } from "./live-list.ts";
export { known, type Resource } from "./resources.ts";
export { type FeaturePageRef, isNamespace, type TabName } from "./routes.ts";
export {
  hasEnded,
  imagesOf,
  nodeState,
  podState,
  templateOf,
  type Tone,
  type Workload,
  workloadOfPod,
  type WorkloadState,
  workloadSummary,
} from "./summaries.ts";
export { routesOf } from "./topology.ts";
export { requestsOf, sumOf } from "./usage.ts";
