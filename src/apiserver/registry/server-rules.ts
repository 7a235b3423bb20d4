/** Validation that the kinds cannot do themselves, because it needs the CEL compiler or the list of all groups. */
import { configurationRules } from "#api/policies/index.ts";
import { crdValidationRules } from "#api/crd/index.ts";
import type { ResourceDefinition } from "#api/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import { registrationRules } from "../aggregation/registrations.ts";
import { crdLifecycle } from "../custom-resources/lifecycle.ts";

const serverRules = lookupTable<Partial<ResourceDefinition>>({
  ...configurationRules,
  [crdLifecycle.plural]: crdValidationRules,
  apiservices: registrationRules,
});

/** The kind's own create and update validation still applies. */
export function withServerRules(definition: ResourceDefinition): ResourceDefinition {
  const rules = serverRules[definition.plural];
  if (rules === undefined) return { ...definition };
  const both = [definition, rules];
  return {
    ...definition,
    ...rules,
    validateCreate: (object) => both.flatMap((each) => each.validateCreate?.(object) ?? []),
    validateUpdate: (next, old) => both.flatMap((each) => each.validateUpdate?.(next, old) ?? []),
  };
}
