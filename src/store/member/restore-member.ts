/** Creates a member's data directory from a cluster snapshot. The member becomes the only member of a new cluster. */
import type { World } from "#lib/base/index.ts";
import { Store } from "#store/mvcc/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import type { Disk } from "./log/disk.ts";
import type { MemberIdentity } from "./log/identity.ts";
import { randomIdentity, randomSeedFrom } from "./log/identity.ts";
import { saveSnapshot } from "./snapshot/snapshot.ts";
import { Wal } from "./log/wal.ts";

export interface RestoreOptions {
  readonly world: Pick<World, "random">;
  readonly disk: Disk;
  /** The directory must be empty. */
  readonly directory: string;
  /**
   * The store's initial revision, which must be at least every key's revision. Earlier revisions count as compacted.
   */
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
  readonly leases: readonly { readonly id: number; readonly ttlSeconds: number }[];
}

/** Resolves once the new directory is durable. */
export async function restoreMember(options: RestoreOptions): Promise<MemberIdentity> {
  const { world, disk, directory, revision, kvs, leases } = options;
  await disk.makeDirectory(directory);
  const lock = await disk.lock(`${directory}/lock`);
  try {
    const identity = randomIdentity(world.random);
    const store = Store.restore({ compactRevision: revision, leases });
    for (const kv of kvs) store.restoreBase(kv);
    store.restoreRevision([]);
    const picture = store.export();
    const randomSeed = randomSeedFrom(world.random);
    const meta = { index: 1, term: 1, configuration: { voters: [[identity.memberId]], learners: [] } };
    const target = { disk, directory, identity, seed: randomSeed(), isCancelled: () => false };
    await saveSnapshot(target, { meta, sessions: [], picture });
    const wal = await Wal.create({ disk, directory, randomSeed }, identity);
    await wal.append({ term: 1, vote: 0, commit: 1 }, [], 1);
    await wal.close();
    return identity;
  } finally {
    await lock.release();
  }
}
