/** Compiles ValidatingAdmissionPolicies and evaluates them for requests. */
import {
  SharedCostBudget,
  boolType,
  dynType,
  nullType,
  OutOfBudgetError,
  stringType,
  type CelVariables,
} from "#api/cel/index.ts";
import type { FieldError } from "#api/index.ts";
import type { ValidatingAdmissionPolicySpec, Validation } from "#api/types/admissionregistration.v1.ts";
import { type CompositedVariables, compileVariables, withCompositedVariables } from "./composition.ts";
import { policyEnvironmentOf, type PolicyScope } from "./environment.ts";
import {
  compileExpression,
  type CompiledExpression,
  ExpressionError,
  outOfBudgetMessage,
  type Coroutine,
  evaluateExpression,
} from "./expression.ts";
import { compileMatchConditions, conditionsMatch, type MatchConditions } from "./match-conditions.ts";
import { collectItemErrors, compileErrorsOf } from "./problems.ts";

const messageLengthMax = 5 * 1024;

interface CompiledValidation {
  readonly source: Validation;
  readonly rule: CompiledExpression;
  readonly message: CompiledExpression | undefined;
}

export interface CompiledValidatingPolicy {
  readonly failurePolicy: string | undefined;
  readonly conditions: MatchConditions;
  readonly composition: CompositedVariables;
  readonly validations: readonly CompiledValidation[];
  readonly annotations: readonly { readonly key: string; readonly value: CompiledExpression }[];
}

export function compileValidatingPolicy(spec: ValidatingAdmissionPolicySpec): CompiledValidatingPolicy {
  const scope: PolicyScope = spec.paramKind ? { params: dynType } : {};
  const composition = compileVariables(spec.variables, scope);
  const rules = policyEnvironmentOf(composition.scope);
  const messages = policyEnvironmentOf({ ...composition.scope, hasAuthorizer: false });
  return {
    failurePolicy: spec.failurePolicy,
    conditions: compileMatchConditions(spec.matchConditions, policyEnvironmentOf(scope)),
    composition,
    validations: (spec.validations ?? []).map((source) => ({
      source,
      rule: compileExpression(source.expression, rules, [boolType]),
      message: source.messageExpression
        ? compileExpression(source.messageExpression, messages, [stringType])
        : undefined,
    })),
    annotations: (spec.auditAnnotations ?? []).map(({ key, valueExpression }) => ({
      key,
      value: compileExpression(valueExpression, rules, [stringType, nullType]),
    })),
  };
}

export function validatingPolicyProblems(policy: CompiledValidatingPolicy): readonly FieldError[] {
  const { conditions, composition, validations, annotations } = policy;
  return [
    ...collectItemErrors(conditions, "spec.matchConditions", (each, path) =>
      compileErrorsOf(`${path}.expression`, each),
    ),
    ...collectItemErrors([...composition.variables.values()], "spec.variables", (each, path) =>
      compileErrorsOf(`${path}.expression`, each),
    ),
    ...collectItemErrors(validations, "spec.validations", ({ rule, message }, path) => [
      ...compileErrorsOf(`${path}.expression`, rule),
      ...compileErrorsOf(`${path}.messageExpression`, message),
    ]),
    ...collectItemErrors(annotations, "spec.auditAnnotations", ({ value }, path) =>
      compileErrorsOf(`${path}.valueExpression`, value),
    ),
  ];
}

export interface PolicyDenial {
  /** Index of the validation, or 0 for errors in the policy as a whole. */
  readonly index: number;
  readonly message: string;
  readonly reason: string | undefined;
}

export interface PolicyResult {
  readonly denials: readonly PolicyDenial[];
  readonly annotations: readonly { readonly key: string; readonly value: string }[];
  /**
   * Messages from audit annotations that failed to evaluate. They deny the request regardless of the binding's actions.
   */
  readonly annotationFailures: readonly string[];
}

const nothing: PolicyResult = { denials: [], annotations: [], annotationFailures: [] };

/** `variables` holds the request's variables, including `params`. Yields periodically to let other work run. */
export function* evaluateValidatingPolicy(
  policy: CompiledValidatingPolicy,
  variables: CelVariables,
): Coroutine<PolicyResult> {
  const { failurePolicy, conditions } = policy;
  const fails = failurePolicy !== "Ignore";
  const failure = (message: string): PolicyResult =>
    fails ? { ...nothing, denials: [{ index: 0, message, reason: undefined }] } : nothing;
  try {
    if (!(yield* conditionsMatch(conditions, variables, failurePolicy))) return nothing;
    const denials = yield* deny(policy, variables, fails);
    return { ...(yield* annotate(policy, variables, fails)), denials };
  } catch (error) {
    if (error instanceof OutOfBudgetError) return failure(outOfBudgetMessage);
    if (error instanceof ExpressionError) return failure(error.message);
    throw error;
  }
}

function* deny(
  { validations, composition }: CompiledValidatingPolicy,
  outside: CelVariables,
  fails: boolean,
): Coroutine<readonly PolicyDenial[]> {
  const budget = new SharedCostBudget();
  const variables = withCompositedVariables(composition, outside, budget);
  const denials: PolicyDenial[] = [];
  for (const [index, { source, rule, message }] of validations.entries()) {
    if (budget.takePause()) yield;
    try {
      if (evaluateExpression(rule, variables, budget) === true) continue;
    } catch (error) {
      if (!(error instanceof ExpressionError)) throw error;
      if (fails) denials.push({ index, message: error.message, reason: undefined });
      continue;
    }
    const text = message && messageFrom(message, variables, budget);
    const fallback = source.message?.trim() || `failed expression: ${source.expression.trim()}`;
    denials.push({ index, message: text || fallback, reason: source.reason ?? "Invalid" });
  }
  return denials;
}

/** Returns undefined if the expression fails, or if the message is too long or has several lines. */
function messageFrom(
  message: CompiledExpression,
  variables: CelVariables,
  budget: SharedCostBudget,
): string | undefined {
  try {
    const value = evaluateExpression(message, variables, budget);
    const text = typeof value === "string" ? value.trim() : "";
    return text.length > messageLengthMax || text.includes("\n") ? undefined : text;
  } catch (error) {
    if (error instanceof ExpressionError) return undefined;
    throw error;
  }
}

function* annotate(
  { annotations, composition }: CompiledValidatingPolicy,
  outside: CelVariables,
  fails: boolean,
): Coroutine<Omit<PolicyResult, "denials">> {
  if (annotations.length === 0) return nothing;
  const budget = new SharedCostBudget();
  const variables = withCompositedVariables(composition, outside, budget);
  const made: { key: string; value: string }[] = [];
  const annotationFailures: string[] = [];
  for (const { key, value } of annotations) {
    if (budget.takePause()) yield;
    try {
      const found = evaluateExpression(value, variables, budget);
      const text = typeof found === "string" ? found.trim() : "";
      if (text !== "") made.push({ key, value: text });
    } catch (error) {
      if (!(error instanceof ExpressionError)) throw error;
      if (fails) annotationFailures.push(error.message);
    }
  }
  return { annotations: made, annotationFailures };
}
