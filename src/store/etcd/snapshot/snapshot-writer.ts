/**
 * A snapshot as `etcdctl snapshot save` writes it: a bbolt file with etcd's buckets, followed by its SHA-256. It holds
 * the keys at one revision without earlier versions, like a store that was just compacted. `etcdutl snapshot restore`
 * accepts it.
 */
import { int, message } from "#lib/grpc/index.ts";
import type { KeyValue, LeaseReader, Storage } from "#store/mvcc/index.ts";
import { layOutBoltFile } from "./bolt-writer.ts";
import type { BoltBucket, BoltFile, BoltItem } from "./bolt-writer.ts";
import { WireKeyValue } from "../messages.ts";

export interface SnapshotContents {
  readonly revision: number;
  readonly raftTerm: number;
  readonly raftIndex: number;
  readonly kvs: readonly KeyValue[];
  readonly leases: readonly { readonly id: number; readonly ttlSeconds: number }[];
  /** An additional bucket, which etcd ignores. */
  readonly extra?: { readonly bucket: string; readonly items: ReadonlyMap<string, Uint8Array> };
}

/** Returns all keys and leases at one revision. */
export async function readSnapshotContents(
  storage: Storage & Partial<LeaseReader>,
): Promise<Pick<SnapshotContents, "revision" | "kvs" | "leases">> {
  const { kvs, revision } = await storage.range({ key: "\0", rangeEnd: "\0" });
  const leases: { id: number; ttlSeconds: number }[] = [];
  for (const id of (await storage.leases?.()) ?? []) {
    const lease = await storage.leaseTimeToLive?.(id);
    if (lease !== undefined) leases.push({ id, ttlSeconds: lease.grantedTtlSeconds });
  }
  return { revision, kvs, leases };
}

/** The cluster version that a restored etcd assumes. */
const clusterVersion = "3.5.0";
const emptyBuckets = ["alarm", "auth", "authRoles", "authUsers", "members", "members_removed"] as const;
const WireLease = message({ id: int(1), ttl: int(2), remainingTtl: int(3) });

export function planSnapshot(contents: SnapshotContents): BoltFile {
  const kvs = [...contents.kvs].sort((left, right) => left.modRevision - right.modRevision);
  const leaseIds = new Set(contents.leases.map(({ id }) => id));
  const leases = [...contents.leases].sort((left, right) => left.id - right.id);
  const compacted = revisionKey(contents.revision, 0);
  return layOutBoltFile([
    { name: "key", items: () => keyItems(kvs, leaseIds) },
    { name: "lease", items: () => leases.map(({ id, ttlSeconds }) => leaseItem(id, ttlSeconds)) },
    { name: "cluster", items: () => [item("clusterVersion", text(clusterVersion))] },
    {
      name: "meta",
      items: () => [
        item("consistent_index", uint64(contents.raftIndex)),
        item("finishedCompactRev", compacted),
        item("scheduledCompactRev", compacted),
        item("term", uint64(contents.raftTerm)),
      ],
    },
    ...(contents.extra === undefined ? [] : [extraBucket(contents.extra)]),
    ...emptyBuckets.map((name) => ({ name, items: () => [] })),
  ]);
}

function extraBucket({ bucket, items }: NonNullable<SnapshotContents["extra"]>): BoltBucket {
  const sorted = [...items].sort(([left], [right]) => (left < right ? -1 : 1));
  return { name: bucket, items: () => sorted.map(([name, value]) => item(name, value)) };
}

/** Each item is keyed by the revision that wrote it and its sub-revision. */
function* keyItems(kvs: readonly KeyValue[], leaseIds: ReadonlySet<number>): Generator<BoltItem> {
  let sub = 0;
  let revision = 0;
  for (const kv of kvs) {
    sub = kv.modRevision === revision ? sub + 1 : 0;
    revision = kv.modRevision;
    // A key whose lease is not in the snapshot is stored without a lease.
    const stored = kv.lease === 0 || leaseIds.has(kv.lease) ? kv : { ...kv, lease: 0 };
    yield {
      key: revisionKey(revision, sub),
      valueSize: sizeOf(stored),
      value: () => WireKeyValue.encode(stored),
    };
  }
}

function leaseItem(id: number, ttlSeconds: number): BoltItem {
  const value = WireLease.encode({ id, ttl: ttlSeconds });
  return { key: uint64(id), valueSize: value.length, value: () => value };
}

function item(key: string, value: Uint8Array): BoltItem {
  return { key: text(key), valueSize: value.length, value: () => value };
}

function revisionKey(main: number, sub: number): Uint8Array {
  const key = new Uint8Array(17);
  const view = new DataView(key.buffer);
  view.setBigUint64(0, BigInt(main));
  key[8] = 0x5f;
  view.setBigUint64(9, BigInt(sub));
  return key;
}

function uint64(value: number): Uint8Array {
  const encoded = new Uint8Array(8);
  new DataView(encoded.buffer).setBigUint64(0, BigInt(value));
  return encoded;
}

function text(value: string): Uint8Array {
  return new TextEncoder().encode(value);
}

function sizeOf(kv: KeyValue): number {
  return (
    sizeOfBytes(kv.key.length) +
    sizeOfBytes(kv.value.length) +
    sizeOfNumber(kv.createRevision) +
    sizeOfNumber(kv.modRevision) +
    sizeOfNumber(kv.version) +
    sizeOfNumber(kv.lease)
  );
}

function sizeOfBytes(length: number): number {
  return length === 0 ? 0 : 1 + sizeOfVarint(length) + length;
}

function sizeOfNumber(value: number): number {
  return value === 0 ? 0 : 1 + sizeOfVarint(value);
}

function sizeOfVarint(value: number): number {
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size++;
  return size;
}
