/** Selects the kinds that a policy's expressions are type-checked against. */
import type { KindName } from "#api/index.ts";
import type { ValidatingAdmissionPolicySpec } from "#api/types/admissionregistration.v1.ts";

const kindsMax = 10;

/** Returns the kinds that the policy's rules name explicitly. Wildcard rules cannot be type-checked. */
export function policyMatchedResources<Served extends KindName & { readonly plural: string }>(
  { matchConstraints }: ValidatingAdmissionPolicySpec,
  served: readonly Served[],
): readonly Served[] {
  const rules = (matchConstraints?.resourceRules ?? []).filter(
    ({ apiGroups = [], apiVersions = [] }) => ![...apiGroups, ...apiVersions].includes("*"),
  );
  const idOf = ({ group, version, kind }: Served) => [group, version, kind].join("/");
  return served
    .filter(({ group, version, plural }) =>
      rules.some(
        ({ apiGroups = [], apiVersions = [], resources = [] }) =>
          apiGroups.includes(group) && apiVersions.includes(version) && resources.includes(plural),
      ),
    )
    .sort((a, b) => (idOf(a) < idOf(b) ? -1 : 1))
    .slice(0, kindsMax);
}
