/** Groups problems by root cause. */
import { getKey } from "#lib/base/index.ts";
import type { ProblemDefinition } from "./definition.ts";
import { bySeverity, type Problem } from "./problem.ts";

export interface RootCauseProblem extends Problem {
  /** The problems caused by this one. Absent if there are none. */
  readonly consequences?: readonly Problem[];
}

/**
 * Returns the root causes, critical ones first. A root cause inherits the severity of its most severe consequence. Each
 * input problem appears exactly once in the result.
 */
export function groupByRootCause(
  problems: readonly Problem[],
  definitions: Readonly<Record<string, ProblemDefinition>>,
): readonly RootCauseProblem[] {
  const byNode = Map.groupBy(problems, nodeOf);
  const isSymptom = ({ code }: Problem) => getKey(definitions, code)?.isSymptom;
  const causesByObject = Map.groupBy(
    problems.filter((each) => !isSymptom(each)),
    objectKeyOf,
  );
  const rootOf = (problem: Problem): Problem => {
    const explanation = isSymptom(problem) && causesByObject.get(objectKeyOf(problem))?.[0];
    if (explanation) return rootOf(explanation);

    const dependsOn = getKey(definitions, problem.code)?.dependsOn ?? [];
    const node = nodeOf(problem);
    if (node === undefined || dependsOn.length === 0) return problem;
    const cause = byNode.get(node)!.find(({ code }) => dependsOn.includes(code));
    return cause === undefined ? problem : rootOf(cause);
  };
  return Array.from(Map.groupBy(problems, rootOf), ([root, all]): RootCauseProblem => {
    const consequences = all.filter((each) => each !== root);
    if (consequences.length === 0) return root;
    const severity = all.some((each) => each.severity === "critical") ? "critical" : "warning";
    return { ...root, severity, consequences };
  }).sort(bySeverity);
}

const nodeOf = ({ node, object }: Problem): string | undefined =>
  node ?? (object.kind === "Node" ? object.name : undefined);

const objectKeyOf = ({ object }: Problem): string => `${object.kind}/${object.namespace}/${object.name}`;
