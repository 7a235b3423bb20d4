/** Compiles MutatingAdmissionPolicies and applies them to objects. */
import {
  ApiError,
  applyAdmissionPatch,
  applyWithoutOwner,
  type FieldError,
  type KubeObject,
  PatchError,
  resolveStructType,
  type TypeReference,
} from "#api/index.ts";
import type { MutatingAdmissionPolicySpec, Mutation } from "#api/types/admissionregistration.v1.ts";
import {
  applyConfigurationType,
  checkStructNames,
  dynType,
  EvaluationError,
  jsonPatchType,
  listType,
  OutOfBudgetError,
  SharedCostBudget,
  StructValue,
  toJson,
  type CelValue,
  type CelVariables,
} from "#api/cel/index.ts";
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
import { compileMatchConditions, type MatchConditions } from "./match-conditions.ts";
import { collectItemErrors, compileErrorsOf } from "./problems.ts";
import { objectToCelValue } from "./object-value.ts";

interface CompiledMutation {
  readonly patchType: string;
  readonly expression: CompiledExpression;
}

export interface CompiledMutatingPolicy {
  readonly conditions: MatchConditions;
  readonly composition: CompositedVariables;
  readonly mutations: readonly CompiledMutation[];
}

export function compileMutatingPolicy(spec: Partial<MutatingAdmissionPolicySpec>): CompiledMutatingPolicy {
  const scope: PolicyScope = spec.paramKind ? { params: dynType } : {};
  const composition = compileVariables(spec.variables, scope);
  const environment = policyEnvironmentOf({ ...composition.scope, isMutation: true });
  return {
    conditions: compileMatchConditions(spec.matchConditions, policyEnvironmentOf(scope)),
    composition,
    mutations: (spec.mutations ?? []).map(({ patchType, jsonPatch, applyConfiguration }: Partial<Mutation>) => {
      const isPatch = patchType === "JSONPatch";
      const text = (isPatch ? jsonPatch : applyConfiguration)?.expression ?? "";
      const returns = isPatch ? listType(jsonPatchType) : applyConfigurationType;
      return { patchType: patchType ?? "", expression: compileExpression(text, environment, [returns]) };
    }),
  };
}

export function mutatingPolicyProblems({
  conditions,
  composition,
  mutations,
}: CompiledMutatingPolicy): readonly FieldError[] {
  return [
    ...collectItemErrors(conditions, "spec.matchConditions", (each, path) =>
      compileErrorsOf(`${path}.expression`, each),
    ),
    ...collectItemErrors([...composition.variables.values()], "spec.variables", (each, path) =>
      compileErrorsOf(`${path}.expression`, each),
    ),
    ...collectItemErrors(mutations, "spec.mutations", ({ patchType, expression }, path) =>
      compileErrorsOf(
        `${path}.${patchType === "JSONPatch" ? "jsonPatch" : "applyConfiguration"}.expression`,
        expression,
      ),
    ),
  ];
}

export interface MutationResult {
  readonly object: KubeObject;
  readonly failures: readonly string[];
}

/** Applies the mutations in order, yielding between them. `finish` applies defaults after each one. */
export function* applyMutations(
  { mutations, composition }: CompiledMutatingPolicy,
  original: KubeObject,
  of: {
    readonly variables: CelVariables;
    readonly type: TypeReference;
    readonly finish: (object: KubeObject) => void;
  },
): Coroutine<MutationResult> {
  const failures: string[] = [];
  let object = original;
  for (const mutation of mutations) {
    const outside: CelVariables = Object.create(of.variables, { object: { value: objectToCelValue(object, of.type) } });
    const budget = new SharedCostBudget();
    try {
      const value = evaluateExpression(
        mutation.expression,
        withCompositedVariables(composition, outside, budget),
        budget,
      );
      const next = changed(object, value, mutation, of.type);
      if (next === undefined) continue;
      of.finish(next);
      object = next;
    } catch (error) {
      if (error instanceof OutOfBudgetError) failures.push(outOfBudgetMessage);
      else if (error instanceof ExpressionError || error instanceof EvaluationError) failures.push(error.message);
      else throw error;
    }
    if (budget.takePause()) yield;
  }
  return { object, failures };
}

/** Returns undefined, leaving the object unchanged, if a JSON patch `test` operation fails. */
function changed(
  object: KubeObject,
  value: CelValue,
  { patchType }: CompiledMutation,
  type: TypeReference,
): KubeObject | undefined {
  const isPatch = patchType === "JSONPatch";
  try {
    return isPatch ? patched(object, value as readonly StructValue[], type) : merged(object, value, type);
  } catch (error) {
    if (!(error instanceof PatchError || error instanceof ApiError)) throw error;
    throw new ExpressionError(`${isPatch ? "JSON Patch" : "error applying patch"}: ${error.message}`);
  }
}

function patched(object: KubeObject, operations: readonly StructValue[], type: TypeReference): KubeObject | undefined {
  for (const operation of operations) {
    const value = operation.get("value");
    if (value instanceof StructValue) checkStructNames(value, value.typeName);
  }
  return applyAdmissionPatch(object, toJson(operations) as readonly unknown[], type);
}

function merged(object: KubeObject, value: CelValue, type: TypeReference): KubeObject {
  checkStructNames(value);
  const { apiVersion, kind } = object;
  return applyWithoutOwner(object, { ...(toJson(value) as object), apiVersion, kind }, resolveStructType(type));
}
