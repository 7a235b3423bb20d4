/** Reads a cluster snapshot of any release. */
import { formatVersions, isJsonObject, UnreadableFormatError } from "#lib/base/index.ts";
import { type ClusterSnapshot, readClusterSnapshot, SnapshotError } from "#store/cluster-snapshot/index.ts";
import type { RandomAccessFile } from "#store/etcd/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import { editJson } from "./rename.ts";
import { oldFormatOf } from "./state.ts";
import { convertNodeFile } from "./steps/node-files.ts";
import { conversionKey, encodeConversionRecord } from "./store-record.ts";
import { convertValue } from "./values.ts";

/** Data format 1 has version 2, and data format 2 has version 3. Only the contents differ from version 4. */
const versions = { ...formatVersions.backup, readsMin: 2 };

/**
 * Like `readClusterSnapshot`, and returns the contents in the present format. The first server of a cluster that is
 * restored from them converts what needs the encryption keys.
 */
export async function readConvertedSnapshot(
  file: RandomAccessFile,
  keepsValue?: (kv: KeyValue) => boolean,
): Promise<ClusterSnapshot & { readonly convertedFrom?: number }> {
  const snapshot = await readClusterSnapshot(file, keepsValue, versions);
  const nodeFile = snapshot.files.get("node.json") ?? new Uint8Array();
  const from = oldFormatOf(nodeFile);
  if (from === undefined) return snapshot;
  const { revision } = snapshot.info;
  const value = encodeConversionRecord({ from, isDone: false });
  const record = { key: conversionKey, value, createRevision: revision, modRevision: revision, version: 1, lease: 0 };
  const kvs = [...snapshot.kvs.map((kv) => ({ ...kv, value: convertValue(kv.key, kv.value, from) })), record];
  return {
    ...snapshot,
    convertedFrom: from,
    kvs: kvs.sort((left, right) => (left.key < right.key ? -1 : 1)),
    files: new Map(snapshot.files).set("node.json", convertSavedNodeFile(nodeFile)),
  };
}

function convertSavedNodeFile(bytes: Uint8Array): Uint8Array {
  try {
    const text = Buffer.from(bytes).toString();
    return Buffer.from(editJson(text, (json) => isJsonObject(json) && convertNodeFile(json, "it")));
  } catch (cause) {
    throw cause instanceof UnreadableFormatError ? new SnapshotError(cause.message, { cause }) : cause;
  }
}
