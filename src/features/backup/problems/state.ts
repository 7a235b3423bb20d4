/** The objects that the backup problem rules read, and their API paths. */
import { type CoreState, listSource, type SourcesOf } from "#api/problems/index.ts";
import type { Backup, BackupRule, BackupSchedule, Restore } from "../api/index.ts";

export interface BackupState extends CoreState {
  readonly backups?: readonly Backup[];
  readonly backupRules?: readonly BackupRule[];
  readonly backupSchedules?: readonly BackupSchedule[];
  readonly restores?: readonly Restore[];
}

export const backupSources: SourcesOf<BackupState> = {
  backups: listSource("/apis/kubun.dev/v1alpha1/backups"),
  backupRules: listSource("/apis/kubun.dev/v1alpha1/backuprules"),
  backupSchedules: listSource("/apis/kubun.dev/v1alpha1/backupschedules"),
  restores: listSource("/apis/kubun.dev/v1alpha1/restores"),
};
