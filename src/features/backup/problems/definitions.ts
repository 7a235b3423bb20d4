/** Defines the backup and restore problems. `src/api/problems/README.md` explains how to add a problem. */
import { nodeDownCodes, type ProblemDefinition, type ProblemReport } from "#api/problems/index.ts";

export type BackupFinding = ProblemReport<keyof typeof backupProblemDefinitions>;

export const backupProblemDefinitions = {
  BackupPasswordMissing: {
    severity: "critical",
    what: "The Secret kube-system/{secret} with the password for {location} is missing. The cluster cannot create or restore backups there.",
    remedy: 'Pass the password that you saved: "agent backup create --to {location} --password-file FILE".',
  },
  BackupFailed: {
    severity: "critical",
    what: "The last backup to {location} failed.",
    remedy:
      'Fix the cause and run "agent backup create". A schedule retries automatically within 15 minutes. To stop using this target, run "agent backup delete {name}".',
  },
  BackupIncomplete: {
    severity: "critical",
    what: "The last backup to {location} is incomplete.",
    remedy: 'Fix the cause and run "agent backup create". A schedule retries automatically within an hour.',
  },
  BackupRepositoryMismatch: {
    severity: "critical",
    what: "A repository in {location} was replaced by one with a different key. kubun will not write to it or restore from it.",
    remedy:
      'Treat whoever can write to this backup target as compromised. Put the original repository back, or back up to another target with "agent backup create --to".',
  },
  BackupOverdue: {
    severity: "critical",
    what: "The schedule {name} is overdue for a complete backup to {location}.",
    remedy:
      '"agent backup list" shows whether a backup failed or is still running. Cancel a stuck backup with "agent backup delete".',
  },
  BackupNotVerified: {
    severity: "warning",
    what: "No backup in {location} has ever been verified.",
    remedy: "Verify a backup, which reads and checks all of its data. A schedule does this every week.",
  },
  BackupVerificationFailed: {
    severity: "critical",
    what: "The backup {name} in {location} failed verification.",
    remedy: 'Fix the cause and run "agent backup create". The cluster verifies the new backup automatically.',
  },
  BackupVerificationIncomplete: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "The verification of the backup {name} in {location} could not finish. That is no evidence of damage.",
    remedy: "Make the backup target reachable again. The cluster retries automatically.",
  },
  BackupRepositoryDamaged: {
    severity: "critical",
    what: "The repository {repository} in {location} is damaged. Any backup in it may be affected.",
    remedy:
      'Check its disk, and follow the message. A new backup repairs the repository, or fails. If you need files from it now, restore them first with "agent volume restore CLAIM --partial". If you no longer use the repository, run "agent delete damagedrepository {name}".',
  },
  BackupDataLost: {
    severity: "warning",
    what: "The repository {repository} in {location} has lost data that some backups need. It frees no space while they exist.",
    remedy:
      'Create a backup, which uploads the data again if it still exists. Delete the backups that remain affected with "agent backup delete NAME", or with "restic forget" if the cluster no longer lists them.',
  },
  BackupCopyLost: {
    severity: "critical",
    what: "Copies of the backup {name} are missing from {locations}. Affected backups: {count}.",
    remedy:
      "If a disk is not mounted, mount it. Otherwise create a new backup. The cluster does this automatically, unless a whole directory is missing or the schedule is suspended.",
  },
  BackupPeerMissing: {
    severity: "critical",
    what: "Backups are set up to go to other nodes, but {name} is the only node left.",
    remedy:
      'Join another node, or back up to another target with "agent backup create --to TARGET". Move a schedule there with "agent backup schedule --name NAME --to TARGET".',
  },
  BackupHostRemoved: {
    severity: "critical",
    what: "The backups in {location} are out of reach, because {node} is no longer in the cluster.",
    remedy:
      'Back up to another target, as with "{command}". If you still have the directory, keep it: "agent backup restore --from DIRECTORY" can read it.',
  },
  BackupCopyUnchecked: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "The cluster cannot check whether the backups in {location} still exist.",
    remedy:
      'Make the backup target reachable again. The cluster rechecks automatically. To stop using this target, delete its backups with "agent delete backup.kubun.dev NAME".',
  },
  BackupDatedInFuture: {
    severity: "warning",
    what: "The backup {name} in {location} is dated {time}, which is in the future. Its real age is unknown.",
    remedy:
      'If a clock is wrong now, correct it. If it was wrong at the time of the backup, run "agent backup create" and then "agent backup delete {name}".',
  },
  BackupNotDeleted: {
    severity: "warning",
    what: "The data of the old backup {name} cannot be deleted.",
    remedy:
      'Fix the cause, and the cluster retries within a minute. To drop the Backup and leave its data in place, run "agent delete backup.kubun.dev {name}".',
  },
  BackupScheduleInvalid: {
    severity: "critical",
    what: "The schedule {name} creates no backups because its cron expression is invalid.",
    remedy: 'Set a valid schedule: agent backup schedule "0 3 * * *" --name {name}',
  },
  BackupScheduleSuspended: {
    severity: "warning",
    what: "The schedule {name} was suspended when the cluster was restored, and creates no backups.",
    remedy: 'If this is not a restore drill and the old cluster is gone, run "agent backup schedule --name {name}".',
  },
  VolumesWithoutCopy: {
    severity: "warning",
    what: "Volumes that have been in use for over a day have no copy, and no backups are scheduled. Affected volumes: {count}.",
    remedy:
      'To back up now and every night, run "{command}". To do without, run "agent volume exclude VOLUME" for one volume, or "agent backup decline" for the cluster.',
  },
  VolumeNotInBackup: {
    severity: "warning",
    what: "{source} is not backed up, although pods can write to it.",
    remedy: 'To back it up, run "agent volume include {source}". To skip it, run "agent volume exclude {source}".',
  },
  BackupVolumeEmptied: {
    severity: "warning",
    what: "{source} is empty in its newest backup. The last backup with its data is {backup}.",
    remedy:
      'If the data is lost, run "{command}", and then "agent backup create". If the volume may be empty, run "agent volume include {source} --allow-empty". Otherwise, this warning ends after 30 days, and a schedule may then delete {backup}.',
  },
  BlockVolumeNotInBackup: {
    severity: "warning",
    what: "{source} cannot be backed up because it is a raw block device.",
    remedy: 'Back it up with the tools of its application, and run "agent volume exclude {source}".',
  },
  RestoreFailing: {
    severity: "critical",
    what: "A restore from the backup {backup} is not making progress.",
    remedy:
      'Fix the cause, and the restore continues automatically. To cancel it, run "agent delete restore.kubun.dev {name}".',
  },
  RestoreDataDamaged: {
    severity: "critical",
    what: "A restore cannot finish, because the backup {backup} is damaged. No files were replaced.",
    remedy:
      'Restore another backup, or get the readable files with "{command}". If the problem remains afterwards, clear it with "agent delete restore.kubun.dev {name}".',
  },
  RestoreSkippedData: {
    severity: "warning",
    what: "A restore from the backup {backup} skipped some data.",
    remedy:
      'Restore the items in the message if you need them. Then clear this problem with "agent delete restore.kubun.dev {name}".',
  },
  RestoreFailed: {
    severity: "critical",
    what: "A restore from the backup {backup} failed. No files were replaced.",
    remedy: 'Fix the cause and restore again. Clear this problem with "agent delete restore.kubun.dev {name}".',
  },
} satisfies Record<string, ProblemDefinition>;
