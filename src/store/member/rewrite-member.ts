/** Changes the values in a stopped member's log and snapshot. */
import type { World } from "#lib/base/index.ts";
import { type KeyValue, type Op, Store, type StoreExport, type TxnRequest } from "#store/mvcc/index.ts";
import type { Entry } from "#store/raft/index.ts";
import { decodeCommand, encodeCommand } from "./command-codec.ts";
import { decodeProposalEnvelope, encodeProposalEnvelope } from "./consensus/envelope.ts";
import type { Disk } from "./log/disk.ts";
import { randomSeedFrom } from "./log/identity.ts";
import { entryOverheadBytes, Wal } from "./log/wal.ts";
import { cleanUpSnapshots, loadSnapshot, saveSnapshot } from "./snapshot/snapshot.ts";

type Convert = (key: string, value: Uint8Array) => Uint8Array;

export interface RewriteOptions {
  readonly world: Pick<World, "random">;
  readonly disk: Disk;
  /** A copy, because an interrupted rewrite leaves it unusable. */
  readonly directory: string;
  /** Must keep different values different, so that each comparison keeps its result. */
  readonly convert: Convert;
}

const frameBytes = 1024 * 1024;
const keysPerPage = 512;

/** Keeps every index, term and revision. Rejects with CorruptionError. */
export async function rewriteMember({ world, disk, directory, convert }: RewriteOptions): Promise<void> {
  const randomSeed = randomSeedFrom(world.random);
  const opened = await Wal.open({ disk, directory, randomSeed });
  if (opened === undefined) return;
  const { wal, contents } = opened;
  await cleanUpSnapshots({ disk, directory }, contents.snapshotIndex);
  const former = wal.files.map(({ path }) => path);
  await wal.rotate();
  const entries = contents.entries.map((entry) => convertEntry(entry, convert));
  for (const batch of batchesOf(entries)) {
    await wal.reserve(batch.reduce((sum, { data }) => sum + data.length + entryOverheadBytes, 0));
    await wal.append(contents.hardState, batch);
  }
  await wal.close();
  for (const path of former) await disk.remove(path);
  await disk.syncDirectory(directory);

  const snapshot = await loadSnapshot({ disk, directory });
  if (snapshot === undefined) return;
  const picture = convertStore(snapshot.store.export(), convert).export();
  const target = { disk, directory, identity: contents.identity, seed: randomSeed(), isCancelled: () => false };
  await saveSnapshot(target, { ...snapshot, picture });
}

function* batchesOf(entries: readonly Entry[]): Iterable<readonly Entry[]> {
  let start = 0;
  let bytes = 0;
  for (const [index, { data }] of entries.entries()) {
    bytes += data.length + entryOverheadBytes;
    if (bytes < frameBytes && index < entries.length - 1) continue;
    yield entries.slice(start, index + 1);
    start = index + 1;
    bytes = 0;
  }
}

function convertEntry(entry: Entry, convert: Convert): Entry {
  const { origin, data } = decodeProposalEnvelope(entry.data);
  const command = data.length === 0 ? undefined : decodeCommand(data);
  if (command?.type !== "txn") return entry;
  const converted = encodeCommand({ type: "txn", request: convertTxn(command.request, convert) }).slice();
  return { ...entry, data: origin === undefined ? converted : encodeProposalEnvelope(origin, converted) };
}

function convertTxn({ compare, success, failure }: TxnRequest, convert: Convert): TxnRequest {
  const convertOp = (op: Op): Op => {
    if (op.type === "txn") return { type: "txn", ...convertTxn(op, convert) };
    return op.type === "put" ? { ...op, value: convert(op.key, op.value) } : op;
  };
  return {
    compare: compare.map((each) =>
      each.target === "value" ? { ...each, value: convert(each.key, each.value) } : each,
    ),
    success: success.map(convertOp),
    failure: failure.map(convertOp),
  };
}

function convertStore(picture: StoreExport, convert: Convert): Store {
  const convertKv = (kv: KeyValue): KeyValue => ({ ...kv, value: convert(kv.key, kv.value) });
  const store = Store.restore(picture);
  for (let after: string | undefined = ""; after !== undefined;) {
    const page = picture.base(after, keysPerPage);
    for (const kv of page.kvs) store.restoreBase(convertKv(kv));
    after = page.next;
  }
  for (let revision = Math.max(2, picture.compactRevision); revision <= picture.revision; revision++)
    store.restoreRevision(picture.events(revision).map(({ type, kv }) => ({ type, kv: convertKv(kv) })));
  return store;
}
