/** The `Problem` type and the rule engine, which also runs in browsers. The rules are in `src/features`. */
export { createProblemCatalog, type ProblemCatalog, type ProblemTexts } from "./catalog.ts";
export type { ProblemScanOptions } from "./find.ts";
export type { RootCauseProblem } from "./causes.ts";
export {
  type ComponentProblem,
  type ComponentProblemCode,
  componentProblemDefinitions,
} from "./component-definitions.ts";
export { nodeDownCodes, type ProblemDefinition, type ProblemText } from "./definition.ts";
export {
  describeEffect,
  effectRankOf,
  effectTexts,
  formatClockTime,
  localTimestampOf,
  selectProblems,
} from "./effects.ts";
export {
  agentCommandFor,
  withDescribeCommand,
  namespacedUidOf,
  eventLastSeen,
  problemObjectOf,
  problemOwnerOf,
  type Problem,
  type ProblemEffect,
  type ProblemObject,
  type ProblemReport,
  type ProblemRule,
  type RuleContext,
  involvedObjectIdOf,
} from "./problem.ts";
export {
  coreProblemSources,
  type CoreClusterState,
  isSourceNeeded,
  problemListSource,
  type LocalNodeState,
  namespacedProblemSource,
  type ProblemSource,
  type ProblemSourcesOf,
  type StoreMember,
} from "./state.ts";
export { FailureTracker } from "./failure-tracker.ts";
export { hasFailedStore } from "./state.ts";
