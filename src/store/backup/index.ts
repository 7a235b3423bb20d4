export { BackupError, backupName, backupNames, contentsForNewCluster, planBackup, readBackup } from "./backup.ts";
export type { Backup, BackupInfo } from "./backup.ts";
export { isS3, openLocation, splitTarget, writeFileDurably } from "./location.ts";
export type { BackupLocation, S3Settings, StoredBackup } from "./location.ts";
export { startSchedule } from "./schedule.ts";
export type { Schedule } from "./schedule.ts";
