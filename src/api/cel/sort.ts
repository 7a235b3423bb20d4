import { EvaluationError } from "./errors.ts";
import { type CostBudget, compareValues, typeName, type CelValue } from "./values.ts";

/** Sorts the values by their keys. All keys must have the same type. */
export function sortByKeys(
  pairs: readonly (readonly [key: CelValue, value: CelValue])[],
  budget: CostBudget,
): readonly CelValue[] {
  const type = pairs[0] && typeName(pairs[0][0]);
  if (pairs.some(([key]) => typeName(key) !== type)) {
    throw new EvaluationError("list elements must have the same type");
  }
  budget.spend(pairs.length * Math.log2(pairs.length + 1));
  return pairs.toSorted(([a], [b]) => compareValues(a, b)).map(([, value]) => value);
}
