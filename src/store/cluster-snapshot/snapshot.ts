/**
 * A cluster snapshot is an etcd snapshot file, readable by `etcdutl snapshot status`, with one extra bucket. That
 * bucket holds what a new cluster needs besides the key-value data: the CA keys and node.json. A snapshot therefore
 * contains all of the cluster's secrets.
 */
import * as v from "valibot";
import { type FormatVersions, formatVersions } from "#lib/base/index.ts";
import { bytesSchema, type Infer } from "#lib/base/schema/index.ts";
import { PackedFormat } from "#lib/pack/index.ts";
import { BoltError, planSnapshot, readSnapshotContents, readSnapshotFile } from "#store/etcd/index.ts";
import type { BoltFile, RandomAccessFile } from "#store/etcd/index.ts";
import type { KeyValue, LeaseReader, Storage } from "#store/mvcc/index.ts";

const snapshotInfoSchema = v.object({
  /** File format version. */
  format: v.number(),
  clusterId: v.string(),
  nodeName: v.string(),
  /** RFC 3339. */
  time: v.string(),
  /** Version of the binary that took the snapshot. */
  version: v.string(),
  revision: v.number(),
  keys: v.number(),
});
export type ClusterSnapshotInfo = Infer<typeof snapshotInfoSchema>;

export interface ClusterSnapshot {
  readonly info: ClusterSnapshotInfo;
  readonly kvs: readonly KeyValue[];
  readonly leases: readonly { readonly id: number; readonly ttlSeconds: number }[];
  /** Keyed by path relative to the data directory. */
  readonly files: ReadonlyMap<string, Uint8Array>;
}

export class SnapshotError extends Error {
  override readonly name = "SnapshotError";
}

const bucket = "kubun";
/** Bucket key of the snapshot header. */
const headItem = "head";

const snapshotHeaderSchema = v.object({
  info: snapshotInfoSchema,
  files: v.array(v.tuple([v.string(), bytesSchema])),
});
type SnapshotHeader = Infer<typeof snapshotHeaderSchema>;

const headFormatOf = (versions: FormatVersions) =>
  new PackedFormat<SnapshotHeader>("kubun backup", versions, snapshotHeaderSchema);

export async function planClusterSnapshot(options: {
  readonly storage: Storage & Partial<LeaseReader>;
  readonly info: Omit<ClusterSnapshotInfo, "format" | "revision" | "keys">;
  readonly files: ReadonlyMap<string, Uint8Array>;
}): Promise<{ readonly info: ClusterSnapshotInfo; readonly file: BoltFile }> {
  const contents = await readSnapshotContents(options.storage);
  const { revision, kvs } = contents;
  const info: ClusterSnapshotInfo = {
    format: formatVersions.backup.writes,
    ...options.info,
    revision,
    keys: kvs.length,
  };
  const items = new Map([[headItem, headFormatOf(formatVersions.backup).pack({ info, files: [...options.files] })]]);
  // A snapshot has no Raft log, so the term and index are placeholders.
  const file = planSnapshot({ ...contents, raftTerm: 1, raftIndex: 1, extra: { bucket, items } });
  return { info, file };
}

/**
 * Reads the whole file. Throws SnapshotError if it is corrupt, incomplete or not a snapshot.
 *
 * @param keepsValue see `readSnapshotFile`
 * @param versions the versions to accept
 */
export async function readClusterSnapshot(
  file: RandomAccessFile,
  keepsValue?: (kv: KeyValue) => boolean,
  versions: FormatVersions = formatVersions.backup,
): Promise<ClusterSnapshot> {
  const { kvs, leases, revision, extra } = await readSnapshotFile(file, bucket, keepsValue).catch((error: unknown) => {
    if (!(error instanceof BoltError)) throw error;
    throw new SnapshotError(error.message, { cause: error });
  });
  const { info, files } = readHead(extra, versions);
  if (info.revision !== revision || info.keys !== kvs.length) {
    throw new SnapshotError(
      `its contents do not match its header, which declares ${info.keys} keys at revision ${info.revision}`,
    );
  }
  return { info, kvs, leases, files: new Map(files) };
}

function readHead(items: ReadonlyMap<string, Uint8Array>, versions: FormatVersions): SnapshotHeader {
  if (items.size === 0) {
    throw new SnapshotError("it is an etcd snapshot, not a kubun cluster snapshot; restore it with etcdutl");
  }
  try {
    return headFormatOf(versions).unpack(items.get(headItem) ?? new Uint8Array());
  } catch (cause) {
    throw new SnapshotError(`its header cannot be read: ${(cause as Error).message}`, { cause });
  }
}

/** Returns a name such as `kubun-20261201T150000Z.db`, so that names sort chronologically. */
export function snapshotName(time: string): string {
  return `kubun-${time.replaceAll(/[-:]|\.\d+/g, "")}.db`;
}

/** Returns the snapshot names, oldest first. */
export function snapshotNames(names: readonly string[]): string[] {
  return names.filter((name) => /^kubun-\d{8}T\d{6}Z\.db$/.test(name)).sort();
}

/**
 * Keys with these prefixes describe the old cluster's servers and are not restored. `planRestoredNodes` in
 * store/cluster handles the node records.
 */
const serverPrefixes = [
  "/kubun/leader",
  "/kubun/upgrade/",
  "/kubun/snapshots/outcome",
  "/kubun/snapshots/missing",
  "/kubun/encryption/servers/",
  "/kubun/encryption/handover/",
];

/**
 * A restored store starts this many revisions later, and earlier revisions are compacted. The old cluster cannot have
 * reached that revision, so a client never confuses a revision of the old cluster with one of the new.
 */
const revisionJump = 1_000_000_000;

/** Returns the contents of a new store. Leases are renumbered, because IDs from an external etcd may be too large. */
export function contentsForNewCluster({
  kvs,
  leases,
  info,
}: Pick<ClusterSnapshot, "kvs" | "leases"> & { readonly info: Pick<ClusterSnapshotInfo, "revision"> }): {
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
  readonly leases: readonly { readonly id: number; readonly ttlSeconds: number }[];
} {
  const ids = new Map(leases.map(({ id }, i) => [id, i + 1]));
  const kept = kvs.filter(({ key }) => !serverPrefixes.some((prefix) => key.startsWith(prefix)));
  return {
    revision: info.revision + revisionJump,
    kvs: kept.map((kv) => (kv.lease === 0 ? kv : { ...kv, lease: ids.get(kv.lease) ?? 0 })),
    leases: leases.map(({ id, ttlSeconds }) => ({ id: ids.get(id)!, ttlSeconds })),
  };
}
