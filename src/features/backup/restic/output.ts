/** Schemas for restic's output. */
import * as v from "valibot";
import { type Infer } from "#lib/base/schema/index.ts";

/** Bounded, so that one compromised node cannot break the whole backup with a value that the API server rejects. */
const sizeSchema = v.pipe(v.number(), v.integer(), v.minValue(0), v.ltValue(2 ** 48));

export const resticBackupSummarySchema = v.object({
  /** Older restic versions report only the first eight digits. */
  snapshotId: v.pipe(v.string(), v.regex(/^[0-9a-f]{8,64}$/)),
  sizeBytes: sizeSchema,
  /** Bytes that were new to the repository, before compression. */
  addedBytes: sizeSchema,
});
export type ResticBackupSummary = Infer<typeof resticBackupSummarySchema>;

export const resticSnapshotSchema = v.object({
  id: v.string(),
  /** RFC 3339. */
  time: v.string(),
  tags: v.optional(v.array(v.string())),
});
export type ResticSnapshot = Infer<typeof resticSnapshotSchema>;

export const failureReasonSchema = v.picklist([
  "NotInstalled",
  "NoRepository",
  "WrongPassword",
  "Locked",
  "Full",
  "Other",
]);
export type FailureReason = Infer<typeof failureReasonSchema> | "Damaged";

export const masterKeySchema = v.object({ encrypt: v.string(), mac: v.object({ k: v.string(), r: v.string() }) });
