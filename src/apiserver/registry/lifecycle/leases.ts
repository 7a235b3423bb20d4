/**
 * Leader election renews Leases every few seconds, so renewals share their disk syncs
 * (docs/internals/store.md#sharing-disk-syncs).
 */
import type { Draft } from "#api/index.ts";
import { nodeLeaseNamespace } from "#api/kubun/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import { equalJson } from "#lib/base/index.ts";
import { stripManagedFields } from "../copy.ts";
import type { LifecycleRules } from "./rules.ts";

export const leaseLifecycle: LifecycleRules = {
  group: "coordination.k8s.io",
  plural: "leases",
  isDeferrable: (next, old) =>
    old.metadata.namespace !== nodeLeaseNamespace && isRenewal(next as Draft<Lease>, old as Draft<Lease>),
};

/** Ignores managedFields, in which the server records the renewal itself. */
function isRenewal(next: Draft<Lease>, old: Draft<Lease>): boolean {
  const renewTime = next.spec?.renewTime;
  if (renewTime === undefined || renewTime === old.spec?.renewTime) return false;
  return equalJson(stripManagedFields(next), stripManagedFields({ ...old, spec: { ...old.spec, renewTime } }));
}
