/** Compiles and evaluates the expressions of policies, with upstream's messages. */
import {
  type SharedCostBudget,
  type CelType,
  compileCel,
  type CelEnvironment,
  EvaluationError,
  formatType,
  OutOfBudgetError,
  type CelProgram,
  type CelValue,
  type CelVariables,
} from "#api/cel/index.ts";

export interface CompiledExpression {
  readonly text: string;
  readonly program: CelProgram | undefined;
  /** Why the expression did not compile, with upstream's message. */
  readonly problem: string | undefined;
}

/** `returns` are the allowed types of the result. An empty list allows any type. */
export function compileExpression(
  source: string | undefined,
  environment: CelEnvironment,
  returns: readonly CelType[],
): CompiledExpression {
  // Validation compiles an object's expressions even if a required one is missing.
  const text = source ?? "";
  const { program, text: issues } = compileCel(text, environment);
  if (!program) return { text, program, problem: `compilation failed: ${issues}` };
  const found = formatType(program.type);
  const wanted = returns.map(formatType);
  if (wanted.length === 0 || wanted.includes(found)) return { text, program, problem: undefined };
  const problem =
    wanted.length === 1
      ? `must evaluate to ${wanted[0]} but got ${found}`
      : `must evaluate to one of [${wanted.join(" ")}] but got ${found}`;
  return { text, program: undefined, problem };
}

/** Throws ExpressionError if the evaluation fails, OutOfBudgetError if the budget is used up. */
export function evaluateExpression(
  { text, program, problem }: CompiledExpression,
  variables: CelVariables,
  budget: SharedCostBudget,
): CelValue {
  if (!program) throw new ExpressionError(`compilation error: ${problem}`);
  try {
    return budget.evaluate(program, variables);
  } catch (error) {
    const isOverOwnLimit = error instanceof OutOfBudgetError && !budget.isUsedUp;
    if (!(error instanceof EvaluationError || isOverOwnLimit)) throw error;
    throw new ExpressionError(`expression '${text}' resulted in error: ${error.message}`);
  }
}

/** A computation that yields periodically to let other work run. */
export type Coroutine<T> = Generator<void, T>;

/** Runs a computation to completion without yielding. Use it only for short computations. */
export function runToCompletion<T>(calculation: Coroutine<T>): T {
  for (;;) {
    const { done, value } = calculation.next();
    if (done) return value;
  }
}

/** An expression failed. The message is part of the response. */
export class ExpressionError extends Error {
  override readonly name = "ExpressionError";
}

/** The message when a policy exceeds its cost budget. */
export const outOfBudgetMessage =
  "validation failed due to running out of cost budget, no further validation rules will be run";
