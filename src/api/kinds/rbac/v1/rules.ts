/** Validation of the policy rules in Roles and ClusterRoles. */
import { required, invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { PolicyRule } from "#api/types/rbac.v1.ts";

export const rbacGroup = "rbac.authorization.k8s.io";

export function validatePolicyRules(
  rules: readonly PolicyRule[] | undefined,
  options: { readonly namespaced: boolean },
): FieldError[] {
  return (rules ?? []).flatMap((rule, index) => validateRule(rule, `rules[${index}]`, options));
}

/** A rule is either for resources or for URL paths. Paths do not belong to a namespace. */
function validateRule(
  { verbs, apiGroups, resources, resourceNames, nonResourceURLs }: Partial<PolicyRule>,
  path: string,
  { namespaced }: { readonly namespaced: boolean },
): FieldError[] {
  const errors: FieldError[] = [];
  if (!verbs?.length) errors.push(required(`${path}.verbs`, "verbs must contain at least one value"));
  if (nonResourceURLs?.length) {
    const refuse = (detail: string) => errors.push(invalidValue(`${path}.nonResourceURLs`, nonResourceURLs, detail));
    if (namespaced) refuse("namespaced rules cannot apply to non-resource URLs");
    if (apiGroups?.length || resources?.length || resourceNames?.length) {
      refuse("rules cannot apply to both regular resources and non-resource URLs");
    }
    return errors;
  }
  if (!apiGroups?.length) {
    errors.push(required(`${path}.apiGroups`, "resource rules must supply at least one api group"));
  }
  if (!resources?.length) {
    errors.push(required(`${path}.resources`, "resource rules must supply at least one resource"));
  }
  return errors;
}
