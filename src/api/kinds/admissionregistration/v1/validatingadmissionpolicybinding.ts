import { duplicateChecker } from "#lib/base/index.ts";
import { duplicate, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { ValidatingAdmissionPolicyBinding } from "#api/types/admissionregistration.v1.ts";
import { setPolicyBindingDefaults, policyBindingColumns, validatePolicyBinding } from "./policies.ts";

export const validatingAdmissionPolicyBindings = defineResource<ValidatingAdmissionPolicyBinding>({
  group: "admissionregistration.k8s.io",
  version: "v1",
  kind: "ValidatingAdmissionPolicyBinding",
  plural: "validatingadmissionpolicybindings",
  categories: ["api-extensions"],
  namespaced: false,
  allowsUnconditionalUpdate: false,
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec) setPolicyBindingDefaults(spec);
  },
  validate: ({ spec }) => [
    ...validatePolicyBinding(spec ?? {}, "spec"),
    ...validateActions(spec?.validationActions ?? [], "spec.validationActions"),
  ],
  columns: policyBindingColumns,
});

const actions = ["Audit", "Deny", "Warn"];

function validateActions(chosen: readonly string[], path: string): FieldError[] {
  const isRepeated = duplicateChecker(chosen);
  const errors = chosen.flatMap((action, index) => [
    ...(actions.includes(action) ? [] : [notSupported(`${path}[${index}]`, action, actions)]),
    ...(isRepeated(index) ? [duplicate(`${path}[${index}]`, action)] : []),
  ]);
  if (chosen.includes("Deny") && chosen.includes("Warn")) {
    const detail =
      "must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)";
    errors.push(invalidValue(path, chosen, detail));
  }
  if (chosen.length === 0) errors.push(required(path, "at least one validation action is required"));
  return errors;
}
