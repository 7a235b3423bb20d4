/** The fields of the kinds in `kubun.dev`. */
import type { KubeObject } from "#api/index.ts";
import { objectsAt, renameFields, type Renames } from "../rename.ts";

/** On a Backup: the data format of what it has saved, if that is not the present one. */
export const backupFormatAnnotation = "kubun.dev/data-format";

/** A path has the new names of the rows above it. */
const renamesByKind: ReadonlyMap<string, Renames> = new Map<string, Renames>([
  ["AlertReceiver", { "status.alerts.*.since": "startTime" }],
  [
    "Backup",
    {
      "status.substitution": "keyMismatchError",
      "status.*.*.place": "location",
      "status.verification.substitution": "keyMismatchError",
      "status.verification.failedRepositories.*.place": "location",
      "status.volumes.*.copies.*.place": "location",
      "status.volumes.*.isExternal": "external",
      "status.volumes.*.isReleased": "released",
      "status.volumes.*.hostPath.isFile": "singleFile",
      "status.volumes.*.hostPath.isMovable": "movable",
    },
  ],
  [
    "BackupSchedule",
    {
      "spec.verifyEveryDays": "verificationIntervalDays",
      "status.lastSuccessTime": "lastSuccessfulTime",
      "status.lateTime": "overdueTime",
      "status.nextTime": "nextScheduleTime",
    },
  ],
  ["HostClaim", { "status.unusedSince": "unusedSinceTime" }],
  ["LocalVolumeInventory", { "spec.folders": "directories" }],
  [
    "NodePool",
    { "spec.scaleDown.belowPercent": "utilizationThresholdPercent", "status.machines.*.since": "lastTransitionTime" },
  ],
  ["Restore", { "spec.when": "policy", "status.folders": "directories", "status.since": "lastTransitionTime" }],
  ["RouteReport", { "spec.annotations.*.why": "message", "spec.problems.*.since": "startTime" }],
  [
    "ServiceTraffic",
    {
      "spec.newPods": "canary",
      "status.reports.*.newErrors": "canaryErrors",
      "status.reports.*.newResponses": "canaryResponses",
    },
  ],
  [
    "VolumeMove",
    {
      "spec.from": "sourceNodeName",
      "spec.to": "targetNodeName",
      "status.to": "targetNodeName",
      "status.passes": "completedPasses",
      "status.since": "lastTransitionTime",
      "status.volumes.*.fromFolder": "sourceDirectory",
      "status.volumes.*.toFolder": "targetDirectory",
    },
  ],
]);

export function convertKind(object: KubeObject, from: number): void {
  const { apiVersion, kind = "", metadata } = object;
  const renames = renamesByKind.get(kind);
  if (apiVersion !== "kubun.dev/v1alpha1" || renames === undefined) return;
  renameFields(object, renames);
  for (const { fieldsV1 } of metadata.managedFields ?? []) renameFields(fieldsV1, renames, "f:");
  for (const target of objectsAt(object, ["spec", "target"])) {
    target["hookBudgetSeconds"] ??= 600;
    target["timeoutSeconds"] ??= 21_600;
  }
  // Like the failover from a backup that it replaces, this policy never overwrites files that have come back.
  for (const spec of objectsAt(object, ["spec"])) if (spec["policy"] === "NodeLost") spec["policy"] = "Missing";
  if (kind === "Backup") metadata.annotations = { [backupFormatAnnotation]: String(from), ...metadata.annotations };
}
