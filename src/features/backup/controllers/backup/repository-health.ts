/**
 * Checks and repairs repositories, and records what remains damaged
 * (docs/internals/backups.md#verification-and-repair).
 */
import { deleteObject } from "#control/controllers/public.ts";
import { equalJson, errorMessage, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { finishedBackups, repositoryHostOf, snapshotTagOf } from "../../api/backups.ts";
import { repositoryDirectory } from "../../api/generations.ts";
import { backups, type RepositoryName, type SnapshotCopy } from "../../api/kinds/backup.ts";
import {
  damagedRepositories,
  type DamagedRepository,
  type RepositoryDamage,
} from "../../api/kinds/damaged-repository.ts";
import { backupJobRoutes } from "../../api/kubelet-routes.ts";
import { type CheckResult, type DamagedFile, pathOfDamagedFile } from "../../restic/index.ts";
import { backupTimeoutOf, withDeadline } from "../deadline.ts";
import type { BackupContext } from "../engine.ts";
import {
  BackupRepositories,
  describeRepository,
  hasResticReason,
  isHostRemoved,
  runKubeletJob,
} from "../repositories.ts";
import { patchBackupStatus } from "../status.ts";
import { repositoryKeyOf, snapshotsOf } from "./plan.ts";

/** A damaged index hides missing packs, which in turn hide damaged packs. */
const repairRoundsMax = 4;
const namedFilesMax = 3;
const incompleteSnapshotsMax = 2_000;

export interface RepairOptions {
  /**
   * Allows a repair that also loses the intact blobs of a damaged pack, which is all that restic can do before 0.17. Set
   * it only if a backup is about to upload the data again.
   */
  readonly mayDropPacks?: boolean;
  readonly onRepair?: (description: string) => void;
}

export class RepositoryHealth {
  readonly #context: BackupContext;
  readonly #repositories: BackupRepositories;
  readonly #name: RepositoryName;

  constructor(context: BackupContext, repositories: BackupRepositories, { location, name }: RepositoryName) {
    this.#context = context;
    this.#repositories = repositories;
    this.#name = { location, name };
  }

  async recorded(): Promise<DamagedRepository | undefined> {
    const { items } = await this.#context.client.list(damagedRepositories, {});
    return items.find(
      ({ spec }) =>
        repositoryKeyOf(spec) === repositoryKeyOf(this.#name) &&
        spec.passwordGeneration === this.#repositories.generation,
    );
  }

  /** Reads all data, repairs what it can, and returns the remaining damage. Rejects if the outcome is unknown. */
  async check({ mayDropPacks = false, onRepair }: RepairOptions = {}): Promise<RepositoryDamage> {
    const unopenable = (await this.#findKeyDamage()) && (await this.#findKeyDamage());
    if (unopenable)
      return this.#record({ error: this.#withRemedy(`${unopenable}. Its key or config file cannot be repaired`) });

    let found = await this.#readConfirmed();
    if (found.files.length === 0 && found.lacksBlobs) found = await this.#findUnindexedPacks(found, onRepair);

    for (let round = 1; found.files.length > 0; round++) {
      const files = describeFiles(found.files);
      const damage = `${describeRepository(this.#name)} is damaged (${files})`;
      // Record the damage first, so that the next backup resumes an interrupted repair.
      await this.#record({ ...(await this.recorded())?.spec, error: damage });
      const obstacle =
        round > repairRoundsMax
          ? this.#withRemedy("Repairs have no effect")
          : await this.#tryRepair(found.files, mayDropPacks);
      if (obstacle !== undefined)
        return this.#record({ ...(await this.recorded())?.spec, error: `${damage}. ${obstacle}` });

      onRepair?.(`${describeRepository(this.#name)} was repaired (${files}); check its disk`);
      found = await this.#readConfirmed();
    }
    return this.#record({ incompleteSnapshots: found.lacksBlobs ? await this.#findIncomplete(() => true) : [] });
  }

  /** Checks a repository in which another operation has met damage. That operation reports its own failure. */
  async investigate(options?: RepairOptions): Promise<void> {
    try {
      if ((await this.recorded())?.spec.error === undefined) await this.check(options);
    } catch (error) {
      this.#context.signal.throwIfAborted();
      this.#context.world.log.warn("failed to check a damaged repository", { ...this.#name, error });
    }
  }

  /** Looks again at the incomplete snapshots of a repaired repository, after data was added or snapshots were deleted. */
  async refresh(): Promise<void> {
    const { error, incompleteSnapshots: known } = (await this.recorded())?.spec ?? {};
    if (error !== undefined || known === undefined) return;
    await this.#record({
      incompleteSnapshots: await this.#findIncomplete((id) => known.some((each) => each.id === id)),
    });
  }

  async #findKeyDamage(): Promise<string | undefined> {
    try {
      await this.#repositories.onLeader(this.#name, "read");
      return undefined;
    } catch (error) {
      if (hasResticReason(error, "Damaged")) return errorMessage(error);
      throw error;
    }
  }

  /** Returns only the files that are damaged in two reads, because a cable or memory can also corrupt a read. */
  async #readConfirmed(): Promise<CheckResult> {
    const read = async () => (await this.#repositories.onLeader(this.#name, "read")).check();
    const first = await read();
    if (first.files.length === 0) return first;

    const second = await read();
    const suspects = new Set(first.files.map(({ id }) => id));
    const files = second.files.filter(({ id }) => suspects.has(id));
    if (files.length === 0 && second.files.length > 0)
      throw new Error(`${describeRepository(this.#name)} returns different data on each read`);
    return { ...second, files };
  }

  /** If an index file was deleted, its blobs look lost although their packs exist. */
  async #findUnindexedPacks(found: CheckResult, onRepair: RepairOptions["onRepair"]): Promise<CheckResult> {
    const isConfirmed = (await this.#findIncomplete(() => true)).length > 0;
    // New backups are safe without this repair, because restic uploads whatever its index lacks.
    if (isConfirmed && (await this.#tryRepair([], false)) !== undefined) return found;

    const after = await this.#readConfirmed();
    if (isConfirmed && !after.lacksBlobs)
      onRepair?.(`${describeRepository(this.#name)} was repaired (incomplete index); check its disk`);
    return after;
  }

  /** Returns why the files were not repaired, if so. */
  async #tryRepair(files: readonly DamagedFile[], mayDropPacks: boolean): Promise<string | undefined> {
    try {
      return await this.#repair(files, mayDropPacks);
    } catch (error) {
      this.#context.signal.throwIfAborted();
      return `${this.#withRemedy("Each backup retries the repair")}. The repair failed, because ${errorMessage(error)}`;
    }
  }

  async #repair(files: readonly DamagedFile[], mayDropPacks: boolean): Promise<string | undefined> {
    // This is the access that the leader has for pruning. An append-only server refuses both.
    const repository = await this.#repositories.onLeader(this.#name, "full");
    const packs = files.filter(({ type, isMissing }) => type === "data" && !isMissing);
    const salvaged = (await repository.canRepairPacks()) ? packs : [];
    const dropped = salvaged.length > 0 ? [] : packs;
    const removed = [...dropped, ...files.filter(({ type }) => type === "snapshots")];
    const host = repositoryHostOf(this.#name.location);

    if (host === undefined) {
      if (removed.length > 0) {
        const upgrade = dropped.length > 0 ? ", or install restic 0.17 or later on the servers" : "";
        return `Move the damaged files out of the repository${upgrade}. Then run "agent backup create"`;
      }
      for (const { id } of salvaged) {
        const options = { host: "kubun", tags: ["damaged-pack"], readsAll: true };
        await repository.saveStream(id, () => repository.readPack(id), options);
      }
    } else {
      if (dropped.length > 0 && !mayDropPacks) return "The next backup repairs it, unless a restore is in progress";
      await this.#keepOnHost(host, removed, "move");
      await this.#keepOnHost(host, [...salvaged, ...files.filter(({ type }) => type === "index")], "copy");
    }

    await repository.repairPacks(salvaged.map(({ id }) => id));
    await repository.repairIndex();
    return undefined;
  }

  async #keepOnHost(
    { nodeName, directory }: { readonly nodeName: string; readonly directory?: string },
    files: readonly DamagedFile[],
    action: "copy" | "move",
  ): Promise<void> {
    if (files.length === 0) return;
    const { target, generation } = this.#repositories;
    const input = { directory, name: repositoryDirectory(this.#name.name, generation), files, action };
    using context = withDeadline(this.#context, backupTimeoutOf(target, `the node ${nodeName}`));
    await runKubeletJob(context, { nodeName, route: backupJobRoutes.keepDamaged, input });
  }

  async #findIncomplete(isSuspect: (snapshotId: string) => boolean) {
    const repository = await this.#repositories.onLeader(this.#name, "read");
    const incomplete = [];
    for (const snapshot of await repository.snapshots()) {
      const { id } = snapshot;
      if (isSuspect(id) && !(await repository.isComplete(id)))
        incomplete.push({ id, backupName: snapshotTagOf(snapshot, "backup").slice(0, 253) });
    }
    return incomplete;
  }

  #withRemedy(reason: string): string {
    return `${reason}. ${startOverRemedy(this.#repositories, this.#name)}`;
  }

  async #record(damage: RepositoryDamage): Promise<RepositoryDamage> {
    const { client } = this.#context;
    const { target, generation: passwordGeneration } = this.#repositories;
    const incompleteSnapshots = (damage.incompleteSnapshots ?? []).slice(-incompleteSnapshotsMax);
    const spec = { ...damage, ...this.#name, target, passwordGeneration, incompleteSnapshots };
    const isIntact = damage.error === undefined && incompleteSnapshots.length === 0;
    const recorded = await this.recorded();

    if (recorded === undefined) {
      if (!isIntact) await client.create(damagedRepositories, { metadata: { generateName: "repository-" }, spec });
    } else if (isIntact) await deleteObject(client, damagedRepositories, recorded);
    else await client.update(damagedRepositories, { ...recorded, spec });

    await markDamagedCopies(this.#context, target.location);
    return damage;
  }
}

/** Applies `examine` to each damaged repository of a target. A repository that cannot be read keeps its record. */
export async function reviewDamagedRepositories(
  context: BackupContext,
  location: string,
  examine: (health: RepositoryHealth, recorded: DamagedRepository["spec"]) => Promise<unknown>,
): Promise<void> {
  const { world, client, signal } = context;
  const { items } = await client.list(damagedRepositories, {});
  for (const recorded of items.filter(({ spec }) => spec.target.location === location)) {
    const { spec } = recorded;
    try {
      using repositories = await BackupRepositories.open(context, spec.target, spec.passwordGeneration);
      if (await isHostRemoved(context, spec)) await deleteObject(client, damagedRepositories, recorded);
      else await examine(new RepositoryHealth(context, repositories, spec), spec);
    } catch (error) {
      signal.throwIfAborted();
      world.log.warn("failed to check a damaged repository", { location: spec.location, name: spec.name, error });
    }
  }
}

export function startOverRemedy({ target, generation }: BackupRepositories, { name }: RepositoryName): string {
  const directory = repositoryDirectory(name, generation);
  return `To start a new repository, rename its directory ${directory}, and run "agent backup create --to ${shellQuoteIfNeeded(target.location)} --recreate"`;
}

async function markDamagedCopies({ client }: BackupContext, location: string): Promise<void> {
  const [damaged, all] = await Promise.all([client.list(damagedRepositories, {}), client.list(backups, {})]);
  for (const backup of finishedBackups(all.items).filter(({ spec }) => spec.target.location === location)) {
    const damagedCopies = snapshotsOf(backup)
      .filter((copy) =>
        damaged.items.some(({ spec }) => repositoryKeyOf(spec) === repositoryKeyOf(copy) && isIncomplete(spec, copy)),
      )
      .map(({ location, snapshotId }) => ({ location, snapshotId }));
    if (!equalJson(damagedCopies, backup.status?.damagedCopies ?? []))
      await patchBackupStatus(client, backup, { damagedCopies });
  }
}

export const isIncomplete = ({ incompleteSnapshots = [] }: RepositoryDamage, { snapshotId }: SnapshotCopy): boolean =>
  incompleteSnapshots.some(({ id }) => id.startsWith(snapshotId));

function describeFiles(files: readonly DamagedFile[]): string {
  const named = files
    .slice(0, namedFilesMax)
    .map((file) => `${file.isMissing ? "missing " : ""}${pathOfDamagedFile(file)}`);
  return named.join(", ") + (files.length > named.length ? ` and ${files.length - named.length} more files` : "");
}
