/** The scopes of ResourceQuotas, which select objects. */
import { qosClass } from "../kinds/core/v1/pod/resources.ts";
import type {
  PersistentVolumeClaim,
  Pod,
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

function usesOtherNamespaces({ affinity }: NonNullable<Draft<Pod>["spec"]>): boolean {
  const all = [affinity?.podAffinity, affinity?.podAntiAffinity].flatMap((each) => [
    ...(each?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
    ...(each?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(({ podAffinityTerm }) => podAffinityTerm),
  ]);
  return all.some((term) => (term.namespaces ?? []).length > 0 || term.namespaceSelector !== undefined);
}
