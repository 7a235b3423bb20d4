/** Runs test examples: one expression per line. */
import { CostBudget, type CelType, compileCel, dynType, evaluateCel, fromJson, kubernetesFunctions } from "./index.ts";
import type { CelValue } from "./values.ts";

const steps = 1_000_000;

/** Returns the result of an expression, `error: …` if it failed, or the first line of the compile error. */
export function evaluateExample(expression: string, json: Readonly<Record<string, unknown>> = {}): CelValue {
  const variables = Object.fromEntries(Object.keys(json).map((name) => [name, dynType as CelType]));
  const { program, text } = compileCel(expression, { variables, functions: kubernetesFunctions });
  if (!program) return text.split("\n")[0];
  const values = Object.entries(json).map(([name, value]) => [name, fromJson(value, dynType)] as const);
  try {
    return evaluateCel(program, Object.fromEntries(values), new CostBudget(steps));
  } catch (error) {
    return `error: ${(error as Error).message}`;
  }
}

/**
 * Runs one example per line: an expression that must be true, or `expression → error`. Returns the failing examples.
 */
export function failingExamples(text: string, json: Readonly<Record<string, unknown>> = {}): readonly unknown[] {
  const examples = text.split("\n").filter((line) => line.trim() !== "");
  return examples.flatMap((line) => {
    const [expression = "", failure] = line.split("→").map((part) => part.trim());
    const result = evaluateExample(expression, json);
    return result === (failure ?? true) ? [] : [{ expression, result }];
  });
}
