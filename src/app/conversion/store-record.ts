/** The store's record of its conversion. It stays, so that a server which is upgraded late converts nothing twice. */
import * as v from "valibot";
import type { Infer } from "#lib/base/schema/index.ts";
import { decodeRecord, encodeRecord } from "#store/cluster/index.ts";
import type { Compare, Storage } from "#store/mvcc/index.ts";

export const conversionKey = "/kubun/conversion";

const recordSchema = v.object({ from: v.number(), isDone: v.boolean() });
type ConversionRecord = Infer<typeof recordSchema>;

export const encodeConversionRecord = (record: ConversionRecord): Uint8Array => encodeRecord(record);

export interface StoreConversion {
  readonly storage: Storage;
  readonly from: number;
  /** Fails a transaction once a server has finished the conversion. */
  readonly unchanged: Compare;
}

/** Returns undefined if the conversion has finished. */
export async function beginStoreConversion(storage: Storage, from: number): Promise<StoreConversion | undefined> {
  if ((await readConversionRecord(storage, true)).record?.isDone) return undefined;
  await storage.txn({
    compare: [{ key: conversionKey, target: "version", result: "=", value: 0 }],
    success: [{ type: "put", key: conversionKey, value: encodeConversionRecord({ from, isDone: false }) }],
    failure: [],
  });
  const { record, unchanged } = await readConversionRecord(storage);
  return record?.isDone ? undefined : { storage, from, unchanged };
}

export async function readConversionRecord(
  storage: Storage,
  serializable = false,
): Promise<{ readonly record: ConversionRecord | undefined; readonly unchanged: Compare }> {
  const [kv] = (await storage.range({ key: conversionKey, serializable })).kvs;
  return {
    record: kv && decodeRecord(recordSchema, kv),
    unchanged: { key: conversionKey, target: "modRevision", result: "=", value: kv?.modRevision ?? 0 },
  };
}
