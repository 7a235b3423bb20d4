/** Helpers for tests that look at problems. */
import type { ComponentProblem } from "#api/problems/index.ts";

/** Returns the causes and remedies as one text, for `toContain` and `toMatch`. */
export const diagnosesText = (diagnoses: readonly Pick<ComponentProblem, "detail" | "remedy">[]): string =>
  diagnoses.flatMap(({ detail, remedy }) => [detail ?? [], remedy ?? []].flat()).join(" ");

/** Flattens the problems of `agent status -o json`. */
export const withConsequences = <T extends { readonly consequences?: readonly T[] }>(
  problems: readonly T[],
): readonly T[] => problems.flatMap((problem) => [problem, ...(problem.consequences ?? [])]);
