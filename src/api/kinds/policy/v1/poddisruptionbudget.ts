import { ageColumn, nameColumn, numberColumn, textColumn } from "../../columns.ts";
import {
  validateAtMost100Percent,
  validateCountOrPercent,
  validateCounts,
  validateOptionalOneOf,
} from "#api/meta/checks.ts";
import { validateLabelSelector } from "#api/meta/labels.ts";
import { invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateConditions } from "#api/meta/validate-conditions.ts";
import { checkPathSegment } from "#api/meta/names.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { PodDisruptionBudget, PodDisruptionBudgetSpec } from "#api/types/policy.v1.ts";

export const podDisruptionBudgets = defineResource<PodDisruptionBudget>({
  group: "policy",
  version: "v1",
  kind: "PodDisruptionBudget",
  plural: "poddisruptionbudgets",
  shortNames: ["pdb"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  allowsUnconditionalUpdate: false,
  subresources: [statusSubresource("PodDisruptionBudget")],
  hasGeneration: true,
  validateName: checkPathSegment,
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({ currentHealthy: 0, desiredHealthy: 0, disruptionsAllowed: 0, expectedPods: 0 }),
  validate: ({ spec }) => validateSpec(spec ?? {}, "spec"),
  validateStatusUpdate: ({ status }) => [
    ...validateConditions(status?.conditions, "status.conditions"),
    ...validateCounts(status, ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"], "status"),
  ],
  columns: [
    nameColumn,
    textColumn("Min Available", "Pods that must be available", ({ spec }) => String(spec?.minAvailable ?? "N/A")),
    textColumn("Max Unavailable", "Pods that may be unavailable", ({ spec }) => String(spec?.maxUnavailable ?? "N/A")),
    numberColumn(
      "Allowed Disruptions",
      "Pods that may be evicted now",
      ({ status }) => status?.disruptionsAllowed ?? 0,
    ),
    ageColumn,
  ],
});

function validateSpec(spec: PodDisruptionBudgetSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (spec.minAvailable !== undefined && spec.maxUnavailable !== undefined) {
    errors.push(invalidValue(path, spec, "minAvailable and maxUnavailable cannot be both set"));
  }
  for (const field of ["minAvailable", "maxUnavailable"] as const) {
    const value = spec[field];
    if (value === undefined) continue;
    errors.push(
      ...validateCountOrPercent(value, `${path}.${field}`),
      ...validateAtMost100Percent(value, `${path}.${field}`),
    );
  }
  return [
    ...errors,
    ...validateLabelSelector(spec.selector, `${path}.selector`, { checkValues: true }),
    ...validateOptionalOneOf(`${path}.unhealthyPodEvictionPolicy`, spec.unhealthyPodEvictionPolicy, [
      "AlwaysAllow",
      "IfHealthyBudget",
    ]),
  ];
}
