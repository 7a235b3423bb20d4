/** Reads a cluster snapshot or a file from `etcdctl snapshot save`: the latest value of each key, and the leases. */
import { int, message } from "#lib/grpc/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import { BoltError, BoltReader } from "./bolt-reader.ts";
import type { RandomAccessFile } from "./bolt-reader.ts";
import { WireKeyValue } from "../messages.ts";
import { createSha256 } from "./sha256.ts";

export interface SnapshotFile {
  /** Highest revision in the snapshot. */
  readonly revision: number;
  /** Unordered, without deleted keys. */
  readonly kvs: readonly KeyValue[];
  readonly leases: readonly { readonly id: number; readonly ttlSeconds: number }[];
  /** Contents of the extra bucket. */
  readonly extra: ReadonlyMap<string, Uint8Array>;
}

const revisionKeyLength = 17;
const hashLength = 32;
/** The database consists of whole pages, so a 32-byte remainder is the hash. */
const sectorSize = 512;
const hashStepBytes = 4 * 1024 * 1024;
const noValue = new Uint8Array();
const WireLease = message({ id: int(1), ttl: int(2) });

/**
 * Rejects with BoltError if the file is corrupt or incomplete. The file must end with its SHA-256.
 *
 * @param keepsValue sees each entry, and returns false to save memory by leaving its value empty in the result
 */
export async function readSnapshotFile(
  file: RandomAccessFile,
  extraBucket: string,
  keepsValue: (kv: KeyValue) => boolean = () => true,
): Promise<SnapshotFile> {
  await checkHash(file);
  const bolt = await BoltReader.open(file);
  const newest = new Map<string, KeyValue>();
  let revision = 0;
  for await (const [key, value] of bolt.bucket("key")) {
    if (key.length < revisionKeyLength) throw new BoltError("a key without a revision");
    revision = Math.max(revision, Number(new DataView(key.buffer, key.byteOffset).getBigUint64(0)));
    const kv = WireKeyValue.decode(value);
    // A longer key marks a deletion.
    if (key.length > revisionKeyLength) newest.delete(kv.key);
    else newest.set(kv.key, { ...kv, value: keepsValue(kv) ? kv.value.slice() : noValue });
  }
  for await (const [name, value] of bolt.bucket("meta")) {
    const isCompaction = new TextDecoder().decode(name) === "finishedCompactRev" && value.length >= 8;
    if (isCompaction)
      revision = Math.max(revision, Number(new DataView(value.buffer, value.byteOffset).getBigUint64(0)));
  }
  const leases: { readonly id: number; readonly ttlSeconds: number }[] = [];
  for await (const [, value] of bolt.bucket("lease")) {
    const { id, ttl } = WireLease.decode(value);
    leases.push({ id, ttlSeconds: ttl });
  }
  const extra = new Map<string, Uint8Array>();
  for await (const [name, value] of bolt.bucket(extraBucket)) extra.set(new TextDecoder().decode(name), value.slice());
  return { revision, kvs: [...newest.values()], leases, extra };
}

async function checkHash(file: RandomAccessFile): Promise<void> {
  if (file.sizeBytes % sectorSize !== hashLength) {
    throw new BoltError("it is not complete: the trailing checksum is missing");
  }
  const end = file.sizeBytes - hashLength;
  const hash = createSha256();
  for (let at = 0; at < end; at += hashStepBytes) {
    hash.update(await file.read(at, Math.min(hashStepBytes, end - at)));
  }
  const actual = hash.digest();
  const expected = await file.read(end, hashLength);
  if (actual.some((byte, i) => byte !== expected[i])) {
    throw new BoltError("it is damaged: its contents do not match its checksum");
  }
}
