/** Schemas of the job reports that kubelets send. Browser code imports only the types, so it does not load valibot. */
import * as v from "valibot";
import { type Infer } from "#lib/base/schema/index.ts";
import { failureReasonSchema, resticBackupSummarySchema } from "../restic/index.ts";

const backupJobFailureSchema = v.object({
  error: v.string(),
  reason: failureReasonSchema,
  /** Stands for the reason `Damaged`, which an older leader would reject. */
  isDamaged: v.optional(v.boolean()),
});
export type BackupJobFailure = Infer<typeof backupJobFailureSchema>;

/** The files in a repository that a kubelet hosts. Empty if the repository does not exist. */
export const repositoryListingSchema = v.object({
  snapshotIds: v.array(v.string()),
  dataFileCount: v.optional(v.pipe(v.number(), v.integer())),
  /** What can be written to its disk before pods are evicted, once the files of deleted claims are freed. */
  freeBytes: v.optional(v.number()),
});
export type RepositoryListing = Infer<typeof repositoryListingSchema>;

/** What a partial restore has left out. `paths` has only the first of them. */
const lostFilesSchema = v.object({ count: v.number(), paths: v.array(v.string()) });
export type LostFiles = Infer<typeof lostFilesSchema>;

/** `true` unless this job has made a partial restore. */
export const volumeRestoreOutcomeSchema = v.union([v.literal(true), lostFilesSchema]);

export const hostPathRestoreOutcomeSchema = v.object({
  lost: v.optional(lostFilesSchema),
  needsSnapshot: v.optional(v.boolean()),
  /** Why the node will never restore this snapshot. */
  refusal: v.optional(v.string()),
  isKept: v.optional(v.boolean()),
  setAside: v.optional(v.boolean()),
});
export type HostPathRestoreOutcome = Infer<typeof hostPathRestoreOutcomeSchema>;

export const volumeBackupResultSchema = v.object({
  /** One list per volume, with one entry per repository. */
  snapshots: v.array(v.array(v.union([resticBackupSummarySchema, backupJobFailureSchema]))),
  /** Failures of post hooks, which do not invalidate the snapshots. */
  hookErrors: v.array(v.string()),
  /** Time spent in hooks. Absent if there were none. */
  hookMs: v.optional(v.number()),
});
export type VolumeBackupResult = Infer<typeof volumeBackupResultSchema>;

/** A kubelet responds to a job with JSON Lines: a progress report every few seconds, then the result. */
export const backupJobReportSchema = v.union([
  v.object({ result: v.unknown() }),
  backupJobFailureSchema,
  v.object({ progress: v.string() }),
]);
export type BackupJobReport = Infer<typeof backupJobReportSchema>;
