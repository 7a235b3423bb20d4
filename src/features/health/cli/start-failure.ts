import type { ProblemCatalog } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { healthProblemDefinitions } from "../problems/index.ts";

const startFailures: ReadonlySet<string> = new Set<keyof typeof healthProblemDefinitions>([
  "ImageNotPulled",
  "ImagePullRateLimited",
  "ContainerConfigInvalid",
  "ContainerNotStarted",
  "UlimitTooHigh",
  "ContainerNotCreated",
  "ImageNotPresent",
  "ImageNameInvalid",
  "ConfigMapMissing",
  "SecretMissing",
  "ConfigKeyMissing",
  "ContainerMayRunAsRoot",
  "CommandMalformed",
  "CommandInVolume",
  "CommandNotExecutable",
  "CommandFormatUnknown",
  "InterpreterMissing",
  "CommandNotInPath",
  "MountPathConflict",
  "MemoryUnitWrong",
  "PodOutOfMemory",
]);

/** Returns the reason why a container of the pod cannot start, or undefined if waiting may help. */
export function findStartFailure(catalog: ProblemCatalog, pod: Pod): string | undefined {
  const problems = catalog.find({ pods: [pod] }, { nowMs: Date.now(), graceMs: Infinity });
  const problem = problems.find(({ code }) => startFailures.has(code));
  if (problem === undefined) return undefined;

  const { what, remedy } = catalog.explain(problem);
  return [what, problem.detail && `${problem.detail}.`, remedy].filter(Boolean).join(" ");
}
