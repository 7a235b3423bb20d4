/**
 * `store.json` records that this server had a store, and which revision the store reached. The file is separate from
 * `member/` (the Raft data) and `node.json`. If either of those is lost, the next start notices the loss instead of
 * creating an empty cluster.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import { ConfigError } from "../config-error.ts";
import { type NodeFileCluster, nodeFileSchema } from "./node-file.ts";
import type { DataPaths } from "./paths.ts";
import * as v from "valibot";

const storeRecordSchema = v.object({
  /** A copy of `node.json`, for `agent recover`. */
  node: nodeFileSchema,
  /** The store had reached at least this revision. Written at the first start, when the servers change, and at a stop. */
  revision: v.number(),
  /** The Raft log had reached at least this index. */
  index: v.optional(v.number()),
});
export type StoreRecord = Infer<typeof storeRecordSchema>;

/** Returns undefined if the file is missing or corrupt or, if `cluster` is given, belongs to another member. */
export function readStoreRecord(paths: DataPaths, cluster?: NodeFileCluster): StoreRecord | undefined {
  const record = existsSync(paths.storeRecord)
    ? tryDecodeJson(storeRecordSchema, readFileSync(paths.storeRecord))
    : undefined;
  // In a directory without a node, this may be an unrelated user file with the same name.
  if (record === undefined) return undefined;
  const { clusterId, memberId } = record.node.cluster;
  return cluster === undefined || (cluster.clusterId === clusterId && cluster.memberId === memberId)
    ? record
    : undefined;
}

export function writeStoreRecord(paths: DataPaths, record: StoreRecord): void {
  replaceFileSync(paths.storeRecord, JSON.stringify(record));
}

const hasLog = ({ member }: DataPaths): boolean =>
  existsSync(member) && readdirSync(member).some((name) => /^[0-9a-f]{16}\.log$/.test(name));

const recoveryAdvice = ({ root }: Pick<DataPaths, "root">): string =>
  `On a single server, "agent recover --data-dir ${shellQuoteIfNeeded(root)}" shows what can be saved. If other servers have a quorum, run ` +
  '"agent member remove NODE" on one of them, then "agent join SERVER --token-file FILE" here';

/** Without its log, a single server would start an empty cluster, and a voter would break its promises. */
export function isRaftLogLost(paths: DataPaths, cluster: NodeFileCluster): boolean {
  return !hasLog(paths) && (cluster.replica === "created" || readStoreRecord(paths, cluster) !== undefined);
}

/** Throws ConfigError if a directory without `node.json` holds the remains of a server. */
export function assertNodeFileNotLost(paths: DataPaths): void {
  const record = readStoreRecord(paths);
  // With an external etcd, the cluster's data is safe without this file.
  if (!hasLog(paths) && (record === undefined || record.node.datastore !== undefined)) return;
  throw new ConfigError(
    `${paths.node} is missing, but ${paths.root} holds the data of a server. ${recoveryAdvice(paths)}. ` +
      `To start an empty cluster instead, run "agent reset --data-dir ${shellQuoteIfNeeded(paths.root)}"`,
  );
}

/** Returns the logs that an interrupted `agent recover` has written but not installed, the latest first. */
export const listUnfinishedRecoveries = ({ root }: DataPaths): readonly string[] =>
  readdirSync(root)
    .filter((name) => /^member\.new-\d+$/.test(name))
    .toSorted()
    .toReversed()
    .map((name) => join(root, name));
