/** Defaulting, validation and columns for RoleBindings and ClusterRoleBindings. */
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { toInvalidFieldErrors, validateDns1123Subdomain } from "#api/meta/checks.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { checkPathSegment } from "#api/meta/names.ts";
import type { KubeObject } from "#api/meta/object.ts";
import { invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { TableColumn } from "../../resource-definition.ts";
import type { RoleRef, Subject } from "#api/types/rbac.v1.ts";
import { rbacGroup } from "./rules.ts";

export interface AnyRoleBinding extends KubeObject {
  subjects?: Subject[];
  roleRef: RoleRef;
}

/** A decoded binding, which may lack `roleRef`. */
type LooseBinding = Omit<AnyRoleBinding, "roleRef"> & { roleRef?: Partial<RoleRef> };

export function setRoleBindingDefaults(binding: AnyRoleBinding): void {
  const { roleRef, subjects } = binding as LooseBinding;
  if (roleRef) roleRef.apiGroup ||= rbacGroup;
  for (const subject of subjects ?? []) {
    if (subject.kind === "User" || subject.kind === "Group") subject.apiGroup ||= rbacGroup;
  }
}

interface BindingRules {
  readonly roleKinds: readonly string[];
  /** Whether the binding is namespaced. If so, subjects without a namespace are valid, as upstream. */
  readonly namespaced: boolean;
}

export function validateRoleBinding(binding: AnyRoleBinding, { roleKinds, namespaced }: BindingRules): FieldError[] {
  const { roleRef = {}, subjects = [] } = binding as LooseBinding;
  const { apiGroup = "", kind = "", name = "" } = roleRef;
  const errors: FieldError[] = [];
  if (apiGroup !== rbacGroup) errors.push(notSupported("roleRef.apiGroup", apiGroup, [rbacGroup]));
  if (!roleKinds.includes(kind)) errors.push(notSupported("roleRef.kind", kind, roleKinds));
  if (name === "") errors.push(required("roleRef.name"));
  else errors.push(...toInvalidFieldErrors("roleRef.name", name, checkPathSegment(name)));
  return [
    ...errors,
    ...subjects.flatMap((subject, index) => validateSubject(subject, `subjects[${index}]`, { namespaced })),
  ];
}

/** The subjects of a binding may change, its role may not. */
export function validateRoleBindingUpdate(next: AnyRoleBinding, old: AnyRoleBinding): FieldError[] {
  if (semanticallyEqual(next.roleRef, old.roleRef)) return [];
  return [invalidValue("roleRef", next.roleRef, "cannot change roleRef")];
}

function validateSubject(
  subject: Partial<Subject>,
  path: string,
  { namespaced }: { readonly namespaced: boolean },
): FieldError[] {
  const { kind = "", name = "", apiGroup = "", namespace = "" } = subject;
  const errors = name === "" ? [required(`${path}.name`)] : [];
  switch (kind) {
    case "ServiceAccount":
      if (name !== "") errors.push(...validateDns1123Subdomain(name, `${path}.name`));
      if (apiGroup !== "") errors.push(notSupported(`${path}.apiGroup`, apiGroup, [""]));
      if (!namespaced && namespace === "") errors.push(required(`${path}.namespace`));
      return errors;
    case "User":
    case "Group":
      if (name === "") {
        errors.push(invalidValue(`${path}.name`, name, `${kind.toLowerCase()} name cannot be empty`));
      }
      if (apiGroup !== rbacGroup) errors.push(notSupported(`${path}.apiGroup`, apiGroup, [rbacGroup]));
      return errors;
    default:
      return [...errors, notSupported(`${path}.kind`, kind, ["ServiceAccount", "User", "Group"])];
  }
}

export const roleBindingColumns: readonly TableColumn<AnyRoleBinding>[] = [
  nameColumn,
  textColumn("Role", "Granted role", ({ roleRef }) => `${roleRef?.kind ?? ""}/${roleRef?.name ?? ""}`),
  ageColumn,
  textColumn("Users", "Users with the role", (binding) => subjectNames(binding, "User"), { wide: true }),
  textColumn("Groups", "Groups with the role", (binding) => subjectNames(binding, "Group"), { wide: true }),
  textColumn("ServiceAccounts", "ServiceAccounts with the role", (binding) => subjectNames(binding, "ServiceAccount"), {
    wide: true,
  }),
];

function subjectNames({ subjects }: AnyRoleBinding, kind: string): string {
  const found = (subjects ?? []).filter((each) => each.kind === kind);
  return found
    .map(({ namespace, name }) => (kind === "ServiceAccount" ? `${namespace ?? ""}/${name}` : name))
    .join(", ");
}
