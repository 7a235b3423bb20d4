import { createdAtColumn, nameColumn } from "../../columns.ts";
import { checkPathSegment } from "#api/meta/names.ts";
import { defineResource } from "../../resource-definition.ts";
import type { Role } from "#api/types/rbac.v1.ts";
import { rbacGroup, validatePolicyRules } from "./rules.ts";

export const roles = defineResource<Role>({
  group: rbacGroup,
  version: "v1",
  kind: "Role",
  plural: "roles",
  namespaced: true,
  allowsCreateOnUpdate: true,
  roles: { read: "admin", write: "admin" },
  validateName: checkPathSegment,
  validate: ({ rules }) => validatePolicyRules(rules, { namespaced: true }),
  columns: [nameColumn, createdAtColumn],
});
