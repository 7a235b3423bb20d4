/** Bounds the time spent validating an object, because both the CRD and the object's strings are user-controlled. */
import { CostBudget, SharedCostBudget } from "#api/cel/index.ts";

/** Enough steps for the largest object that fits in a request, given patterns of typical size. */
const patternSteps = 20_000_000;

/** A unit of upstream's cost takes up to three steps when strings are compared, and usually less than one. */
const ruleSteps = { steps: 30_000_000, stepsOfEach: 3_000_000 };

/** Budgets for `tryWithSmallBudget`, each about 20 ms of work. */
const briefPatternSteps = 1_000_000;
const briefRuleSteps = 300_000;

/** The budgets created during `tryWithSmallBudget`. */
let brief: ValidationBudget[] | undefined;

export class ValidationBudget {
  readonly patterns = new CostBudget(brief ? briefPatternSteps : patternSteps);
  readonly rules = new SharedCostBudget(brief ? { steps: briefRuleSteps } : ruleSteps);

  constructor() {
    brief?.push(this);
  }

  get isUsedUp(): boolean {
    return this.patterns.left <= 0 || this.rules.isUsedUp;
  }
}

/** Validates with a small budget. Returns undefined if the budget runs out, because the result would be wrong. */
export function tryWithSmallBudget<T>(validate: () => T): T | undefined {
  const budgets: ValidationBudget[] = [];
  brief = budgets;
  try {
    const result = validate();
    return budgets.some(({ isUsedUp }) => isUsedUp) ? undefined : result;
  } finally {
    brief = undefined;
  }
}
