/** Determines which bindings apply a policy to a request, and with which parameters. */
import type { KubeObject, ResourceDefinition } from "#api/index.ts";
import { matchRequest, requestNamespaceOf } from "../matching.ts";
import type { AdmissionRequest, PluginContext } from "../plugin.ts";
import type { AdmissionPolicyBinding, BoundPolicy, AdmissionPolicy } from "./bound-policies.ts";
import { PolicyConfigurationError, findParams, paramDefinition } from "./params.ts";

/** One evaluation of a policy, for one binding and one parameter object. */
export type PolicyInvocation<B> =
  | {
      readonly type: "run";
      readonly binding: B;
      /** The resource version that the policy matched. */
      readonly definition: ResourceDefinition;
      /** Undefined for policies without parameters. */
      readonly param: KubeObject | undefined;
    }
  /** The binding is misconfigured or, if `binding` is undefined, the policy is. */
  | { readonly type: "misconfigured"; readonly binding: B | undefined; readonly message: string };

export async function policyInvocationsOf<P extends AdmissionPolicy, B extends AdmissionPolicyBinding>(
  context: PluginContext,
  { policy, criteria, bindings }: BoundPolicy<P, B, unknown>,
  request: AdmissionRequest,
): Promise<readonly PolicyInvocation<B>[]> {
  const definition = await matchRequest(context, criteria, request);
  if (definition === undefined) return [];
  const paramKind = policy.spec?.paramKind;
  const invocations: PolicyInvocation<B>[] = [];
  for (const each of bindings) {
    const { binding } = each;
    const paramRef = binding.spec?.paramRef;
    if ((await matchRequest(context, each.criteria, request)) === undefined) continue;
    let isPolicyValid = false;
    try {
      const kind = paramKind && paramDefinition(context, paramKind);
      isPolicyValid = true;
      const params =
        kind && paramRef ? await findParams(context, kind, paramRef, requestNamespaceOf(request)) : [undefined];
      invocations.push(...params.map((param) => ({ type: "run", binding, definition, param }) as const));
    } catch (error) {
      if (!(error instanceof PolicyConfigurationError)) throw error;
      const message = `failed to configure ${isPolicyValid ? "binding" : "policy"}: ${error.message}`;
      invocations.push({ type: "misconfigured", binding: isPolicyValid ? binding : undefined, message });
    }
  }
  return invocations;
}
