import { createdAtColumn, nameColumn } from "../../columns.ts";
import { validateLabelSelector } from "#api/meta/labels.ts";
import { checkPathSegment } from "#api/meta/names.ts";
import { required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { AggregationRule, ClusterRole } from "#api/types/rbac.v1.ts";
import { rbacGroup, validatePolicyRules } from "./rules.ts";

export const clusterRoles = defineResource<ClusterRole>({
  group: rbacGroup,
  version: "v1",
  kind: "ClusterRole",
  plural: "clusterroles",
  namespaced: false,
  allowsCreateOnUpdate: true,
  validateName: checkPathSegment,
  validate: ({ rules, aggregationRule }) => [
    ...validatePolicyRules(rules, { namespaced: false }),
    ...validateAggregation(aggregationRule, "aggregationRule"),
  ],
  columns: [nameColumn, createdAtColumn],
});

/** An aggregation rule without selectors would select nothing. */
function validateAggregation(rule: AggregationRule | undefined, path: string): FieldError[] {
  if (!rule) return [];
  const field = `${path}.clusterRoleSelectors`;
  const selectors = rule.clusterRoleSelectors ?? [];
  if (selectors.length === 0) {
    return [required(field, "at least one clusterRoleSelector required if aggregationRule is non-nil")];
  }
  return selectors.flatMap((each, index) => validateLabelSelector(each, `${field}[${index}]`, { checkValues: true }));
}
