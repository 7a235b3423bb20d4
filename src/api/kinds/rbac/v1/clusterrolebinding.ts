import { checkPathSegment } from "#api/meta/names.ts";
import { defineResource } from "../../resource-definition.ts";
import type { ClusterRoleBinding } from "#api/types/rbac.v1.ts";
import { bindingColumns, defaultBinding, validateBinding, validateBindingUpdate } from "./bindings.ts";
import { rbacGroup } from "./rules.ts";

export const clusterRoleBindings = defineResource<ClusterRoleBinding>({
  group: rbacGroup,
  version: "v1",
  kind: "ClusterRoleBinding",
  plural: "clusterrolebindings",
  namespaced: false,
  allowsCreateOnUpdate: true,
  validateName: checkPathSegment,
  defaults: defaultBinding,
  validate: (binding) => validateBinding(binding, { roleKinds: ["ClusterRole"], namespaced: false }),
  validateUpdate: validateBindingUpdate,
  columns: bindingColumns,
});
