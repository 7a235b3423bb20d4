import { defineResource } from "../../resource-definition.ts";
import type { MutatingAdmissionPolicyBinding } from "#api/types/admissionregistration.v1.ts";
import { defaultPolicyBinding, policyBindingColumns, validatePolicyBinding } from "./policies.ts";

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
    if (spec) defaultPolicyBinding(spec);
  },
  validate: ({ spec }) => validatePolicyBinding(spec ?? {}, "spec"),
  columns: policyBindingColumns,
});
