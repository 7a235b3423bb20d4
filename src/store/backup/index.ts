export { BackupError, contentsForNewCluster, planBackup, readBackup } from "./backup.ts";
export type { Backup, BackupInfo } from "./backup.ts";
export { isS3, openLocation, refuseExisting, splitTarget, writeFileDurably } from "./location.ts";
export type { BackupLocation, S3Settings, StoredBackup } from "./location.ts";
export { backupsAmong, freeBackupName } from "./names.ts";
export { judgeSchedule, putOutcome, putServerSchedule, readScheduleRecords } from "./schedule-status.ts";
export type { ScheduleStatus } from "./schedule-status.ts";
export { startSchedule } from "./schedule.ts";
