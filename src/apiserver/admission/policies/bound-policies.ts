/** Pairs admission policies with their bindings. Compiled policies are cached instead of being compiled per request. */
import type { KubeObject, ResourceDefinition } from "#api/index.ts";
import type {
  MatchResources,
  NamedRuleWithOperations,
  ParamKind,
  ParamRef,
} from "#api/types/admissionregistration.v1.ts";
import { type MatchCriteria, admissionRegistrationGroup, matchCriteriaOf, matchExceptNamespace } from "../matching.ts";
import type { AdmissionRequest, PluginContext } from "../plugin.ts";
import { type AdmissionSources, createAdmissionSources } from "../static/sources.ts";

export interface AdmissionPolicy extends KubeObject {
  readonly spec?: {
    readonly failurePolicy?: string;
    readonly paramKind?: ParamKind;
    readonly matchConstraints?: MatchResources;
  };
}

export interface AdmissionPolicyBinding extends KubeObject {
  readonly spec?: {
    readonly policyName?: string;
    readonly paramRef?: ParamRef;
    readonly matchResources?: MatchResources;
  };
}

export interface BoundPolicy<P, B, Compiled> {
  readonly policy: P;
  readonly compiled: Compiled;
  readonly criteria: MatchCriteria;
  readonly bindings: readonly { readonly binding: B; readonly criteria: MatchCriteria }[];
}

const everything: NamedRuleWithOperations = {
  operations: ["*"],
  apiGroups: ["*"],
  apiVersions: ["*"],
  resources: ["*/*"],
};

interface PolicyKind<P, Compiled> {
  readonly policies: ResourceDefinition;
  readonly bindings: ResourceDefinition;
  readonly compile: (policy: P) => Compiled;
}

export function policySources<P extends AdmissionPolicy, B extends AdmissionPolicyBinding, Compiled>(
  context: PluginContext,
  of: PolicyKind<P, Compiled>,
): AdmissionSources<BoundPolicy<P, B, Compiled>> {
  return createAdmissionSources(context, {
    kind: `${of.policies.kind}Configuration`,
    definitions: [of.policies, of.bindings],
    compile: (source) => boundPolicies<P, B, Compiled>(source, of),
    isExempt: ({ definition: { group, plural } }) =>
      group === admissionRegistrationGroup && /polic(ies|ybindings)$/.test(plural),
  });
}

/**
 * Returns the policies that have bindings, sorted by name. Returns the same array until a policy or binding changes.
 */
function boundPolicies<P extends AdmissionPolicy, B extends AdmissionPolicyBinding, Compiled>(
  { derived }: Pick<PluginContext, "derived">,
  of: PolicyKind<P, Compiled>,
): () => readonly BoundPolicy<P, B, Compiled>[] {
  // Any write to a policy, even a status update, causes this list to be rebuilt for all policies. To keep that cheap,
  // recompile only the policies with a new generation.
  let compiled = new Map<string, Compiled>();
  const policies = derived<P, readonly Omit<BoundPolicy<P, B, Compiled>, "bindings">[]>(
    { group: admissionRegistrationGroup, resource: of.policies.plural },
    (objects) => {
      const known = compiled;
      compiled = new Map();
      return objects.map((policy) => {
        const generation = `${policy.metadata.uid}/${policy.metadata.generation}`;
        const own = known.get(generation) ?? of.compile(policy);
        compiled.set(generation, own);
        return { policy, compiled: own, criteria: criteriaFrom(policy.spec?.matchConstraints) };
      });
    },
  );
  const bindings = derived<B, ReadonlyMap<string, BoundPolicy<P, B, Compiled>["bindings"]>>(
    { group: admissionRegistrationGroup, resource: of.bindings.plural },
    (objects) =>
      Map.groupBy(
        objects.map((binding) => ({ binding, criteria: criteriaFrom(binding.spec?.matchResources) })),
        ({ binding }) => binding.spec?.policyName ?? "",
      ),
  );
  let last: { policies?: unknown; bindings?: unknown; bound: readonly BoundPolicy<P, B, Compiled>[] } = { bound: [] };
  return () => {
    const now = { policies: policies(), bindings: bindings() };
    if (now.policies !== last.policies || now.bindings !== last.bindings) {
      const bound = now.policies.flatMap((each) => {
        const own = now.bindings.get(each.policy.metadata.name ?? "");
        return own ? [{ ...each, bindings: own }] : [];
      });
      last = { ...now, bound };
    }
    return last.bound;
  };
}

const none: readonly never[] = [];

/** Returns the policies that may match the request. This is a hot path, and for nearly every request there are none. */
export function candidatePolicies<Each extends BoundPolicy<AdmissionPolicy, AdmissionPolicyBinding, unknown>>(
  context: PluginContext,
  policies: readonly Each[],
  request: AdmissionRequest,
): readonly Each[] {
  if (policies.length === 0) return none;
  return policies.filter(({ criteria }) => matchExceptNamespace(context, criteria, request) !== undefined);
}

/** Without rules, only the selectors decide. */
function criteriaFrom(resources: MatchResources = {}): MatchCriteria {
  const { resourceRules = [], excludeResourceRules } = resources;
  return matchCriteriaOf(resources, resourceRules.length > 0 ? resourceRules : [everything], excludeResourceRules);
}
