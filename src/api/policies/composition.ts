/**
 * `spec.variables` of a policy. Each variable is evaluated once, when an expression uses it, and may use earlier ones.
 */
import {
  type SharedCostBudget,
  type CelType,
  EvaluationError,
  type ObjectType,
  StructValue,
  type CelValue,
  type CelVariables,
} from "#api/cel/index.ts";
import type { Variable } from "#api/types/admissionregistration.v1.ts";
import { policyEnvironmentOf, type PolicyScope } from "./environment.ts";
import { compileExpression, type CompiledExpression, ExpressionError, evaluateExpression } from "./expression.ts";

const typeName = "kubernetes.variables";

export interface CompositedVariables {
  readonly variables: ReadonlyMap<string, CompiledExpression>;
  readonly scope: PolicyScope;
}

export function compileVariables(variables: readonly Variable[] | undefined, scope: PolicyScope): CompositedVariables {
  const compiled = new Map<string, CompiledExpression>();
  const types = new Map<string, CelType>();
  const type: ObjectType = { kind: "object", name: typeName, field: (name) => types.get(name) };
  const composed: PolicyScope = { ...scope, variables: type };
  for (const { name, expression } of variables ?? []) {
    const variable = compileExpression(expression, policyEnvironmentOf(composed), []);
    compiled.set(name, variable);
    types.set(name, variable.program?.type ?? { kind: "dyn" });
  }
  return { variables: compiled, scope: composed };
}

/** Adds the policy's variables to `outside`. Evaluating them consumes `budget`. */
export function withCompositedVariables(
  { variables }: CompositedVariables,
  outside: CelVariables,
  budget: SharedCostBudget,
): CelVariables {
  const all: CelVariables = Object.create(outside, {
    variables: { value: new ComposedVariables(variables, () => all, budget) },
  });
  return all;
}

/** The value of the CEL variable `variables`. `outside` returns all CEL variables, including this one. */
class ComposedVariables extends StructValue {
  readonly typeName = typeName;
  readonly #variables: CompositedVariables["variables"];
  readonly #outside: () => CelVariables;
  readonly #budget: SharedCostBudget;
  readonly #known = new Map<string, CelValue>();

  constructor(variables: CompositedVariables["variables"], outside: () => CelVariables, budget: SharedCostBudget) {
    super();
    this.#variables = variables;
    this.#outside = outside;
    this.#budget = budget;
  }

  get(name: string): CelValue | undefined {
    const known = this.#known.get(name);
    const variable = this.#variables.get(name);
    if (known !== undefined || !variable) return known;
    try {
      const value = evaluateExpression(variable, this.#outside(), this.#budget);
      this.#known.set(name, value);
      return value;
    } catch (error) {
      if (!(error instanceof ExpressionError)) throw error;
      const how = variable.program ? "fails to evaluate" : "fails to compile";
      throw new EvaluationError(`composited variable ${JSON.stringify(name)} ${how}: ${error.message}`);
    }
  }

  fields(): readonly string[] {
    return [...this.#variables.keys()];
  }
}
