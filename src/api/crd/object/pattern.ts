/** Matches the `pattern` of a schema. */
import { type CostBudget, OutOfBudgetError, PatternError, Regex } from "#api/cel/index.ts";
import type { Schema } from "../schema.ts";

const compiled = new WeakMap<Schema, Regex>();

/** Nothing matches once the budget is exhausted. The pattern's syntax was checked when the CRD was written. */
export function matchesPattern(schema: Schema, text: string, budget: CostBudget): boolean {
  if (budget.left < 0) return false;
  let regex = compiled.get(schema);
  if (regex === undefined) compiled.set(schema, (regex = new Regex(schema.pattern!)));
  try {
    return regex.test(text, budget);
  } catch (error) {
    if (error instanceof OutOfBudgetError) return false;
    throw error;
  }
}

export function patternProblem(pattern: string): string | undefined {
  try {
    void new Regex(pattern);
    return undefined;
  } catch (error) {
    if (error instanceof PatternError) return error.message;
    throw error;
  }
}
