/**
 * Stores each server's snapshot schedule and the last scheduled snapshot's outcome in the store. Every server can
 * therefore report whether snapshots succeed, even after a restart or a leader change.
 */
import * as v from "valibot";
import { dueAtMs, isFutureTimestamp, overdueAtMs } from "#lib/base/index.ts";
import { decodeVersionedJson, type Infer } from "#lib/base/schema/index.ts";
import { type KeyValue, type LeaderKey, type Storage, txnAsLeader } from "#store/mvcc/index.ts";

/** One server's snapshot flags. */
const serverSnapshotScheduleSchema = v.object({
  node: v.string(),
  schedule: v.string(),
  target: v.string(),
  sinceMs: v.number(),
});
export type ServerSnapshotSchedule = Infer<typeof serverSnapshotScheduleSchema>;

const scheduledSnapshotResultSchema = v.object({
  success: v.optional(
    v.object({
      atMs: v.number(),
      node: v.string(),
      name: v.string(),
      target: v.string(),
      sizeBytes: v.optional(v.number()),
    }),
  ),
  /** Absent if the last attempt succeeded. */
  failure: v.optional(
    v.object({
      /** Start of the current run of failures. */
      sinceMs: v.number(),
      node: v.string(),
      message: v.string(),
      /** The snapshot was saved, but deleting old snapshots failed. */
      isSaved: v.boolean(),
    }),
  ),
});
export type ScheduledSnapshotResult = Infer<typeof scheduledSnapshotResultSchema>;

/** Recorded by the server that took the last good snapshot if the file disappears. */
const missingSnapshotSchema = v.object({
  name: v.string(),
  sinceMs: v.number(),
  message: v.string(),
});
export type MissingSnapshot = Infer<typeof missingSnapshotSchema>;

export interface SnapshotScheduleRecords {
  readonly schedules: readonly ServerSnapshotSchedule[];
  readonly outcome: ScheduledSnapshotResult;
  readonly missing?: MissingSnapshot | undefined;
}

export interface SnapshotScheduleStatus extends ScheduledSnapshotResult {
  /** Empty if no server has a schedule. */
  readonly schedules: readonly ServerSnapshotSchedule[];
  readonly warnings: readonly SnapshotScheduleWarning[];
}

export interface SnapshotScheduleWarning {
  readonly reason:
    "ScheduledSnapshotFailed" | "ScheduledSnapshotOverdue" | "ScheduledSnapshotMissing" | "OldSnapshotsNotDeleted";
  readonly node: string;
  readonly since: string;
  readonly message: string;
}

export interface SnapshotScheduleStatusInput {
  readonly nowMs: number;
  /**
   * How long this server has run without a leader change or a clock step. Only this time counts toward lateness, so a
   * machine that was off or suspended can catch up first.
   */
  readonly steadyMs: number;
  /** Names of the cluster's current servers. */
  readonly servers: readonly string[];
  readonly nextAfter: (schedule: string, ms: number) => number;
}

const prefix = "/kubun/snapshots/";
const outcomeKey = `${prefix}outcome`;
const missingKey = `${prefix}missing`;
const serverKey = (node: string): string => `${prefix}servers/${node}`;

/** A snapshot may take this long before it counts as late. */
const graceMs = 5 * 60_000;

/**
 * Returns when the next snapshot is due. If the last time is in the future, a clock was wrong, so a snapshot is due
 * immediately.
 */
export function snapshotDueAtMs(
  { success }: ScheduledSnapshotResult,
  {
    sinceMs,
    nowMs,
    nextAfter,
  }: { readonly sinceMs: number; readonly nowMs: number; readonly nextAfter: (ms: number) => number },
): number {
  const fromMs = success?.atMs ?? sinceMs;
  return isFutureTimestamp(fromMs, nowMs) ? 0 : dueAtMs(nextAfter, { lastMs: fromMs });
}

export function evaluateSnapshotSchedule(
  records: SnapshotScheduleRecords,
  { nowMs, steadyMs, servers, nextAfter }: SnapshotScheduleStatusInput,
): SnapshotScheduleStatus {
  const schedules = records.schedules.filter(({ node }) => servers.includes(node));
  if (schedules.length === 0) return { schedules, warnings: [] };
  const { success, failure } = records.outcome;
  const status = { schedules, ...records.outcome };
  const time = (ms: number) => new Date(ms).toISOString().replace(/\.\d+/, "");
  const last = success
    ? `The last good snapshot was taken at ${time(success.atMs)}.`
    : "No scheduled snapshot has been taken yet.";
  const warnings: SnapshotScheduleWarning[] = [];
  if (failure) {
    const reason = failure.isSaved ? "OldSnapshotsNotDeleted" : "ScheduledSnapshotFailed";
    warnings.push({ reason, node: failure.node, since: time(failure.sinceMs), message: `${failure.message}. ${last}` });
    if (!failure.isSaved) return { ...status, warnings };
  }
  if (success && records.missing?.name === success.name) {
    const { sinceMs, message } = records.missing;
    warnings.push({ reason: "ScheduledSnapshotMissing", node: success.node, since: time(sinceMs), message });
  }
  const sinceMs = Math.min(...schedules.map((each) => each.sinceMs));
  // Any server may be the leader, so use the slowest schedule.
  const dueMs = Math.max(
    nowMs - steadyMs,
    ...schedules.map(({ schedule }) =>
      snapshotDueAtMs(records.outcome, { sinceMs, nowMs, nextAfter: (ms) => nextAfter(schedule, ms) }),
    ),
  );
  if (nowMs > overdueAtMs(dueMs, { graceMs })) {
    const without = servers.filter((name) => !schedules.some(({ node }) => node === name));
    const cause =
      without.length > 0
        ? `These servers have --snapshot-schedule off, and take no snapshots while they are the leader: ${without.join(", ")}`
        : "The leader has recorded no result, so its target is slow or hangs, or the store cannot be written";
    const node = without[0] ?? success?.node ?? schedules[0]!.node;
    warnings.push({ reason: "ScheduledSnapshotOverdue", node, since: time(dueMs), message: `${cause}. ${last}` });
  }
  return { ...status, warnings };
}

/** With `serializable`, reads only the local replica, which works without a quorum. */
export async function readSnapshotScheduleRecords(
  storage: Storage,
  { serializable }: { readonly serializable: boolean },
): Promise<SnapshotScheduleRecords> {
  const { kvs } = await storage.range({ key: prefix, rangeEnd: `${prefix.slice(0, -1)}0`, serializable });
  const outcome = kvs.find(({ key }) => key === outcomeKey);
  const missing = kvs.find(({ key }) => key === missingKey);
  return {
    missing: missing && decode(missingSnapshotSchema, missing),
    schedules: kvs
      .filter(({ key }) => key.startsWith(serverKey("")))
      .map((kv) => decode(serverSnapshotScheduleSchema, kv)),
    outcome: outcome ? decode(scheduledSnapshotResultSchema, outcome) : {},
  };
}

/** Records a server's schedule, or deletes the record if `next` is undefined. Skips the write if nothing changed. */
export async function putServerSnapshotSchedule(
  storage: Storage,
  node: string,
  next: ServerSnapshotSchedule | undefined,
): Promise<void> {
  const key = serverKey(node);
  const [kv] = (await storage.range({ key })).kvs;
  const old = kv && decode(serverSnapshotScheduleSchema, kv);
  if (old?.schedule === next?.schedule && old?.target === next?.target) return;
  await putOrDelete(storage, key, next);
}

export const putMissingSnapshot = (storage: Storage, missing: MissingSnapshot | undefined): Promise<void> =>
  putOrDelete(storage, missingKey, missing);

async function putOrDelete(storage: Storage, key: string, record: object | undefined): Promise<void> {
  const change = record ? ({ type: "put", key, value: encode(record) } as const) : ({ type: "delete", key } as const);
  await storage.txn({ compare: [], success: [change], failure: [] });
}

export async function putScheduledSnapshotResult(
  storage: Storage,
  outcome: ScheduledSnapshotResult,
  leaderKey: LeaderKey,
): Promise<void> {
  const put = { type: "put", key: outcomeKey, value: encode(outcome) } as const;
  await txnAsLeader(storage, { compare: [], success: [put], failure: [] }, leaderKey);
}

const encode = (record: object): Uint8Array => new TextEncoder().encode(JSON.stringify(record));

function decode<S extends v.GenericSchema>(schema: S, { key, value }: KeyValue): Infer<S> {
  return decodeVersionedJson("clusterRecord", schema, value, key);
}
