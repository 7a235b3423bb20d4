/** `matchConditions` of webhooks and policies, which exclude requests that the rules match. */
import {
  SharedCostBudget,
  boolType,
  type CelEnvironment,
  OutOfBudgetError,
  type CelVariables,
} from "#api/cel/index.ts";
import type { MatchCondition } from "#api/types/admissionregistration.v1.ts";
import {
  compileExpression,
  type CompiledExpression,
  ExpressionError,
  outOfBudgetMessage,
  type Coroutine,
  evaluateExpression,
} from "./expression.ts";

export type MatchConditions = readonly CompiledExpression[];

/** A quarter of a policy's budget. */
const limits = { cost: 2_500_000, steps: 2_500_000 };

export const compileMatchConditions = (
  conditions: readonly MatchCondition[] | undefined,
  environment: CelEnvironment,
): MatchConditions =>
  (conditions ?? []).map(({ expression }) => compileExpression(expression, environment, [boolType]));

/**
 * All conditions must be true. If one is false, the result is false, even if others fail. Otherwise failures are thrown
 * as ExpressionError. With the failure policy Ignore, a failure means false.
 */
export function* conditionsMatch(
  conditions: MatchConditions,
  variables: CelVariables,
  failurePolicy: string | undefined,
): Coroutine<boolean> {
  const budget = new SharedCostBudget(limits);
  const failures: string[] = [];
  for (const condition of conditions) {
    if (budget.takePause()) yield;
    try {
      if (evaluateExpression(condition, variables, budget) !== true) return false;
    } catch (error) {
      if (error instanceof OutOfBudgetError) {
        failures.splice(0, Infinity, outOfBudgetMessage);
        break;
      }
      if (!(error instanceof ExpressionError)) throw error;
      failures.push(error.message);
    }
  }
  if (failures.length === 0) return true;
  if (failurePolicy === "Ignore") return false;
  throw new ExpressionError(failures.length === 1 ? failures[0] : `[${failures.join(", ")}]`);
}
