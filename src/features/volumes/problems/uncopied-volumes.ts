/** Reports the volumes that exist only once, until someone has decided whether the cluster gets backups. */
import { keyOf, localVolumeAnnotations, parseTime } from "#api/index.ts";
import type { RuleContext } from "#api/problems/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { replicationFor, replicationNameOfVolume } from "#features/replication/api/volume-replication.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { type BackupSource, latestCopyOf } from "#features/backup/api/backup-sources.ts";
import {
  backupSecretNamespace,
  backupsDeclinedAnnotation,
  finishedBackups,
  latestVolumeCopies,
} from "#features/backup/api/backups.ts";
import { type BackupFinding, backupSourcesOf } from "#features/backup/problems/index.ts";
import type { VolumeState } from "./overview.ts";

const dayMs = 24 * 3_600_000;
const namedMax = 10;

/** One problem for the cluster, because one decision clears it. */
export function* uncopiedVolumeProblems(state: VolumeState, { nowMs }: RuleContext): Iterable<BackupFinding> {
  const { backups, backupSchedules, namespaces, volumeReplications = [] } = state;
  if (!backups || !backupSchedules || !namespaces || backupSchedules.some(({ spec }) => !spec.suspend)) return;
  const system = namespaces.find(({ metadata }) => metadata.name === backupSecretNamespace);
  if (system?.metadata.annotations?.[backupsDeclinedAnnotation] !== undefined) return;

  const copies = latestVolumeCopies(backups);
  const replications = new Map(volumeReplications.map((each) => [each.metadata.name, each]));
  const hasStandby = (volume: PersistentVolume): boolean => {
    const replication = replications.get(replicationNameOfVolume(volume) ?? "");
    const phase = replication && replicationFor(replication, volume.metadata.name).status?.phase;
    return phase !== undefined && phase !== "Seeding" && phase !== "Unprotected";
  };
  const hasCopy = ({ name, volume }: BackupSource): boolean =>
    volume ? !!latestCopyOf(volume, copies) || hasStandby(volume) : copies.has(name);
  // If only one namespace was listed, the labels of claims in other namespaces are unknown.
  const claims = new Set(state.persistentVolumeClaims?.map(keyOf));
  const isInUse = ({ id, volume, pods }: BackupSource): boolean =>
    volume ? volume.status?.phase === "Bound" && claims.has(id) : pods.length > 0;
  // Once there is a backup or a schedule, undecided data has its own problem.
  const decisions = backups.length + backupSchedules.length > 0 ? ["Included"] : ["Included", "Undecided"];
  const ruleTimes = new Map(state.backupRules?.map(({ metadata, spec }) => [spec.source, metadata?.creationTimestamp]));
  const uncopied = backupSourcesOf(state).filter(
    (source) =>
      decisions.includes(source.decision) &&
      isInUse(source) &&
      !hasCopy(source) &&
      nowMs - firstUseMsOf(source, ruleTimes.get(source.id)) >= dayMs,
  );
  if (uncopied.length === 0) return;

  const names = uncopied.map(({ id }) => shellQuoteIfNeeded(id)).sort();
  const more = names.length > namedMax ? `, and ${names.length - namedMax} more` : "";
  const needsTarget =
    state.nodes?.length === 1 &&
    backupSchedules.length === 0 &&
    finishedBackups(backups).every(({ status }) => status!.phase === "Failed");
  yield {
    code: "VolumesWithoutCopy",
    object: { kind: "Cluster", name: "backups" },
    parameters: { count: names.length, command: `agent backup schedule${needsTarget ? " --to DIRECTORY" : ""}` },
    detail: names.slice(0, namedMax).join(", ") + more,
    command: "agent volume list",
  };
}

/** Infinity if the source was never used. A host path's pods come and go, but its rule dates from its first deployment. */
function firstUseMsOf({ type, volume, pods }: BackupSource, ruleTime: string | undefined): number {
  const times = volume
    ? [
        type === "Local"
          ? volume.metadata.annotations?.[localVolumeAnnotations.used]
          : volume.metadata.creationTimestamp,
      ]
    : [ruleTime, ...pods.map(({ metadata }) => metadata.creationTimestamp)];
  return Math.min(...times.map((time) => parseTime(time) ?? Infinity));
}
