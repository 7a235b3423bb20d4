/** Computes a ResourceQuota's `status.used` from a fresh list of objects. */
import {
  addAmounts,
  appliesToKind,
  objectCountResourceName,
  formatAmounts,
  parseAmounts,
  semanticallyEqual,
  usageInQuota,
  type ResourceAmounts,
  type CountedObject,
} from "#api/index.ts";
import type { Pod, ResourceQuota, ResourceQuotaStatus } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";

export interface QuotaTrackedKind {
  readonly group: string;
  readonly plural: string;
}

const ofCore = [
  "configmaps",
  "persistentvolumeclaims",
  "pods",
  "replicationcontrollers",
  "resourcequotas",
  "secrets",
  "services",
].map((plural) => ({ group: "", plural }));
/** Kinds that have quota resource names other than `count/<resource>`. */
const wellKnown: readonly QuotaTrackedKind[] = [...ofCore, { group: "resource.k8s.io", plural: "resourceclaims" }];

/** Returns the kinds that count against the quota. */
export function quotaKindsOf(quota: ResourceQuota): readonly QuotaTrackedKind[] {
  const known = wellKnown.filter((kind) => quotaCountsKind(quota, kind));
  const others = Object.keys(quota.spec?.hard ?? {}).flatMap((name) => objectCountResourceName(name) ?? []);
  const isNew = ({ group, plural }: QuotaTrackedKind) =>
    !known.some((each) => each.group === group && each.plural === plural);
  return [...known, ...others.filter(isNew)];
}

export function quotaCountsKind({ spec }: ResourceQuota, kind: QuotaTrackedKind): boolean {
  return Object.keys(spec?.hard ?? {}).some((name) => appliesToKind(kind, name));
}

/**
 * Returns undefined if the status is up to date. The resources of `unlisted` kinds keep their previous usage, if any.
 */
export function planQuotaStatus(
  quota: ResourceQuota,
  objects: readonly CountedObject[],
  nowMs: number,
  unlisted: readonly QuotaTrackedKind[] = [],
): ResourceQuotaStatus | undefined {
  const { spec, status } = quota;
  const hard = spec?.hard ?? {};
  const nothing: ResourceAmounts = parseAmounts(Object.fromEntries(Object.keys(hard).map((name) => [name, "0"])));
  const used = objects.reduce((sum, counted) => addAmounts(sum, usageInQuota(quota, counted, nowMs)), nothing);
  const isUnknown = (name: string) => unlisted.some((kind) => appliesToKind(kind, name));
  const kept = [...parseAmounts(status?.used)].filter(([name]) => used.has(name) && isUnknown(name));
  const next = { hard, used: formatAmounts(new Map([...kept, ...[...used].filter(([name]) => !isUnknown(name))])) };
  return semanticallyEqual(next, { hard: status?.hard, used: status?.used }) ? undefined : next;
}

/** Reports whether the quota is new or its `spec.hard` has changed. */
export function isQuotaStatusStale({ spec, status }: ResourceQuota): boolean {
  const names = Object.keys(spec?.hard ?? {});
  return !semanticallyEqual(spec?.hard, status?.hard) || names.some((name) => getKey(status?.used, name) === undefined);
}

/**
 * Reports whether the API server's count may be too high after this update: a deadline moves the pod out of the
 * NotTerminating scope, and the resize after an infeasible one is charged again when the kubelet accepts it.
 */
export function needsQuotaRecalculation(old: Pod, next: Pod): boolean {
  const isInfeasible = ({ status }: Pod) => status?.conditions?.some(({ reason }) => reason === "Infeasible") ?? false;
  return (
    old.spec?.activeDeadlineSeconds !== next.spec?.activeDeadlineSeconds || (isInfeasible(old) && !isInfeasible(next))
  );
}
