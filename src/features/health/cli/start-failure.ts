import type { ProblemCatalog } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { healthProblemDefinitions } from "../problems/index.ts";

const startFailures: ReadonlySet<string> = new Set<keyof typeof healthProblemDefinitions>([
  "ImageNotPulled",
  "ContainerConfigInvalid",
  "ContainerNotStarted",
]);

/** Returns the reason why a container of the pod cannot start, or undefined if waiting may help. */
export function findStartFailure(catalog: ProblemCatalog, pod: Pod): string | undefined {
  const problems = catalog.find({ pods: [pod] }, { nowMs: Date.now(), graceMs: Infinity });
  const problem = problems.find(({ code }) => startFailures.has(code));
  return problem && `${catalog.explain(problem).what} ${problem.detail ?? ""}`;
}
