/**
 * The order of groups and versions in discovery. If two groups have a resource with the same name, `kubectl` uses the
 * first.
 */
import type { ResourceDefinition } from "#api/index.ts";
import { lookupTable } from "#lib/base/index.ts";

export interface ApiServicePriority {
  readonly group: number;
  readonly version: number;
}

/**
 * Group priorities, with upstream's values. The first entry is the exception: upstream lists that group first without
 * assigning it a number.
 */
const groups = lookupTable<number>({
  "apiregistration.k8s.io": 20_000,
  "": 18000,
  apps: 17800,
  "events.k8s.io": 17750,
  "authentication.k8s.io": 17700,
  "authorization.k8s.io": 17600,
  autoscaling: 17500,
  batch: 17400,
  "certificates.k8s.io": 17300,
  "networking.k8s.io": 17200,
  policy: 17100,
  "rbac.authorization.k8s.io": 17000,
  "storage.k8s.io": 16800,
  "apiextensions.k8s.io": 16700,
  "admissionregistration.k8s.io": 16700,
  "scheduling.k8s.io": 16600,
  "coordination.k8s.io": 16500,
  "node.k8s.io": 16300,
  "discovery.k8s.io": 16200,
  "resource.k8s.io": 16200,
  "flowcontrol.apiserver.k8s.io": 16100,
  "storagemigration.k8s.io": 15800,
});

const versions = lookupTable<number>({
  "/v1": 1,
  "autoscaling/v2": 30,
  "flowcontrol.apiserver.k8s.io/v1": 21,
});
const versionDefault = 15;
/** Custom resources have this priority. */
const custom: ApiServicePriority = { group: 1000, version: 100 };
/**
 * kubun's kinds rank below user-installed CRDs, so that `kubectl get backups` refers to Velero's if it is installed.
 */
const ownGroupPriority = 1;

export const isBuiltInGroup = (group: string): boolean => Object.hasOwn(groups, group);
export const groupPriority = (group: string): number =>
  groups[group] ?? (group === "kubun.dev" ? ownGroupPriority : custom.group);

/** Resources of `scheduling.k8s.io` that kubun serves, but that upstream disables by default. */
const gangSchedulingResources = new Set(["workloads", "podgroups"]);

/**
 * Returns the priorities of the locally served groups in discovery. `scheduling.k8s.io` ranks below CRDs if it would
 * hide a CRD that it does not hide upstream, such as Kueue's `workloads`.
 */
export function discoveryPriorities(served: ReadonlyMap<string, readonly ResourceDefinition[]>): Map<string, number> {
  const hidesCrd = [...served.values()].flat().some((each) => each.custom && gangSchedulingResources.has(each.plural));
  const priorityOf = (group: string) =>
    hidesCrd && group === "scheduling.k8s.io" ? custom.group - 1 : groupPriority(group);
  return new Map([...served.keys()].map((group) => [group, priorityOf(group)]));
}

export function versionPriority(group: string, version: string): number {
  return isBuiltInGroup(group) ? (versions[`${group}/${version}`] ?? versionDefault) : custom.version;
}
