/**
 * Store records about the cluster's own keys. The keys are on the servers' disks, and the store has only their names.
 * While a key is being handed to servers that lack it, the store also holds an encrypted copy.
 */
import * as v from "valibot";
import { decodeJson, decodeVersionedJson, type Infer } from "#lib/base/schema/index.ts";

export const encryptionPrefix = "/kubun/encryption/";
export const keyRingStoreKey = `${encryptionPrefix}ring`;
const serverPrefix = `${encryptionPrefix}servers/`;
const handoverPrefix = `${encryptionPrefix}handover/`;
export const serverKeyRecordStoreKey = (name: string): string => serverPrefix + name;
export const keyTransferStoreKey = (id: string): string => handoverPrefix + id;
/** Returns the ID of the record that hands `key` to `server`. */
export const keyTransferId = (server: string, key: string): string => `${server}/${key}`;

const keyRecordSchema = v.object({
  /** Derived from the key, so that a wrong key is detected. */
  name: v.string(),
  createdMs: v.number(),
});
export type KeyRecord = Infer<typeof keyRecordSchema>;

const reencryptionResultSchema = v.object({
  /** See `ResourceTransformers.writeConfiguration`. */
  writeConfiguration: v.string(),
  timeMs: v.number(),
  /** Store keys of the first values that could not be decrypted and were left unchanged. */
  unreadable: v.array(v.string()),
});
export type ReencryptionResult = Infer<typeof reencryptionResultSchema>;

const keyRingRecordSchema = v.object({
  format: v.number(),
  /** Oldest first. */
  keys: v.array(keyRecordSchema),
  /** The key that encrypts new values. Absent until all servers have a key. */
  writeKey: v.optional(v.string()),
  /** The last scan that found every value to match the write configuration. */
  settled: v.optional(reencryptionResultSchema),
  /** Keys that no value needs anymore. Servers delete them. */
  retired: v.optional(v.array(v.string())),
});
export type KeyRingRecord = Infer<typeof keyRingRecordSchema>;

/** The keys and settings of one server. */
const serverKeyRecordSchema = v.object({
  keys: v.array(v.string()),
  /** `publicKey` and `secretName` determine how keys for this server are encrypted. See `key-exchange.ts`. */
  publicKey: v.string(),
  secretName: v.string(),
  /** See `ResourceTransformers.writeConfiguration`. */
  writeConfiguration: v.string(),
});
export type ServerKeyRecord = Infer<typeof serverKeyRecordSchema>;

const keyTransferRecordSchema = v.object({
  /** `from` and `to` are the public keys of the sender and the recipient. */
  from: v.string(),
  to: v.string(),
  /** The encrypted key, in base64. */
  sealed: v.string(),
});
export type KeyTransferRecord = Infer<typeof keyTransferRecordSchema>;

/** Everything under `encryptionPrefix`, read at one revision. */
export interface EncryptionRecords {
  readonly ring: KeyRingRecord | undefined;
  /** Revision of `ring`, the precondition for the next change. 0 if there is no ring. */
  readonly ringRevision: number;
  readonly servers: ReadonlyMap<string, ServerKeyRecord>;
  /** Keyed by `keyTransferId`. */
  readonly handovers: ReadonlyMap<string, KeyTransferRecord>;
}

export function decodeEncryptionRecords(
  kvs: readonly { readonly key: string; readonly value: Uint8Array; readonly modRevision: number }[],
): EncryptionRecords {
  const below = <S extends v.GenericSchema>(prefix: string, schema: S): ReadonlyMap<string, Infer<S>> =>
    new Map(
      kvs
        .filter(({ key }) => key.startsWith(prefix))
        .map(({ key, value }) => [key.slice(prefix.length), decodeJson(schema, value, key)]),
    );
  const ring = kvs.find(({ key }) => key === keyRingStoreKey);
  return {
    ring: ring && decodeVersionedJson("keyRing", keyRingRecordSchema, ring.value, keyRingStoreKey),
    ringRevision: ring?.modRevision ?? 0,
    servers: below(serverPrefix, serverKeyRecordSchema),
    handovers: below(handoverPrefix, keyTransferRecordSchema),
  };
}

export function encodeEncryptionRecord(record: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(record));
}
