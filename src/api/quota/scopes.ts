/** The scopes of ResourceQuotas, which select objects. */
import { qosClass } from "../kinds/core/v1/pod/resources.ts";
import type {
  PersistentVolumeClaim,
  Pod,
  ResourceQuota,
  ResourceQuotaSpec,
  ScopedResourceSelectorRequirement,
} from "../types/core.v1.ts";
import type { Draft, KubeObject } from "../meta/object.ts";

/** A quota with scopes applies only to pods and PersistentVolumeClaims. */
export function matchesQuotaScopes(
  spec: ResourceQuotaSpec,
  of: { readonly group: string; readonly plural: string; readonly object: KubeObject },
): boolean {
  const requirements = quotaScopesOf(spec);
  if (requirements.length === 0) return true;
  if (of.group !== "") return false;
  if (of.plural === "pods") return requirements.every((each) => podMatches(of.object as Draft<Pod>, each));
  if (of.plural !== "persistentvolumeclaims") return false;
  return requirements.every((each) => claimMatches(of.object as Draft<PersistentVolumeClaim>, each));
}

/** The quotas with which kubun forbids something in the namespaces that it creates. */
export const forbiddingQuotas = {
  priority: "kubun-system-priority",
  affinity: "kubun-cross-namespace-affinity",
} as const;

export const forbiddenBy: ReadonlyMap<string, string> = new Map([
  [forbiddingQuotas.priority, "a priorityClassName that begins with system-"],
  [forbiddingQuotas.affinity, "pod affinity with namespaceSelector or other namespaces"],
]);

/** Kubernetes counts any list of namespaces as crossing them. kubun's own quota allows a list of the pod's namespace. */
export function quotaApplies(
  { metadata, spec = {} }: Draft<ResourceQuota>,
  of: Parameters<typeof matchesQuotaScopes>[1],
): boolean {
  if (!matchesQuotaScopes(spec, of)) return false;
  if (metadata.name !== forbiddingQuotas.affinity || of.plural !== "pods") return true;
  return usesOtherNamespaces((of.object as Draft<Pod>).spec, metadata.namespace);
}

export const quotaScopesOf = (spec: ResourceQuotaSpec): ScopedResourceSelectorRequirement[] => [
  ...(spec.scopes ?? []).map((scopeName) => ({ scopeName, operator: "Exists" as const })),
  ...(spec.scopeSelector?.matchExpressions ?? []),
];

function podMatches(
  { spec = { containers: [] } }: Draft<Pod>,
  requirement: ScopedResourceSelectorRequirement,
): boolean {
  switch (requirement.scopeName) {
    case "Terminating":
      return isTerminating(spec.activeDeadlineSeconds);
    case "NotTerminating":
      return !isTerminating(spec.activeDeadlineSeconds);
    case "BestEffort":
      return qosClass(spec) === "BestEffort";
    case "NotBestEffort":
      return qosClass(spec) !== "BestEffort";
    case "PriorityClass":
      return selects(requirement, spec.priorityClassName);
    case "CrossNamespacePodAffinity":
      return usesOtherNamespaces(spec);
    default:
      return false;
  }
}

const isTerminating = (deadline: number | undefined): boolean => deadline !== undefined && deadline >= 0;

function claimMatches(
  { spec, status }: Draft<PersistentVolumeClaim>,
  requirement: ScopedResourceSelectorRequirement,
): boolean {
  if (requirement.scopeName !== "VolumeAttributesClass") return false;
  const names = [
    spec?.volumeAttributesClassName,
    status?.currentVolumeAttributesClassName,
    status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
  ].filter(Boolean);
  return names.length === 0 ? selects(requirement) : names.some((name) => selects(requirement, name));
}

function selects({ operator, values = [] }: ScopedResourceSelectorRequirement, name = ""): boolean {
  switch (operator) {
    case "In":
      return name !== "" && values.includes(name);
    case "NotIn":
      return !values.includes(name);
    case "Exists":
      return name !== "";
    case "DoesNotExist":
      return name === "";
    default:
      return false;
  }
}

function usesOtherNamespaces(spec: Draft<Pod>["spec"], own?: string): boolean {
  const affinity = spec?.affinity;
  const all = [affinity?.podAffinity, affinity?.podAntiAffinity].flatMap((each) => [
    ...(each?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
    ...(each?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(({ podAffinityTerm }) => podAffinityTerm),
  ]);
  return all.some((term) => term.namespaces?.some((name) => name !== own) || term.namespaceSelector !== undefined);
}
