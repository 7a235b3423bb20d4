import { hostPathId } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";

export interface PathProblem extends ComponentProblem {
  readonly detail: string;
}

/** A path may not lead to its data, so it must be neither mounted nor copied. */
export class PathError extends Error {
  override readonly name = "PathError";
  readonly problem: PathProblem;

  constructor(problem: PathProblem) {
    super([problem.detail, problem.remedy ?? []].flat().join(". "));
    this.problem = problem;
  }
}

export const formatVolumeAcceptCommand = (nodeName: string, path: string): string =>
  `agent volume accept ${shellQuoteIfNeeded(hostPathId(nodeName, path))}`;
