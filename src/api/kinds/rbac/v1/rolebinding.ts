import { checkPathSegment } from "#api/meta/names.ts";
import { defineResource } from "../../resource-definition.ts";
import type { RoleBinding } from "#api/types/rbac.v1.ts";
import {
  roleBindingColumns,
  setRoleBindingDefaults,
  validateRoleBinding,
  validateRoleBindingUpdate,
} from "./bindings.ts";
import { rbacGroup } from "./rules.ts";

export const roleBindings = defineResource<RoleBinding>({
  group: rbacGroup,
  version: "v1",
  kind: "RoleBinding",
  plural: "rolebindings",
  namespaced: true,
  allowsCreateOnUpdate: true,
  roles: { read: "admin", write: "admin" },
  validateName: checkPathSegment,
  defaults: setRoleBindingDefaults,
  validate: (binding) => validateRoleBinding(binding, { roleKinds: ["Role", "ClusterRole"], namespaced: true }),
  validateUpdate: validateRoleBindingUpdate,
  columns: roleBindingColumns,
});
