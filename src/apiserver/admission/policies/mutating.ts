/**
 * MutatingAdmissionPolicy: applies policies in sequence, so each sees the changes made by earlier ones.
 *
 * @see k8s.io/apiserver/pkg/admission/plugin/policy/mutating
 */
import { assert, equalJson } from "#lib/base/index.ts";
import { ApiError, type Draft, forbidden, kinds, type KubeObject } from "#api/index.ts";
import type { MutatingAdmissionPolicy, MutatingAdmissionPolicyBinding } from "#api/types/admissionregistration.v1.ts";
import {
  type CompiledMutatingPolicy,
  compileMutatingPolicy,
  conditionsMatch,
  ExpressionError,
  applyMutations,
} from "#api/policies/index.ts";
import { resourceName } from "../../registry/keys.ts";
import { withAuthorizerDecisions } from "../awaited-decisions.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";
import { isStoredKind, typeOfObject } from "../kinds.ts";
import { InvocationRound } from "../reinvocation.ts";
import { runYielding } from "../run-yielding.ts";
import { requestVariables, withParamsVariable } from "../request-variables.ts";
import { convertObject, convertRequest, replaceObjectContent } from "../versioned-request.ts";
import { type BoundPolicy, candidatePolicies, policySources } from "./bound-policies.ts";
import { type PolicyInvocation, policyInvocationsOf } from "./invocations.ts";

type MutatingPolicy = BoundPolicy<
  Draft<MutatingAdmissionPolicy>,
  Draft<MutatingAdmissionPolicyBinding>,
  CompiledMutatingPolicy
>;
type PolicyRun = PolicyInvocation<Draft<MutatingAdmissionPolicyBinding>> & { readonly type: "run" };

export function mutatingPolicies(context: PluginContext): AdmissionPlugin {
  const policies = policySources<
    Draft<MutatingAdmissionPolicy>,
    Draft<MutatingAdmissionPolicyBinding>,
    CompiledMutatingPolicy
  >(context, {
    policies: kinds.mutatingAdmissionPolicies,
    bindings: kinds.mutatingAdmissionPolicyBindings,
    compile: ({ spec }) => compileMutatingPolicy(spec ?? {}),
  });
  return {
    name: "MutatingAdmissionPolicy",
    operations: ["CREATE", "UPDATE", "CONNECT"],
    configure: policies.configure,
    matches: (request) => candidatePolicies(context, policies.of(request), request).length > 0,
    async admit(request, reinvocation) {
      const problems: string[] = [];
      const round = new InvocationRound(reinvocation, policies, request.object);
      for (const each of candidatePolicies(context, policies.of(request), request)) {
        problems.push(...(await applyPolicy(context, each, { request, round })));
      }
      round.end(request.object);
      if (problems.length > 0) throw refusal(request, problems);
    },
  };
}

/** Returns the failures; none with `failurePolicy: Ignore`. */
async function applyPolicy(
  context: PluginContext,
  bound: MutatingPolicy,
  { request, round }: { readonly request: AdmissionRequest; readonly round: InvocationRound },
): Promise<readonly string[]> {
  const { metadata, spec } = bound.policy;
  const name = metadata?.name ?? "";
  const problems: string[] = [];
  for (const invocation of await policyInvocationsOf(context, bound, request)) {
    const binding = invocation.binding?.metadata?.name;
    const by = binding === undefined ? `policy "${name}"` : `policy '${name}' with binding '${binding}'`;
    const fail = (message: string) => problems.push(`${by} denied request: ${message}`);
    if (invocation.type === "misconfigured") {
      fail(invocation.message);
      continue;
    }
    const { namespace = "", name: param = "" } = invocation.param?.metadata ?? {};
    const id = [name, binding, namespace, param].join("/");
    if (!round.isDue(id)) continue;
    const result = await runPolicy(context, bound, invocation, request);
    if (result === undefined) continue;
    result.failures.forEach(fail);
    const { hasChanged } = result;
    round.invoked(id, { hasChanged, isReinvocable: spec?.reinvocationPolicy === "IfNeeded" });
  }
  return spec?.failurePolicy === "Ignore" ? [] : problems;
}

/** Returns undefined if the policy's match conditions are not met. */
async function runPolicy(
  context: PluginContext,
  { policy, compiled }: MutatingPolicy,
  { definition, param }: PolicyRun,
  request: AdmissionRequest,
): Promise<{ readonly hasChanged: boolean; readonly failures: readonly string[] } | undefined> {
  const { subresource } = request;
  const of = { definition, subresource };
  const versioned = await convertRequest(context, request, definition);
  const variables = withParamsVariable(await requestVariables(context, request, versioned), param);
  try {
    const matching = () => conditionsMatch(compiled.conditions, variables, policy.spec?.failurePolicy);
    if (!(await withAuthorizerDecisions(() => runYielding(context, matching())))) return undefined;
  } catch (error) {
    if (!(error instanceof ExpressionError)) throw error;
    return { hasChanged: false, failures: [error.message] };
  }
  const { object } = versioned;
  if (object === undefined) return { hasChanged: false, failures: [] };
  const type = typeOfObject(of);
  assert(type, `no type for ${definition.plural}/${subresource}`);
  const finish = (next: KubeObject) => {
    if (isStoredKind(of)) definition.defaults?.(next);
  };
  const mutated = await withAuthorizerDecisions(() =>
    runYielding(context, applyMutations(compiled, object, { variables, type, finish })),
  );
  const hasChanged = !equalJson(object, mutated.object);
  const back = { from: definition, to: request.definition, subresource };
  if (hasChanged) replaceObjectContent(request.object!, await convertObject(context, mutated.object, back));
  return { hasChanged, failures: mutated.failures };
}

function refusal({ definition, name }: AdmissionRequest, problems: readonly string[]): ApiError {
  const { status } = forbidden(resourceName(definition), name || "Unknown", "admission request denied by policy");
  const causes = problems.map((message) => ({ message }));
  return new ApiError({ ...status, reason: "Invalid", message: problems[0]!, details: { ...status.details, causes } });
}
