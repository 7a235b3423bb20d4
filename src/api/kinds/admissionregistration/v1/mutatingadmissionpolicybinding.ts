import { defineResource } from "../../resource-definition.ts";
import type { MutatingAdmissionPolicyBinding } from "#api/types/admissionregistration.v1.ts";
import {
  setPolicyBindingDefaults,
  policyBindingColumns,
  validateMutatedOperations,
  validatePolicyBinding,
} from "./policies.ts";

export const mutatingAdmissionPolicyBindings = defineResource<MutatingAdmissionPolicyBinding>({
  group: "admissionregistration.k8s.io",
  version: "v1",
  kind: "MutatingAdmissionPolicyBinding",
  plural: "mutatingadmissionpolicybindings",
  categories: ["api-extensions"],
  namespaced: false,
  allowsUnconditionalUpdate: false,
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec) setPolicyBindingDefaults(spec);
  },
  validate: ({ spec }) => validatePolicyBinding(spec ?? {}, "spec"),
  validateCreate: ({ spec }) => validateMutatedOperations("spec.matchResources", spec?.matchResources),
  validateUpdate: (next, old) =>
    validateMutatedOperations("spec.matchResources", next.spec?.matchResources, old.spec?.matchResources),
  columns: policyBindingColumns,
});
