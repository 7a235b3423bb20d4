/** Detects volumes that had data in one backup and have none in the next, as after the loss of a disk. Pure. */
import { formatTime, hostPathId, parseTime } from "#api/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { finishedBackups, latestVolumeCopies, restorableVolumes } from "./backups.ts";
import type { BackupRule } from "./kinds/backup-rule.ts";
import type { BackedUpVolume, Backup } from "./kinds/backup.ts";

/** A volume that has been empty for this long counts as deliberately empty. */
const emptiedMsMax = 30 * 24 * 3_600_000;

export interface EmptiedVolume {
  /** The volume's newest copy, which is empty. */
  readonly saved: BackedUpVolume;
  /** The newest backup that has the volume's data. */
  readonly lastWithData: Backup;
}

/** Returns the volumes whose newest copy has an `emptiedTime`, and whose data is still in one of the backups. */
export function emptiedVolumesOf(all: readonly Backup[]): readonly EmptiedVolume[] {
  const ended = finishedBackups(all);
  return [...latestVolumeCopies(ended).values()].flatMap(({ saved }) => {
    if (saved.emptiedTime === undefined) return [];
    const lastWithData = ended.find((backup) =>
      restorableVolumes(backup).some((each) => isSameVolume(each, saved) && each.sizeBytes > 0),
    );
    return lastWithData ? [{ saved, lastWithData }] : [];
  });
}

export interface EmptiedVolumeInput {
  /** The other backups, in all targets. */
  readonly earlier: readonly Backup[];
  readonly rules: readonly BackupRule[];
  readonly nowMs: number;
}

/**
 * Sets `emptiedTime` on the volumes of a new backup. Each backup inherits the time from its predecessor, because
 * retention may delete the first empty backup.
 */
export function markEmptiedVolumes(
  volumes: readonly BackedUpVolume[],
  { earlier, rules, nowMs }: EmptiedVolumeInput,
): BackedUpVolume[] {
  const copies = latestVolumeCopies(earlier);
  return volumes.map((saved) => {
    const previous = copies.get(saved.name)?.saved;
    if (saved.sizeBytes > 0 || !previous || !isSameVolume(previous, saved) || mayBeEmpty(saved, rules)) return saved;

    const emptiedMs = previous.sizeBytes > 0 ? nowMs : parseTime(previous.emptiedTime);
    if (emptiedMs === undefined || nowMs - emptiedMs >= emptiedMsMax) return saved;
    return { ...saved, emptiedTime: formatTime(Math.min(emptiedMs, nowMs)) };
  });
}

export function mayBeEmpty(saved: BackedUpVolume, rules: readonly BackupRule[]): boolean {
  const onAllNodes = saved.hostPath && hostPathId("*", saved.hostPath.path);
  return rules.some(({ spec }) => spec.allowEmpty && [sourceIdOf(saved), onAllNodes].includes(spec.source));
}

/** Returns the volume's name as a shell word, the backup with its data, and the command that restores that data. */
export function describeEmptiedVolume({ saved, lastWithData }: EmptiedVolume) {
  const source = shellQuoteIfNeeded(sourceIdOf(saved));
  const backup = lastWithData.metadata.name;
  // A restore never writes to an NFS or CSI volume.
  const command = `agent volume restore ${source} --backup ${backup}${saved.external ? " --path DIRECTORY" : ""}`;
  return { source, backup, command };
}

const sourceIdOf = ({ claim, name }: BackedUpVolume): string => claim || name;

/** A volume that a new claim has bound starts a new history. */
const isSameVolume = (a: BackedUpVolume, b: BackedUpVolume): boolean => a.name === b.name && a.claimUid === b.claimUid;
