/** The objects that the backup problem rules read, and their API paths. */
import { type CoreClusterState, problemListSource, type ProblemSourcesOf } from "#api/problems/index.ts";
import type { Backup, BackupRule, BackupSchedule, DamagedRepository, Restore } from "../api/index.ts";

export interface BackupState extends CoreClusterState {
  readonly backups?: readonly Backup[];
  readonly backupRules?: readonly BackupRule[];
  readonly backupSchedules?: readonly BackupSchedule[];
  readonly damagedRepositories?: readonly DamagedRepository[];
  readonly restores?: readonly Restore[];
}

export const backupProblemSources: ProblemSourcesOf<BackupState> = {
  backups: problemListSource("/apis/kubun.dev/v1alpha1/backups"),
  backupRules: problemListSource("/apis/kubun.dev/v1alpha1/backuprules"),
  backupSchedules: problemListSource("/apis/kubun.dev/v1alpha1/backupschedules"),
  damagedRepositories: problemListSource("/apis/kubun.dev/v1alpha1/damagedrepositories"),
  restores: problemListSource("/apis/kubun.dev/v1alpha1/restores"),
};
