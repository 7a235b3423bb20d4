/**
 * Reconciles existing built-in roles and bindings: adds what is missing and preserves administrators' additions.
 * Objects annotated with `autoupdate: "false"` are skipped.
 *
 * @see k8s.io/component-helpers/auth/rbac/reconciliation
 */
import { type Draft, semanticallyEqual } from "#api/index.ts";
import type { ClusterRole, ClusterRoleBinding, Role, RoleBinding, Subject } from "#api/types/rbac.v1.ts";
import { autoUpdateAnnotation } from "./bootstrap-policy.ts";
import { compactRules, uncoveredPolicyRules } from "./rule-cover.ts";

/** Returns undefined when nothing is missing. */
export function reconciledRole<T extends Draft<Role> | Draft<ClusterRole>>(present: T, wanted: T): T | undefined {
  if (isAutoUpdateDisabled(present)) return undefined;
  const next: T = { ...present, metadata: mergedMetadata(present, wanted) };
  const isAggregated = "aggregationRule" in wanted && wanted.aggregationRule !== undefined;
  // A controller writes the rules of aggregated roles.
  if (!isAggregated) {
    delete (next as Draft<ClusterRole>).aggregationRule;
    const missing = compactRules(uncoveredPolicyRules(present.rules ?? [], wanted.rules ?? []));
    if (missing.length > 0) next.rules = [...(present.rules ?? []), ...missing];
  } else {
    const selectors = (present as Draft<ClusterRole>).aggregationRule?.clusterRoleSelectors ?? [];
    const missing = (wanted.aggregationRule?.clusterRoleSelectors ?? []).filter(
      (each) => !selectors.some((known) => semanticallyEqual(known, each)),
    );
    if (missing.length > 0)
      (next as Draft<ClusterRole>).aggregationRule = { clusterRoleSelectors: [...selectors, ...missing] };
  }
  return semanticallyEqual(present, next) ? undefined : next;
}

export type RoleBindingReconcileStep<T> =
  { readonly type: "keep" } | { readonly type: "update" | "replace"; readonly object: T };

/** A binding to another role has to be replaced, since roleRef is immutable. */
export function reconciledBinding<T extends Draft<RoleBinding> | Draft<ClusterRoleBinding>>(
  present: T,
  wanted: T,
): RoleBindingReconcileStep<T> {
  if (isAutoUpdateDisabled(present)) return { type: "keep" };
  // Its subjects were granted another role, and must not inherit the built-in one.
  if (!semanticallyEqual(present.roleRef, wanted.roleRef)) return { type: "replace", object: wanted };
  const subjects = present.subjects ?? [];
  const missing = (wanted.subjects ?? []).filter((each) => !subjects.some((known) => isSame(known, each)));
  const metadata = mergedMetadata(present, wanted);
  const all = [...subjects, ...missing];

  const next: T = { ...present, metadata, ...(missing.length > 0 ? { subjects: all } : {}) };
  return semanticallyEqual(present, next) ? { type: "keep" } : { type: "update", object: next };
}

function isAutoUpdateDisabled({ metadata }: Draft<Role> | Draft<RoleBinding>): boolean {
  return metadata.annotations?.[autoUpdateAnnotation] === "false";
}

/** Existing labels and annotations keep their values. */
function mergedMetadata<T extends Draft<Role> | Draft<RoleBinding>>(present: T, wanted: T): T["metadata"] {
  return {
    ...present.metadata,
    labels: { ...wanted.metadata.labels, ...present.metadata.labels },
    annotations: { ...wanted.metadata.annotations, ...present.metadata.annotations },
  };
}

function isSame(left: Subject, right: Subject): boolean {
  return left.kind === right.kind && left.name === right.name && (left.namespace ?? "") === (right.namespace ?? "");
}
