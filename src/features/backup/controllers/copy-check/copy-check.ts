/**
 * Lists the snapshots in one location's repositories, and records lost copies in each Backup.
 *
 * A node can list the files in its repositories almost for free. Other targets need restic, which spends half a second
 * of CPU time on key derivation, so those repositories are checked round-robin, one every few minutes.
 */
import { isNodeReady, semanticallyEqual } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { errorMessage } from "#lib/base/index.ts";
import { repositoryHostOf } from "../../api/backups.ts";
import { passwordGenerationOf, repositoryDirectory } from "../../api/generations.ts";
import type { Backup, RepositoryName } from "../../api/kinds/backup.ts";
import { copiedRepositories, distinctRepositories, repositoryKeyOf } from "../backup/plan.ts";
import { withDeadline } from "../deadline.ts";
import type { BackupContext } from "../engine.ts";
import { hasResticReason, describeRepository, listHostedRepository, BackupRepositories } from "../repositories.ts";
import { patchBackupStatus } from "../status.ts";
import { backupCopyCheckStatusOf, type SnapshotListing } from "./plan.ts";

const remotePeriodMs = 3 * 60_000;
const listMsMax = 60_000;
/** Shorter failures, such as an agent restart, are not recorded. */
const failingMsMin = 25_000;
const errorLengthMax = 1_000;

export interface BackupCopyCheckOutcome {
  readonly hasChanged: boolean;
  /** A backup that needs verification because data files disappeared from one of its repositories. */
  readonly suspect: Backup | undefined;
}

export class BackupCopyCheck {
  readonly #context: BackupContext;
  readonly #nodeOf: (name: string) => Node | undefined;
  /** The start of the current failure on the monotonic clock, by `repositoryKeyOf`. */
  readonly #failingSinceMs = new Map<string, number>();
  /** The number of data files at the last check, by `repositoryKeyOf`. */
  readonly #fileCounts = new Map<string, number>();
  /** UIDs of the backups at the last check. */
  #uids: readonly string[] = [];
  #remoteDueMs = -Infinity;
  #remoteTurn = 0;

  constructor(context: BackupContext, nodeOf: (name: string) => Node | undefined) {
    this.#context = context;
    this.#nodeOf = nodeOf;
  }

  /**
   * @param ended the location's finished backups of one password generation, newest first, read before this call
   * @param all all backups in the cluster
   * @param newestSequence the sequence number of the location's newest backup, of any generation
   */
  async run(ended: readonly Backup[], all: readonly Backup[], newestSequence: number): Promise<BackupCopyCheckOutcome> {
    this.#forgetCountsAfterPruning(ended, all);
    const names = distinctRepositories(ended.flatMap(copiedRepositories));
    const onNodes = names.filter(({ location }) => repositoryHostOf(location) !== undefined);
    const remote = names.filter((name) => !onNodes.includes(name));
    const listings = new Map<string, SnapshotListing>();
    const list = async (name: RepositoryName): Promise<void> => {
      const listing = await this.#list(name, ended[0]!);
      if (listing !== undefined) listings.set(repositoryKeyOf(name), listing);
    };
    const findChanges = () =>
      ended.flatMap((backup) => {
        const next = backupCopyCheckStatusOf(backup, listings, newestSequence);
        const { lostCopies = [], uncheckedRepositories = [] } = backup.status!;
        const isSame =
          semanticallyEqual(next.lostCopies, lostCopies) &&
          semanticallyEqual(next.uncheckedRepositories, uncheckedRepositories);
        return isSame ? [] : [{ backup, next }];
      });

    await Promise.all(onNodes.map(list));
    const due = this.#dueOf(remote);
    for (const name of due) await list(name);
    // Whatever happened to one repository in a target has probably happened to the target's other repositories too.
    if (due.length > 0 && findChanges().length > 0) {
      for (const name of remote.filter((each) => !due.includes(each))) await list(name);
    }
    const changes = findChanges();
    for (const { backup, next } of changes) await patchBackupStatus(this.#context.client, backup, next);
    const shrunk = this.#findShrunk(listings);
    const isSuspect = (backup: Backup) => copiedRepositories(backup).some((name) => shrunk.has(repositoryKeyOf(name)));
    return { hasChanged: changes.length > 0, suspect: changes.length > 0 ? undefined : ended.find(isSuspect) };
  }

  /** Returns the next repository in the rotation, plus a failing repository to recheck, if there is one. */
  #dueOf(remote: readonly RepositoryName[]): readonly RepositoryName[] {
    const nowMs = this.#context.world.clock.monotonicMs();
    if (remote.length === 0 || nowMs < this.#remoteDueMs) return [];
    this.#remoteDueMs = nowMs + remotePeriodMs;
    const failing = remote.find((name) => this.#failingSinceMs.has(repositoryKeyOf(name)));
    const next = remote[this.#remoteTurn++ % remote.length]!;
    return failing === undefined || failing === next ? [next] : [failing, next];
  }

  /** Returns undefined after a failure that is too recent to be recorded. */
  async #list(name: RepositoryName, newest: Backup): Promise<SnapshotListing | undefined> {
    const { world, signal } = this.#context;
    const key = repositoryKeyOf(name);
    try {
      const listing = await this.#read(name, newest);
      this.#failingSinceMs.delete(key);
      return listing;
    } catch (error) {
      signal.throwIfAborted();
      const nowMs = world.clock.monotonicMs();
      const sinceMs = this.#failingSinceMs.getOrInsert(key, nowMs);
      if (nowMs - sinceMs >= failingMsMin) return { error: errorMessage(error).slice(0, errorLengthMax) };
      this.#remoteDueMs = Math.min(this.#remoteDueMs, sinceMs + failingMsMin);
      return undefined;
    }
  }

  async #read(name: RepositoryName, backup: Backup): Promise<SnapshotListing> {
    const message = `${describeRepository(name)} did not respond within ${listMsMax / 1000} s`;
    using context = withDeadline(this.#context, { ms: listMsMax, message });
    const host = repositoryHostOf(name.location);
    if (host !== undefined) {
      const node = this.#nodeOf(host.nodeName);
      if (node === undefined) return { snapshotIds: [] };
      if (!isNodeReady(node)) throw new Error(`the node ${host.nodeName} is not ready`);
      return await listHostedRepository(context, host.nodeName, {
        directory: host.directory,
        name: repositoryDirectory(name.name, passwordGenerationOf(backup)),
      });
    }
    using repositories = await BackupRepositories.of(context, backup);
    try {
      return { snapshotIds: (await repositories.listSnapshots(name)).map(({ id }) => id) };
    } catch (error) {
      if (hasResticReason(error, "NoRepository")) return { snapshotIds: [] };
      throw error;
    }
  }

  /** Pruning deletes data files, so counts taken before or during a prune cannot be compared. */
  #forgetCountsAfterPruning(ended: readonly Backup[], all: readonly Backup[]): void {
    const uids = [...ended, ...all.filter(({ spec }) => spec.discard)].map(({ metadata }) => metadata.uid);
    const isPruning = all.some(({ spec }) => spec.discard);
    if (isPruning || this.#uids.some((uid) => !uids.includes(uid))) this.#fileCounts.clear();
    this.#uids = uids;
  }

  /** Returns the keys of the repositories that have fewer data files than at the last check. */
  #findShrunk(listings: ReadonlyMap<string, SnapshotListing>): ReadonlySet<string> {
    const shrunk = new Set<string>();
    for (const [key, listing] of listings) {
      if (!("dataFileCount" in listing) || listing.dataFileCount === undefined) continue;
      if (listing.dataFileCount < (this.#fileCounts.get(key) ?? 0)) shrunk.add(key);
      this.#fileCounts.set(key, listing.dataFileCount);
    }
    return shrunk;
  }
}
