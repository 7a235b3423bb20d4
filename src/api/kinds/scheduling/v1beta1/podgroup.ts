import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateConditions } from "#api/meta/validate-conditions.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource, separateStatusStrategy, statusSubresource } from "../../resource-definition.ts";
import type { PodGroup, PodGroupSchedulingPolicy, PodGroupSpec } from "#api/types/scheduling.v1beta1.ts";

/** Pods that refer to a PodGroup in `spec.schedulingGroup` are gang scheduled: at least `minCount` of them, or none. */
export const podGroups = defineResource<PodGroup>({
  group: "scheduling.k8s.io",
  version: "v1beta1",
  kind: "PodGroup",
  plural: "podgroups",
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [statusSubresource("PodGroup")],
  hasGeneration: true,
  ...separateStatusStrategy,
  defaults: ({ spec }) => {
    if (spec) spec.disruptionMode ??= { single: {} };
  },
  allowsUnconditionalUpdate: false,
  validate: ({ spec }) => validatePodGroupSpec(spec, "spec"),
  validateUpdate: (next, old) =>
    validateImmutable(withoutGangMinCount(next.spec), withoutGangMinCount(old.spec), "spec"),
  validateStatusUpdate: ({ status }) => validateConditions(status?.conditions, "status.conditions"),
  columns: [
    nameColumn,
    textColumn("Policy", "Scheduling policy of the pods", ({ spec }) =>
      spec?.schedulingPolicy?.gang ? `gang of ${spec.schedulingPolicy.gang.minCount}` : "basic",
    ),
    ageColumn,
  ],
});

/** The size of a gang is the only part of the spec that can change. */
export function withoutGangMinCount(spec: PodGroupSpec) {
  return spec?.schedulingPolicy?.gang ? { ...spec, schedulingPolicy: { gang: {} } } : spec;
}

/** Validates what a PodGroup and its template in a Workload have in common. */
export function validatePodGroupSpec(spec: PodGroupSpec | undefined, path: string): FieldError[] {
  return [
    ...validatePolicy(spec?.schedulingPolicy ?? {}, `${path}.schedulingPolicy`),
    ...validateChoice(spec?.disruptionMode ?? { single: {} }, ["single", "all"], `${path}.disruptionMode`),
  ];
}

function validatePolicy(policy: PodGroupSchedulingPolicy, path: string): FieldError[] {
  const { gang } = policy;
  const errors = validateChoice(policy, ["basic", "gang"], path);
  if (errors.length > 0 || !gang || gang.minCount >= 1) return errors;
  return [invalidValue(`${path}.gang.minCount`, gang.minCount ?? 0, "must be greater than or equal to 1")];
}

/** Exactly one of the fields must be set. */
function validateChoice<T extends object>(union: T, fields: readonly (keyof T & string)[], path: string): FieldError[] {
  const count = fields.filter((field) => union[field] !== undefined).length;
  if (count === 1) return [];
  const list = fields.map((field) => `\`${field}\``).join(", ");
  return [
    invalidValue(path, count > 1 ? `{${list}}` : "", `must specify ${count > 1 ? "exactly " : ""}one of: ${list}`),
  ];
}
