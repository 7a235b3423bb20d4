/** Validation of the names and CEL expressions of webhook configurations and admission policies. */
import { type FieldError, fieldErrorBody, invalidValue, type KubeObject, type ResourceDefinition } from "#api/index.ts";
import type {
  MutatingAdmissionPolicy,
  ValidatingAdmissionPolicy,
  ValidatingWebhookConfiguration,
} from "#api/types/admissionregistration.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import { policyEnvironmentOf } from "./environment.ts";
import { compileMatchConditions } from "./match-conditions.ts";
import { compileMutatingPolicy, mutatingPolicyProblems } from "./mutating.ts";
import { collectItemErrors, compileErrorsOf } from "./problems.ts";
import { compileValidatingPolicy, validatingPolicyProblems } from "./validating.ts";

type Rules = Pick<ResourceDefinition, "validateCreate" | "validateUpdate">;

/** Name suffix of policies, bindings and webhook configurations that are loaded from files (KEP-5793). */
export const staticNameSuffix = ".static.k8s.io";

function validateName({ metadata: { name = "" } }: KubeObject): FieldError[] {
  const detail = `names that end with ${staticNameSuffix} are reserved for static manifests`;
  return name.endsWith(staticNameSuffix) ? [invalidValue("metadata.name", name, detail)] : [];
}

/** An update may keep expressions that do not compile, because an earlier version may have accepted them. */
function rulesFrom<T extends KubeObject>(problems: (object: T) => readonly FieldError[]): Rules {
  const textsOf = (object: KubeObject) => problems(object as T).map((each) => [each, fieldErrorBody(each)] as const);
  return {
    validateCreate: (object) => [...validateName(object), ...problems(object as T)],
    validateUpdate: (next, old) => {
      const found = textsOf(next);
      if (found.length === 0) return [];
      const known = new Set(textsOf(old).map(([, text]) => text));
      return found.flatMap(([problem, text]) => (known.has(text) ? [] : [problem]));
    },
  };
}

const webhooks = rulesFrom<ValidatingWebhookConfiguration & KubeObject>(({ webhooks: all = [] }) =>
  collectItemErrors(all, "webhooks", ({ matchConditions }, path) =>
    collectItemErrors(
      compileMatchConditions(matchConditions, policyEnvironmentOf({})),
      `${path}.matchConditions`,
      (each, at) => compileErrorsOf(`${at}.expression`, each),
    ),
  ),
);

/** The key is the plural name in the group `admissionregistration.k8s.io`. */
export const configurationRules = lookupTable<Rules>({
  validatingwebhookconfigurations: webhooks,
  mutatingwebhookconfigurations: webhooks,
  validatingadmissionpolicybindings: { validateCreate: validateName },
  mutatingadmissionpolicybindings: { validateCreate: validateName },
  validatingadmissionpolicies: rulesFrom<ValidatingAdmissionPolicy & KubeObject>(({ spec }) =>
    validatingPolicyProblems(compileValidatingPolicy(spec ?? {})),
  ),
  mutatingadmissionpolicies: rulesFrom<MutatingAdmissionPolicy & KubeObject>(({ spec }) =>
    mutatingPolicyProblems(compileMutatingPolicy(spec ?? {})),
  ),
});
