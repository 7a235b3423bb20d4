import type { Draft, KubeObject } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { RoleBinding } from "#api/types/rbac.v1.ts";
import { quotedLine } from "#lib/base/index.ts";
import { isBuiltIn } from "./namespace-plan.ts";

/** Describes the access that a restored object brings back, which may have been removed on purpose since the backup. */
export function describeRestoredAccess(object: KubeObject): string | undefined {
  const { kind, metadata } = object;
  if (!isBuiltIn(object)) return undefined;
  if (kind === "Secret" && (object as Draft<Secret>).type === "kubernetes.io/service-account-token") {
    const account = metadata.annotations?.["kubernetes.io/service-account.name"] ?? "";
    return `Secret ${metadata.name} gets a new token of the ServiceAccount ${quotedLine(account)}`;
  }
  const { roleRef, subjects = [] } = object as RoleBinding;
  if (kind !== "RoleBinding" || subjects.length === 0) return undefined;
  const names = subjects.map(
    (each) => `${each.kind} ${quotedLine(each.namespace ? `${each.namespace}/${each.name}` : each.name)}`,
  );
  return `RoleBinding ${quotedLine(metadata.name!)} grants the ${roleRef.kind} ${quotedLine(roleRef.name)} again, to ${names.join(", ")}`;
}
