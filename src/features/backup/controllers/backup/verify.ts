/** Verifies a backup. Each repository passes, fails, or remains unchecked. */
import { errorMessage } from "#lib/base/index.ts";
import { clusterRepository, type StoredSnapshot } from "../../api/backups.ts";
import { passwordGenerationOf } from "../../api/generations.ts";
import type { Backup, RepositoryName, SnapshotCopy, UncheckedRepository } from "../../api/kinds/backup.ts";
import type { OpenRepository } from "../../restic/index.ts";
import { type BackupContext, UnusableBackupError } from "../engine.ts";
import {
  BackupRepositories,
  describeRepository,
  hasResticReason,
  isHostRemoved,
  RepositoryMismatchError,
} from "../repositories.ts";
import { copiedRepositories, mayRecreateTarget, repositoryKeyOf, snapshotsOf } from "./plan.ts";
import { isIncomplete, RepositoryHealth, reviewDamagedRepositories } from "./repository-health.ts";

const errorLengthMax = 1_000;
const omissionsMax = 100;

export class BackupVerification {
  readonly errors: string[] = [];
  readonly failedRepositories: RepositoryName[] = [];
  readonly uncheckedRepositories: UncheckedRepository[] = [];
  readonly repairs: string[] = [];
  readonly omissions = new Set<string>();
  keyMismatchError: string | undefined;
  readonly #context: BackupContext;
  readonly #backup: Backup;
  readonly #onRepair = (description: string) => void this.repairs.push(description);

  constructor(context: BackupContext, backup: Backup) {
    this.#context = context;
    this.#backup = backup;
  }

  /** Rejects only if the signal aborts or an API request fails. */
  async run(): Promise<this> {
    const backup = this.#backup;
    if (backup.status?.phase === "Failed") this.errors.push("the backup failed");

    const names = copiedRepositories(backup);
    for (const name of names) {
      const error = await this.#findDamage(name).catch((cause: unknown) => this.#classify(name, cause));
      if (error === undefined) continue;
      this.errors.push(error);
      this.failedRepositories.push(name);
    }

    // The target may also have damaged repositories that no Backup refers to anymore.
    await reviewDamagedRepositories(this.#context, backup.spec.target.location, async (health, recorded) => {
      const isChecked =
        recorded.passwordGeneration === passwordGenerationOf(backup) &&
        names.some((name) => repositoryKeyOf(name) === repositoryKeyOf(recorded));
      if (!isChecked) await health.check({ onRepair: this.#onRepair });
    });
    return this;
  }

  /** Returns why the backup cannot be restored from this repository, if so. */
  async #findDamage(name: RepositoryName): Promise<string | undefined> {
    const label = describeRepository(name);
    if (await isHostRemoved(this.#context, name)) return `${label} is lost, because its node has left the cluster`;

    using repositories = await BackupRepositories.of(this.#context, this.#backup);
    const damage = await new RepositoryHealth(this.#context, repositories, name).check({ onRepair: this.#onRepair });
    if (damage.error !== undefined) return damage.error;

    const repository = await repositories.onLeader(name, "read");
    const unreadable: string[] = [];
    const present = await repository.snapshots((id) => unreadable.push(id));
    // The check has just read them, so the connection must have failed.
    if (unreadable.length > 0) throw new Error(`${label} failed to return the snapshot ${unreadable[0]}`);

    const copies = snapshotsOf(this.#backup).filter((copy) => repositoryKeyOf(copy) === repositoryKeyOf(name));
    const missing = copies.find(({ snapshotId }) => !present.some(({ id }) => id.startsWith(snapshotId)));
    if (missing !== undefined) return `${label} is missing the snapshot ${missing.snapshotId}`;

    const incomplete = copies.filter((copy) => isIncomplete(damage, copy)).map((copy) => this.#describe(copy));
    if (incomplete.length > 0) return `${label} has lost data of ${incomplete.join(", ")}`;

    if (name.name === clusterRepository) await this.#verifyState(repository, name);
    return undefined;
  }

  async #verifyState(repository: OpenRepository, { location }: RepositoryName): Promise<void> {
    const idOf = (copies: readonly SnapshotCopy[] = []) =>
      copies.find((copy) => copy.location === location)?.snapshotId;
    const state = idOf(this.#backup.status?.state);
    if (state === undefined) return;

    const omissions = await this.#context.engine.verifyState(repository, {
      state,
      images: idOf(this.#backup.status?.images),
    });
    for (const omission of omissions.slice(0, omissionsMax)) this.omissions.add(omission.slice(0, errorLengthMax));
    if (omissions.length > omissionsMax) this.omissions.add(`${omissions.length - omissionsMax} more items`);
  }

  /** Returns the message of an error that proves the copy unusable. Any other error leaves the repository unchecked. */
  #classify(name: RepositoryName, cause: unknown): string | undefined {
    this.#context.signal.throwIfAborted();
    const error = errorMessage(cause).slice(0, errorLengthMax);
    if (cause instanceof RepositoryMismatchError) {
      this.keyMismatchError ??= error;
      return error;
    }
    if (cause instanceof UnusableBackupError) return `the copy in ${name.location} cannot be restored: ${error}`;
    if (hasResticReason(cause, "NoRepository") && mayRecreateTarget(this.#backup.spec.target.location)) return error;

    this.uncheckedRepositories.push({ ...name, error });
    return undefined;
  }

  #describe({ snapshotId }: StoredSnapshot): string {
    const volume = this.#backup.status?.volumes?.find(({ copies }) =>
      copies.some((copy) => copy.snapshotId === snapshotId),
    );
    return volume === undefined ? `the snapshot ${snapshotId}` : volume.claim || volume.name;
  }
}

/** Reports whether a retry could get further than the last attempt, which is much cheaper than to read all data again. */
export async function isWorthRetrying(context: BackupContext, backup: Backup): Promise<boolean> {
  const unchecked = new Set(backup.status?.verification?.uncheckedRepositories?.map(repositoryKeyOf));
  const isSettled = async (name: RepositoryName): Promise<boolean> => {
    try {
      if (await isHostRemoved(context, name)) return true;
      return (await BackupRepositories.exists(context, backup, name)) || mayRecreateTarget(backup.spec.target.location);
    } catch (error) {
      return error instanceof RepositoryMismatchError || hasResticReason(error, "Damaged");
    }
  };
  for (const name of copiedRepositories(backup)) {
    if (unchecked.has(repositoryKeyOf(name)) && !(await isSettled(name))) return false;
  }
  return true;
}
