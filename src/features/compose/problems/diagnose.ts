/** Explains a failed service with the rules of `agent status`. */
import {
  type CoreClusterState,
  coreProblemSources,
  createProblemCatalog,
  type ProblemDefinition,
} from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { healthProblemDefinitions, podProblems } from "#features/health/problems/index.ts";
import { oneLine } from "#lib/base/index.ts";

/** These problems add nothing to the exit code, log or message that Compose prints. */
const redundant: ReadonlySet<string> = new Set<keyof typeof healthProblemDefinitions>([
  "PodCrashing",
  "PodExiting",
  "PodFailed",
  "PodNotReady",
  "PodNotStarted",
  "PodUnschedulable",
  "InitContainerRunning",
  "ProbeFailing",
  "HealthCheckFailing",
]);

const definitions: Readonly<Record<string, ProblemDefinition>> = healthProblemDefinitions;
const catalog = createProblemCatalog<CoreClusterState, string>({
  definitions,
  sources: coreProblemSources,
  rules: [podProblems],
  failureCode: "CheckIncomplete",
  withEffects: (problems) => problems,
});

/** Implements `ProjectHandle.diagnose`. */
export function diagnosePods(pods: readonly Pod[], nowMs: number): readonly string[] {
  return catalog
    .find({ pods }, { nowMs, graceMs: 0 })
    .filter(({ code }) => !redundant.has(code))
    .map((problem) => catalog.explain(problem))
    .map(({ what, remedy }) => oneLine(`${what} ${remedy}`));
}
