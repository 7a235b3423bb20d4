/** The cluster format in the store, and what each node's record says about it. See `lib/base/formats.ts`. */
import * as v from "valibot";
import { clusterFormat, clusterFormats } from "#lib/base/index.ts";
import type { Compare, Op, Storage } from "#store/mvcc/index.ts";
import { decodeRecord, encodeRecord, type NodeFormats, type NodeRecord, replaceNodeRecord } from "./records.ts";

/** Absent in the lowest format. It lies outside `/kubun/upgrade/`, which a restore drops. */
export const clusterFormatKey = "/kubun/cluster-format";

const recordSchema = v.object({ clusterFormat: v.number() });

export interface StoredClusterFormat {
  readonly format: number;
  /** Fails a transaction if the format has changed since it was read. */
  readonly unchanged: Compare;
}

/** With `serializable`, only this replica is read. */
export async function readClusterFormat(storage: Storage, serializable = false): Promise<StoredClusterFormat> {
  const [kv] = (await storage.range({ key: clusterFormatKey, serializable })).kvs;
  return {
    format: kv ? decodeRecord(recordSchema, kv).clusterFormat : clusterFormats.min,
    unchanged: { key: clusterFormatKey, target: "modRevision", result: "=", value: kv?.modRevision ?? 0 },
  };
}

export const putClusterFormatOp = (format: number): Op => ({
  type: "put",
  key: clusterFormatKey,
  value: encodeRecord({ clusterFormat: format }),
});

/** The formats of a node that reports none, as release 0.1.0 does. */
export const lowestNodeFormats: NodeFormats = { writes: clusterFormats.min, max: clusterFormats.min };

/**
 * Returns what this node reports, or undefined for `lowestNodeFormats`. A binary on probation claims no higher format
 * than it writes, because the node may still return to its installed binary.
 */
export function ownNodeFormats({ isOnProbation }: { readonly isOnProbation: boolean }): NodeFormats | undefined {
  const writes = clusterFormat();
  const max = isOnProbation ? writes : clusterFormats.max;
  return max === clusterFormats.min ? undefined : { writes, max };
}

/** Returns the query string with which a node reports its formats in each poll. */
export const nodeFormatsQuery = (formats: NodeFormats | undefined): string =>
  formats ? `?formats=${formats.writes}-${formats.max}` : "";

export function parseNodeFormatsQuery(query: URLSearchParams): NodeFormats | undefined {
  const match = /^(\d{1,6})-(\d{1,6})$/.exec(query.get("formats") ?? "");
  return match ? { writes: Number(match[1]), max: Number(match[2]) } : undefined;
}

/** Updates a node's record if its formats differ. Returns false if the record has changed since it was read. */
export async function recordNodeFormats(
  storage: Storage,
  record: NodeRecord,
  formats: NodeFormats | undefined,
): Promise<boolean> {
  const isSame = record.formats?.writes === formats?.writes && record.formats?.max === formats?.max;
  return isSame || replaceNodeRecord(storage, { record, next: { ...record, formats } });
}
