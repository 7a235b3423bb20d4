export { SnapshotError, contentsForNewCluster, planClusterSnapshot, readClusterSnapshot } from "./snapshot.ts";
export type { ClusterSnapshot, ClusterSnapshotInfo } from "./snapshot.ts";
export { isS3, openSnapshotLocation, splitSnapshotPath, writeFileDurably } from "./location.ts";
export type { SnapshotLocation, StoredSnapshot } from "./location.ts";
export type { S3Settings } from "./s3-bucket.ts";
export { filterSnapshotFiles, unusedSnapshotName, hasSnapshotOrLater } from "./names.ts";
export {
  evaluateSnapshotSchedule,
  putMissingSnapshot,
  putScheduledSnapshotResult,
  putServerSnapshotSchedule,
  readSnapshotScheduleRecords,
} from "./schedule-status.ts";
export type { MissingSnapshot, ScheduledSnapshotResult, SnapshotScheduleStatus } from "./schedule-status.ts";
export { startSnapshotScheduler } from "./schedule.ts";
