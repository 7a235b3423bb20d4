/**
 * Converts the values in a running store, before the API server reads them. All servers may do this at once. Each write
 * compares the value and the conversion's record, so no server writes after another one has finished.
 */
import type { KubeObject } from "#api/index.ts";
import { decodeStoredObject, encodeStoredObject, registryPrefix } from "#apiserver/index.ts";
import { isUnreadable } from "#apiserver/encryption/index.ts";
import type { World } from "#lib/base/index.ts";
import { replaceFile } from "#lib/base/io.ts";
import { planSnapshot, readSnapshotContents, withHash } from "#store/etcd/index.ts";
import type { Compare, KeyValue, Op, Storage } from "#store/mvcc/index.ts";
import { convertApplications, isOfApplication } from "./steps/applications.ts";
import { convertCaDomains, isOfIngressCa } from "./steps/ca-domains.ts";
import { conversionKey, encodeConversionRecord, type StoreConversion } from "./store-record.ts";
import { convertValue, isPlainObjectValue, recordPrefix } from "./values.ts";

const pageKeys = 200;
const secretsPrefix = `${registryPrefix}secrets/`;

/** Saves an external etcd for `etcdutl snapshot restore`, unless a server has begun to convert it. */
export async function keepDatastore(storage: Storage, path: string): Promise<void> {
  const contents = await readSnapshotContents(storage);
  if (contents.kvs.some(({ key }) => key === conversionKey)) return;
  await replaceFile(path, withHash(planSnapshot({ ...contents, raftTerm: 1, raftIndex: 1 }).chunks()));
}

/** An external etcd has no replica that `convertReplica` could have converted. */
export async function convertRecords(conversion: StoreConversion): Promise<void> {
  for await (const page of pagesOf(conversion.storage, recordPrefix)) await convertPage(conversion, page);
}

/** `storage` decrypts. Finishes the conversion. */
export async function convertObjects(world: World, conversion: StoreConversion): Promise<void> {
  const { storage, from, unchanged } = conversion;
  const related = new Map<KubeObject, KeyValue>();
  for await (const page of pagesOf(storage, registryPrefix)) {
    // No step changes a Secret, so one that has lost its key does not hold up the cluster.
    const unreadable = page.find(({ key, value }) => isUnreadable(value) && !key.startsWith(secretsPrefix));
    if (unreadable)
      throw new Error(`cannot decrypt ${unreadable.key} to convert it; check --encryption-provider-config`);
    await convertPage(conversion, page);
  }
  for await (const page of pagesOf(storage, registryPrefix)) {
    for (const kv of page.filter(({ value }) => isPlainObjectValue(value))) {
      const object = decodeStoredObject({ value: kv.value, revision: kv.modRevision });
      if (isOfApplication(object) || isOfIngressCa(object)) related.set(object, kv);
      if (object.metadata.annotations?.["local.kubun.dev/failover-after"] !== undefined)
        world.log.warn('a volume no longer fails over from backups; run "agent volume move --replicate"', {
          key: kv.key,
        });
    }
  }
  convertCaDomains([...related.keys()].filter(isOfIngressCa));
  const added = convertApplications([...related.keys()], world);
  for (const [object, kv] of related) await replace(conversion, kv, encodeStoredObject(object));
  for (const secret of added) {
    const key = `${secretsPrefix}${secret.metadata.namespace}/${secret.metadata.name}`;
    await replace(conversion, { key, modRevision: 0, lease: 0, value: new Uint8Array() }, encodeStoredObject(secret));
  }
  const done: Op = { type: "put", key: conversionKey, value: encodeConversionRecord({ from, isDone: true }) };
  await storage.txn({ compare: [unchanged], success: [done], failure: [] });
}

async function* pagesOf(storage: Storage, prefix: string): AsyncIterable<readonly KeyValue[]> {
  const rangeEnd = `${prefix.slice(0, -1)}0`;
  for (let key: string | undefined = prefix; key !== undefined;) {
    const { kvs, more } = await storage.range({ key, rangeEnd, limit: pageKeys });
    yield kvs;
    key = more ? `${kvs.at(-1)!.key}\0` : undefined;
  }
}

async function convertPage(conversion: StoreConversion, page: readonly KeyValue[]): Promise<void> {
  await Promise.all(page.map((kv) => replace(conversion, kv, convertValue(kv.key, kv.value, conversion.from))));
}

/** A failed comparison means that another server has been faster. */
async function replace(
  { storage, unchanged }: StoreConversion,
  { key, modRevision, lease, value: before }: Pick<KeyValue, "key" | "modRevision" | "lease" | "value">,
  value: Uint8Array,
): Promise<void> {
  if (Buffer.compare(before, value) === 0) return;
  const compare: readonly Compare[] = [unchanged, { key, target: "modRevision", result: "=", value: modRevision }];
  await storage.txn({ compare, success: [{ type: "put", key, value, lease }], failure: [] });
}
