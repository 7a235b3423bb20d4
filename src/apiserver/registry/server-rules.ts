/** Validation that the kinds cannot do themselves: with the CEL compiler, or with the list of all groups. */
import { configurationRules } from "#api/policies/index.ts";
import { definitionRules } from "#api/crd/index.ts";
import type { ResourceDefinition } from "#api/index.ts";
import { registrationRules } from "../aggregation/registrations.ts";
import { definitionLifecycle } from "../custom-resources/lifecycle.ts";

const serverRules: Readonly<Record<string, Partial<ResourceDefinition>>> = {
  ...configurationRules,
  [definitionLifecycle.plural]: definitionRules,
  apiservices: registrationRules,
};

export const withServerRules = (definition: ResourceDefinition): ResourceDefinition => ({
  ...definition,
  ...serverRules[definition.plural],
});
