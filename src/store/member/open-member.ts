/** Opens a member's data directory. embedded-member.ts implements the running member. */
import type { ConsensusHost, RecoveredLog } from "./consensus/consensus-host.ts";
import { DiskError } from "./log/disk.ts";
import type { DiskLock } from "./log/disk.ts";
import { EmbeddedMember } from "./embedded-member.ts";
import { CorruptionError, isSameIdentity, randomIdentity } from "./log/identity.ts";
import type { MemberIdentity } from "./log/identity.ts";
import { LocalConsensus } from "./consensus/local-consensus.ts";
import { loadSnapshot, cleanUpSnapshots } from "./snapshot/snapshot.ts";
import type { LoadedSnapshot } from "./snapshot/snapshot.ts";
import type { MemberOptions, Member } from "./member.ts";

/**
 * Opens a member and resolves once it can serve requests. A single member is then the leader and has applied its log. A
 * member with peers resolves immediately, and its requests wait for a leader. Rejects with CorruptionError or DiskError.
 *
 * @example
 * ```ts
 * const member = await openMember({ world, disk: createFileDisk(), directory, onFatal });
 * const { kvs } = await member.storage.range({ key: "/kubun/leader" });
 * ```
 */
export async function openMember(options: MemberOptions): Promise<Member> {
  const { disk, directory, world } = options;
  const consensus = options.consensus ?? localConsensus(options);
  let lock: DiskLock | undefined;
  try {
    await disk.makeDirectory(directory);
    lock = await lockDirectory(options);
    const found = await consensus.open();
    await cleanUpSnapshots({ disk, directory }, found?.snapshotIndex ?? 0);
    const snapshot = await loadSnapshot({ disk, directory });
    checkFit(options, snapshot, found);
    if (found?.isTorn) {
      world.log.info("truncated an incomplete write at the end of the log", { directory });
    }
    const identity = found?.identity ?? newIdentity(options);
    const member = new EmbeddedMember(options, { lock, consensus, identity, snapshot });
    await member.start(options.origin?.initialMembers);
    return member;
  } catch (error) {
    await consensus.abandon();
    await lock?.release();
    throw error;
  }
}

function localConsensus({
  world,
  disk,
  directory,
  segmentSizeBytes,
  reserveBytes,
  peers,
  onCrashPoint,
}: MemberOptions): ConsensusHost {
  return new LocalConsensus({
    world,
    disk,
    directory,
    segmentSizeBytes,
    reserveBytes,
    peers,
    onCrashPoint: onCrashPoint ?? (() => {}),
  });
}

async function lockDirectory(options: MemberOptions): Promise<DiskLock> {
  const { disk, directory } = options;
  try {
    return await disk.lock(`${directory}/lock`);
  } catch (error) {
    if (!(error instanceof DiskError) || error.type !== "Locked") throw error;
    throw new DiskError("Locked", `the data directory ${directory} is in use: ${error.message}`, { cause: error });
  }
}

function newIdentity({ world, origin }: MemberOptions): MemberIdentity {
  if (origin !== undefined) {
    const { clusterId, memberId, clusterInit } = origin;
    return clusterInit ? { clusterId, memberId } : { clusterId, memberId, joined: true };
  }
  return randomIdentity(world.random);
}

/** Throws when the snapshot and the log belong to different members, or when entries between them are missing. */
function checkFit(
  { directory, reachedIndex }: MemberOptions,
  snapshot: LoadedSnapshot | undefined,
  log: RecoveredLog | undefined,
): void {
  if (log === undefined) {
    if (snapshot === undefined) return;
    throw new CorruptionError(`${directory} has a snapshot but no log`);
  }
  if (snapshot !== undefined && !isSameIdentity(snapshot.identity, log.identity)) {
    throw new CorruptionError(`${directory} has a snapshot and a log of different members`);
  }
  const index = snapshot?.meta.index ?? 0;
  const first = log.firstIndex ?? Math.max(index, log.snapshotIndex) + 1;
  const last = log.lastIndex ?? Math.max(index, log.snapshotIndex);
  // If the log ends before the snapshot, later entries are lost too, and only other voters can supply them.
  const canRefill = snapshot !== undefined && new Set(snapshot.meta.configuration.voters.flat()).size > 1;
  if (first > index + 1 || log.committedIndex > Math.max(index, last)) {
    const missing = snapshot === undefined ? "*.snapshot or an older *.log" : "*.log";
    throw new CorruptionError(`${directory}/${missing} is missing: no file holds log entry ${index + 1}`);
  }

  const hasForgotten = reachedIndex !== undefined && (log.isTruncated || Math.max(index, last) < reachedIndex);
  if (hasForgotten || (last < index && !canRefill))
    throw new CorruptionError(`${log.newestPath} is truncated, or a later segment is missing`);
}
