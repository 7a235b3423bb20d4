/**
 * The name of a scheduled backup also has the id of its cluster: `kubun-20261201T150000Z-scheduled-1a2b3c4d.db`. So a
 * schedule can tell its own files from those of `agent snapshot save` and of other clusters.
 */
import { backupName, backupNames } from "./backup.ts";
import type { StoredBackup } from "./location.ts";

export const scheduledSuffix = (clusterId: string): string =>
  `-scheduled-${clusterId.replaceAll(/\W/g, "").slice(0, 16)}.db`;

export const scheduledName = (time: string, clusterId: string): string =>
  backupName(time).replace(".db", scheduledSuffix(clusterId));

/** Returns the name for the first second from `nowMs` on that is not taken. */
export function freeBackupName(nowMs: number, isTaken: (name: string) => boolean): string {
  const name = backupName(new Date(nowMs).toISOString());
  return isTaken(name) ? freeBackupName(nowMs + 1000, isTaken) : name;
}

export interface ListedBackup extends StoredBackup {
  readonly time: string;
  readonly isScheduled: boolean;
}

/** Returns the files that have the name of a complete backup, oldest first. */
export function backupsAmong(files: readonly StoredBackup[]): readonly ListedBackup[] {
  const listed = files.flatMap(({ name, sizeBytes }) => {
    const [plain] = backupNames([name.replace(/-scheduled-\w*\.db$/, ".db")]);
    if (plain === undefined) return [];
    const time = plain.replace(/^kubun-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.db$/, "$1-$2-$3T$4:$5:$6Z");
    return [{ name, time, sizeBytes, isScheduled: plain !== name }];
  });
  return listed.sort((a, b) => (a.name < b.name ? -1 : 1));
}
