export type { Language } from "../languages/index.ts";
export { type Patch, restartPatch } from "./changes.ts";
export { sortedBy } from "./filter.ts";
export { approximateDuration, formatCores, quantityToNumber } from "./format.ts";
export { isNonRetryableError, type ListState } from "./live-list.ts";
export { wellKnownResources, type Resource } from "./resources.ts";
export { type FeaturePageRef, formatRoute, isNamespace, type PageRef, type TabName } from "./routes.ts";
export {
  isPodCompleted,
  abbreviateDigests,
  imagesOf,
  lastSeenMs,
  nodeState,
  podState,
  type StatusTone,
  type Workload,
  type WorkloadState,
  workloadSummary,
} from "./summaries.ts";
export { ingressRoutesOf, withoutVirtualIps } from "./topology.ts";
export { requestsOf, sumCpuAndMemory } from "./usage.ts";
export { escapeRegExp, type LogSearchResult, logSourceLabels, printableLogText, sortableTimeOf } from "./log-lines.ts";
