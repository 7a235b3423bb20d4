/** Compiles MutatingAdmissionPolicies and applies them to objects. */
import {
  ApiError,
  applyOperations,
  applyWithoutOwner,
  type FieldError,
  type KubeObject,
  PatchError,
  typeOf,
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
  SharedBudget,
  StructValue,
  toJson,
  type Value,
  type Variables,
} from "#api/cel/index.ts";
import { type Composition, compose, withComposition } from "./composition.ts";
import { environmentOf, type Scope } from "./environment.ts";
import {
  compileExpression,
  type Expression,
  ExpressionError,
  outOfBudgetMessage,
  type Paused,
  run,
} from "./expression.ts";
import { compileMatchConditions, type MatchConditions } from "./match-conditions.ts";
import { eachProblem, problemsOf } from "./problems.ts";
import { objectValue } from "./object-value.ts";

interface CompiledMutation {
  readonly patchType: string;
  readonly expression: Expression;
}

export interface CompiledMutatingPolicy {
  readonly conditions: MatchConditions;
  readonly composition: Composition;
  readonly mutations: readonly CompiledMutation[];
}

export function compileMutatingPolicy(spec: Partial<MutatingAdmissionPolicySpec>): CompiledMutatingPolicy {
  const scope: Scope = spec.paramKind ? { params: dynType } : {};
  const composition = compose(spec.variables, scope);
  const environment = environmentOf({ ...composition.scope, isMutation: true });
  return {
    conditions: compileMatchConditions(spec.matchConditions, environmentOf(scope)),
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
    ...eachProblem(conditions, "spec.matchConditions", (each, path) => problemsOf(`${path}.expression`, each)),
    ...eachProblem([...composition.variables.values()], "spec.variables", (each, path) =>
      problemsOf(`${path}.expression`, each),
    ),
    ...eachProblem(mutations, "spec.mutations", ({ patchType, expression }, path) =>
      problemsOf(`${path}.${patchType === "JSONPatch" ? "jsonPatch" : "applyConfiguration"}.expression`, expression),
    ),
  ];
}

export interface Mutated {
  readonly object: KubeObject;
  readonly failures: readonly string[];
}

/** Applies the mutations in order, yielding between them. `finish` applies defaults after each one. */
export function* mutate(
  { mutations, composition }: CompiledMutatingPolicy,
  original: KubeObject,
  of: {
    readonly variables: Variables;
    readonly type: TypeReference;
    readonly finish: (object: KubeObject) => void;
  },
): Paused<Mutated> {
  const failures: string[] = [];
  let object = original;
  for (const mutation of mutations) {
    const outside: Variables = Object.create(of.variables, { object: { value: objectValue(object, of.type) } });
    const budget = new SharedBudget();
    try {
      const value = run(mutation.expression, withComposition(composition, outside, budget), budget);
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
  value: Value,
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
  return applyOperations(object, toJson(operations) as readonly unknown[], type);
}

function merged(object: KubeObject, value: Value, type: TypeReference): KubeObject {
  checkStructNames(value);
  const { apiVersion, kind } = object;
  return applyWithoutOwner(object, { ...(toJson(value) as object), apiVersion, kind }, typeOf(type));
}
