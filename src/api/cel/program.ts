/** Compilation and evaluation of expressions. */
import { typeCheck } from "./checker.ts";
import type { CelEnvironment } from "./environment.ts";
import { formatIssues, type CelIssue, OutOfBudgetError, CelSyntaxError } from "./errors.ts";
import { type Evaluate, planEvaluation, type CelVariables } from "./evaluator.ts";
import { parseCel } from "./parser.ts";
import type { CelType } from "./types.ts";
import { CostBudget, type CelValue } from "./values.ts";

export interface CelProgram {
  readonly expression: string;
  readonly type: CelType;
  readonly run: Evaluate;
}

export type CelCompileResult =
  | { readonly program: CelProgram; readonly issues?: undefined; readonly text?: undefined }
  /** `text` contains all issues with their lines, in upstream's format. */
  | { readonly program?: undefined; readonly issues: readonly CelIssue[]; readonly text: string };

export function compileCel(expression: string, environment: CelEnvironment): CelCompileResult {
  try {
    const tree = parseCel(expression);
    const checked = typeCheck(tree, environment);
    if (checked.issues.length > 0) return failed(expression, checked.issues);
    return { program: { expression, type: checked.type, run: planEvaluation(tree, checked) } };
  } catch (error) {
    if (error instanceof CelSyntaxError) return failed(expression, [{ at: error.at, message: error.message }]);
    throw error;
  }
}

const failed = (expression: string, issues: readonly CelIssue[]): CelCompileResult => ({
  issues,
  text: formatIssues(expression, issues),
});

/** Throws EvaluationError if the expression fails for these values, OutOfBudgetError if it takes too long. */
export function evaluateCel(program: CelProgram, variables: CelVariables, budget: CostBudget): CelValue {
  try {
    return program.run({ variables, locals: [], budget });
  } catch (error) {
    // The JavaScript engine throws this for strings and arrays that are too large.
    if (error instanceof RangeError) throw new OutOfBudgetError();
    throw error;
  }
}

const stepsPerPause = 300_000;

/** Upstream's cost limit for a single evaluation of an expression. */
export const expressionCostMax = 1_000_000;

/** A budget for several expressions: by default about 1 s in total and about 0.1 s each. */
export class SharedCostBudget {
  #costLeft: number;
  #stepsLeft: number;
  #spent = 0;
  readonly #stepsOfEach: number;

  constructor({ cost = 10_000_000, steps = 10_000_000, stepsOfEach = 1_000_000 } = {}) {
    this.#costLeft = cost;
    this.#stepsLeft = steps;
    this.#stepsOfEach = stepsOfEach;
  }

  /** After an OutOfBudgetError, this is false if the expression has only exceeded its own limit. */
  get isUsedUp(): boolean {
    return this.#costLeft < 0 || this.#stepsLeft <= 0;
  }

  /**
   * Returns true after about 20 ms of work, and starts a new period. The caller should then yield to other work before
   * the next expression.
   */
  takePause(): boolean {
    if (this.#spent < stepsPerPause) return false;
    this.#spent = 0;
    return true;
  }

  /** Evaluates a program within the shared budget. It can be called while another expression is running. */
  evaluate(program: CelProgram, variables: CelVariables): CelValue {
    const steps = Math.min(this.#stepsLeft, this.#stepsOfEach);
    const budget = new CostBudget(steps, { costMax: Math.min(this.#costLeft, expressionCostMax) });
    try {
      return evaluateCel(program, variables, budget);
    } finally {
      const spent = steps - Math.max(budget.left, 0);
      this.#costLeft -= budget.cost;
      this.#stepsLeft -= spent;
      this.#spent += spent;
    }
  }
}
