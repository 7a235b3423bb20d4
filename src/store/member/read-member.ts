/** Reads the state from the directory of a stopped member, for when its cluster has no quorum any more. */
import type { World } from "#lib/base/index.ts";
import { members } from "#store/raft/index.ts";
import type { MemberId } from "#store/raft/index.ts";
import { Store } from "#store/mvcc/index.ts";
import { decodeCommand } from "./command-codec.ts";
import type { Disk } from "./log/disk.ts";
import { unseal } from "./consensus/envelope.ts";
import { DamageError, initialConfiguration, randomSeedFrom } from "./log/identity.ts";
import type { Identity } from "./log/identity.ts";
import { Sessions } from "./consensus/sessions.ts";
import { loadSnapshot } from "./snapshot/snapshot.ts";
import { Wal } from "./log/wal.ts";

export interface MemberContents {
  readonly identity: Identity;
  /** `store` holds the state after every entry of the log, including entries that may not be committed. */
  readonly store: Store;
  readonly lastIndex: number;
  /** Entries up to this index are known to be committed. */
  readonly committedIndex: number;
  readonly members: readonly MemberId[];
}

/** Locks the directory. Rejects with DamageError when nothing in it can be read. */
export async function readMember(options: {
  readonly world: Pick<World, "random">;
  readonly disk: Disk;
  readonly directory: string;
}): Promise<MemberContents> {
  const { world, disk, directory } = options;
  const lock = await disk.lock(`${directory}/lock`);
  try {
    const found = await Wal.open({ disk, directory, randomSeed: randomSeedFrom(world.random) });
    if (found === undefined) throw new DamageError(`${directory} holds no log; restore the node from a backup`);
    await found.wal.abandon();
    const { identity, entries, hardState } = found.contents;
    const snapshot = await loadSnapshot({ disk, directory });
    const store = snapshot?.store ?? new Store();
    const sessions = Sessions.restore(snapshot?.sessions ?? []);
    let lastIndex = snapshot?.meta.index ?? 0;
    let configuration = snapshot?.meta.configuration ?? initialConfiguration(identity);
    for (const entry of entries) {
      if (entry.index <= lastIndex) continue;
      lastIndex = entry.index;
      if (entry.configuration) configuration = entry.configuration;
      const { origin, data } = unseal(entry.data);
      if (data.length === 0 || (origin !== undefined && !sessions.admit(origin))) continue;
      store.apply(decodeCommand(data));
    }
    const committedIndex = Math.max(hardState.commit, snapshot?.meta.index ?? 0);
    return { identity, store, lastIndex, committedIndex, members: members(configuration) };
  } finally {
    await lock.release();
  }
}
