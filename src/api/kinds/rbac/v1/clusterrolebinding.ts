import { checkPathSegment } from "#api/meta/names.ts";
import { defineResource } from "../../resource-definition.ts";
import type { ClusterRoleBinding } from "#api/types/rbac.v1.ts";
import {
  roleBindingColumns,
  setRoleBindingDefaults,
  validateRoleBinding,
  validateRoleBindingUpdate,
} from "./bindings.ts";
import { rbacGroup } from "./rules.ts";

export const clusterRoleBindings = defineResource<ClusterRoleBinding>({
  group: rbacGroup,
  version: "v1",
  kind: "ClusterRoleBinding",
  plural: "clusterrolebindings",
  namespaced: false,
  allowsCreateOnUpdate: true,
  validateName: checkPathSegment,
  defaults: setRoleBindingDefaults,
  validate: (binding) => validateRoleBinding(binding, { roleKinds: ["ClusterRole"], namespaced: false }),
  validateUpdate: validateRoleBindingUpdate,
  columns: roleBindingColumns,
});
