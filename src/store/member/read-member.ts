/** Reads the state from a stopped member's directory, for recovery after quorum loss or file corruption. */
import { memberIdsOf } from "#store/raft/index.ts";
import type { MemberId } from "#store/raft/index.ts";
import { Store } from "#store/mvcc/index.ts";
import { decodeCommand } from "./command-codec.ts";
import type { Disk } from "./log/disk.ts";
import { decodeProposalEnvelope } from "./consensus/envelope.ts";
import { initialConfiguration } from "./log/identity.ts";
import { ProposalSessions } from "./consensus/sessions.ts";
import { loadSnapshot } from "./snapshot/snapshot.ts";
import { salvageLog } from "./log/salvage.ts";
import { describeCorruption } from "./log/file-header.ts";

export interface MemberContents {
  /**
   * The state after applying all entries before the first gap, including entries that may be uncommitted. Empty if
   * neither the snapshot nor the start of the log is intact.
   */
  readonly store: Store;
  /** The last entry that `store` contains. */
  readonly lastIndex: number;
  /** Entries up to this index are known to be committed. */
  readonly committedIndex: number;
  /** Highest index found in any file. Exceeds `lastIndex` if entries were lost to corruption. */
  readonly knownIndex: number;
  readonly members: readonly MemberId[];
  /** One description per corrupt region. */
  readonly damage: readonly string[];
}

/** Locks the directory, and changes no other file. Rejects with FormatError for a file of a newer format. */
export async function readMember(from: { readonly disk: Disk; readonly directory: string }): Promise<MemberContents> {
  const lock = await from.disk.lock(`${from.directory}/lock`);
  try {
    const log = await salvageLog(from);
    const damage = [...log.damage];
    const snapshot = await loadSnapshot(from).catch((error: unknown) => {
      damage.push(describeCorruption(error));
    });
    const store = snapshot?.store ?? new Store();
    const sessions = ProposalSessions.restore(snapshot?.sessions ?? []);
    let lastIndex = snapshot?.meta.index ?? 0;
    let configuration = snapshot?.meta.configuration ?? (log.identity && initialConfiguration(log.identity));
    for (const entry of log.entries) {
      if (entry.index <= lastIndex) continue;
      if (entry.index > lastIndex + 1) break;
      lastIndex = entry.index;
      if (entry.configuration) configuration = entry.configuration;
      const { origin, data } = decodeProposalEnvelope(entry.data);
      if (data.length === 0 || (origin !== undefined && !sessions.admit(origin))) continue;
      store.apply(decodeCommand(data));
    }
    const committedIndex = Math.max(log.commit, snapshot?.meta.index ?? 0);
    const knownIndex = Math.max(lastIndex, log.entries.at(-1)?.index ?? 0, log.snapshotIndex);
    if (damage.length === 0 && knownIndex > lastIndex)
      damage.push(`${from.directory} lacks log entry ${lastIndex + 1}`);
    return {
      store,
      lastIndex,
      committedIndex,
      knownIndex,
      members: configuration ? memberIdsOf(configuration) : [],
      damage,
    };
  } finally {
    await lock.release();
  }
}
