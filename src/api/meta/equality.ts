/**
 * Equality of API values. Clients written in Go omit zero values (`readOnly: false`, empty lists and maps) when they
 * write an object back. That is not a change. Fields for which zero and absent have different meanings (pointers
 * upstream) are listed here. `test/conformance/kinds` compares the list with the type data.
 */
import { getKey, isJsonObject } from "#lib/base/index.ts";

export const scalarPointerFields: ReadonlySet<string> = new Set([
  "activeDeadlineSeconds",
  "adminAccess",
  "allNodes",
  "allocateLoadBalancerNodePorts",
  "allowMultipleAllocations",
  "allowPrivilegeEscalation",
  "allowVolumeExpansion",
  "attachRequired",
  "automountServiceAccountToken",
  "averageUtilization",
  "backoffLimit",
  "backoffLimitPerIndex",
  "bindsToNode",
  "blockOwnerDeletion",
  "bool",
  "borrowingLimitPercent",
  "capacity",
  "collisionCount",
  "completions",
  "controller",
  "count",
  "currentCPUUtilizationPercentage",
  "defaultMode",
  "defaultUser",
  "deletionGracePeriodSeconds",
  "enableServiceLinks",
  "endPort",
  "errorCode",
  "expirationSeconds",
  "failedJobsHistoryLimit",
  "fsGroup",
  "hostProcess",
  "hostUsers",
  "immutable",
  "int",
  "leaseDurationSeconds",
  "leaseTransitions",
  "lendablePercent",
  "lun",
  "manualSelector",
  "maxExpirationSeconds",
  "maxFailedIndexes",
  "maxItems",
  "maxLength",
  "maxProperties",
  "maxSurge",
  "maxUnavailable",
  "minAvailable",
  "minDomains",
  "minItems",
  "minLength",
  "minProperties",
  "minReplicas",
  "mode",
  "nodeAllocatableUpdatePeriodSeconds",
  "nominalConcurrencyShares",
  "observedGeneration",
  "optional",
  "optionalOldSelf",
  "parallelism",
  "partition",
  "perDeviceNodeSelection",
  "podInfoOnMount",
  "port",
  "preventPodSchedulingIfMissing",
  "priority",
  "privileged",
  "progressDeadlineSeconds",
  "readOnlyRootFilesystem",
  "ready",
  "recursiveReadOnlyMounts",
  "replicas",
  "requiresRepublish",
  "revisionHistoryLimit",
  "runAsGroup",
  "runAsNonRoot",
  "runAsUser",
  "runningInUserNamespace",
  "seLinuxMount",
  "serviceAccountTokenInSecrets",
  "serving",
  "setHostnameAsFQDN",
  "shareProcessNamespace",
  "stabilizationWindowSeconds",
  "started",
  "startingDeadlineSeconds",
  "storageCapacity",
  "storageClassName",
  "succeededCount",
  "successfulJobsHistoryLimit",
  "supplementalGroupsPolicy",
  "suspend",
  "targetCPUUtilizationPercentage",
  "terminating",
  "terminatingReplicas",
  "terminationGracePeriodSeconds",
  "timeoutSeconds",
  "tolerationSeconds",
  "ttlSecondsAfterFinished",
  "user",
  "userNamespaces",
  "x-kubernetes-preserve-unknown-fields",
]);

/** These fields are maps. An empty map equals an absent one. An empty pointer to a struct (`emptyDir: {}`) does not. */
export const mapFields: ReadonlySet<string> = new Set([
  "allocatable",
  "allocatedResourceStatuses",
  "allocatedResources",
  "annotations",
  "attachmentMetadata",
  "attributes",
  "binaryData",
  "capacity",
  "consumedCapacity",
  "counters",
  "data",
  "default",
  "defaultRequest",
  "definitions",
  "dependencies",
  "deprecatedTopology",
  "disruptedPods",
  "extra",
  "hard",
  "labels",
  "limits",
  "matchLabels",
  "max",
  "maxLimitRequestRatio",
  "min",
  "nodeAllocatableResources",
  "nodeSelector",
  "options",
  "overhead",
  "patternProperties",
  "podFixed",
  "properties",
  "requests",
  "selector",
  "stringData",
  "used",
  "unverifiedUserAnnotations",
  "userAnnotations",
  "volumeAttributes",
]);

/** Non-pointer struct fields. A Go client writes them even if they were absent, as in `metadata: {}`. */
export const plainStructFields: ReadonlySet<string> = new Set([
  "acceptedNames",
  "backend",
  "conditions",
  "current",
  "daemonEndpoints",
  "deprecatedSource",
  "describedObject",
  "devices",
  "involvedObject",
  "jobTemplate",
  "kubeletEndpoint",
  "lastState",
  "limitResponse",
  "loadBalancer",
  "metadata",
  "metric",
  "names",
  "nodeInfo",
  "podAffinityTerm",
  "pool",
  "port",
  "preference",
  "priorityLevelConfiguration",
  "regarding",
  "roleRef",
  "scaleTargetRef",
  "source",
  "spec",
  "state",
  "strategy",
  "taint",
  "target",
  "updateStrategy",
]);

/** Ignores key order and the differences that a round trip through a Go client introduces. */
export function semanticallyEqual(a: unknown, b: unknown, field = ""): boolean {
  if (a === b) return true;
  if (isUnset(a, field) || isUnset(b, field)) return isUnset(a, field) && isUnset(b, field);
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
    return a.every((each, index) => semanticallyEqual(each, b[index], "[]"));
  }
  const left = a as Readonly<Record<string, unknown>>;
  const right = b as Readonly<Record<string, unknown>>;
  const isMap = mapFields.has(field);
  for (const key of Object.keys(left)) {
    if (!semanticallyEqual(left[key], getKey(right, key), isMap ? "{}" : key)) return false;
  }
  for (const key of Object.keys(right)) {
    if (!Object.hasOwn(left, key) && !isUnset(right[key], isMap ? "{}" : key)) return false;
  }
  return true;
}

const differencesMax = 20;

/** Returns one line `path: before → after` for each changed field. Long lists are truncated. */
export function describeDifferences(before: unknown, after: unknown, path: string): string[] {
  const lines: string[] = [];
  collectDifferences(before, after, path, lines);
  if (lines.length <= differencesMax) return lines;
  return [...lines.slice(0, differencesMax), `… ${lines.length - differencesMax} more`];
}

function collectDifferences(before: unknown, after: unknown, path: string, lines: string[]): void {
  if (semanticallyEqual(before, after, path.slice(path.lastIndexOf(".") + 1))) return;
  if (Array.isArray(before) && Array.isArray(after)) {
    for (let i = 0; i < Math.max(before.length, after.length); i++) {
      collectDifferences(before[i], after[i], `${path}[${i}]`, lines);
    }
  } else if (isJsonObject(before) && isJsonObject(after)) {
    const keys = new Set([...Object.keys(before), ...Object.keys(after)]);
    for (const key of [...keys].sort())
      collectDifferences(getKey(before, key), getKey(after, key), `${path}.${key}`, lines);
  } else {
    lines.push(`${path}: ${JSON.stringify(before) ?? "unset"} → ${JSON.stringify(after) ?? "unset"}`);
  }
}

function isUnset(value: unknown, field: string): boolean {
  if (value === undefined || value === null) return true;
  // Zero values inside maps and lists are significant.
  if (field === "{}" || field === "[]") return false;
  if (Array.isArray(value)) return value.length === 0;
  if (typeof value === "object" && plainStructFields.has(field)) {
    return Object.entries(value).every(([name, member]) => isUnset(member, name));
  }
  if (typeof value === "object") return mapFields.has(field) && Object.keys(value).length === 0;
  return (value === false || value === 0 || value === "") && !scalarPointerFields.has(field);
}
