import { ageColumn, nameColumn, numberColumn, textColumn } from "../../columns.ts";
import { validateOneOf } from "#api/meta/checks.ts";
import { invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { MutatingAdmissionPolicy, Mutation } from "#api/types/admissionregistration.v1.ts";
import { setAdmissionPolicyDefaults, formatParamKind, validateMutatedOperations, validatePolicy } from "./policies.ts";
import { reinvocationPolicies } from "./rules.ts";

export const mutatingAdmissionPolicies = defineResource<MutatingAdmissionPolicy>({
  group: "admissionregistration.k8s.io",
  version: "v1",
  kind: "MutatingAdmissionPolicy",
  plural: "mutatingadmissionpolicies",
  categories: ["api-extensions"],
  namespaced: false,
  allowsUnconditionalUpdate: false,
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec) setAdmissionPolicyDefaults(spec);
  },
  validate: ({ spec }) => {
    const mutations = spec?.mutations ?? [];
    return [
      ...validatePolicy(spec ?? {}, "spec"),
      ...(mutations.length === 0 ? [required("spec.mutations", "mutations must contain at least one item")] : []),
      ...mutations.flatMap((mutation, index) => validateMutation(mutation, `spec.mutations[${index}]`)),
      ...validateOneOf("spec.reinvocationPolicy", spec?.reinvocationPolicy, reinvocationPolicies),
    ];
  },
  validateCreate: ({ spec }) => validateMutatedOperations("spec.matchConstraints", spec?.matchConstraints),
  validateUpdate: (next, old) =>
    validateMutatedOperations("spec.matchConstraints", next.spec?.matchConstraints, old.spec?.matchConstraints),
  columns: [
    nameColumn,
    numberColumn("Mutations", "Number of mutations", ({ spec }) => spec?.mutations?.length ?? 0),
    textColumn("ParamKind", "Kind of the parameters", ({ spec }) => formatParamKind(spec?.paramKind)),
    ageColumn,
  ],
});

/** Each patchType has a field that holds the patch. */
const patchFields = { ApplyConfiguration: "applyConfiguration", JSONPatch: "jsonPatch" } as const;

function validateMutation(mutation: Partial<Mutation>, path: string): FieldError[] {
  const type: string = mutation.patchType ?? "";
  if (type === "") return [required(`${path}.patchType`)];
  if (!Object.hasOwn(patchFields, type)) {
    return [notSupported(`${path}.patchType`, type, Object.keys(patchFields))];
  }
  const own = patchFields[type as keyof typeof patchFields];
  const other = own === "jsonPatch" ? "applyConfiguration" : "jsonPatch";
  const errors: FieldError[] = [];
  if (!mutation[own]) errors.push(required(`${path}.${own}`, `must be specified when patchType is ${type}`));
  else if (!mutation[own].expression?.trim()) {
    errors.push(required(`${path}.${own}.expression`, "expression is not specified"));
  }
  if (!mutation[other]) return errors;
  const detail = `must not be specified when patchType is ${type}`;
  return [...errors, invalidValue(`${path}.${other}`, `{${other}}`, detail)];
}
