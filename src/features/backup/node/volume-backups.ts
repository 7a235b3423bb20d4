/** Backs up and restores this node's volumes with restic. The leader decides when, and to which repositories. */
import pLimit from "p-limit";
import type { Pod } from "#api/types/core.v1.ts";
import { errorMessage, sleep } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import type { KubeletEvents, LocalVolumes } from "#node/kubelet/public.ts";
import {
  type BackupJobFailure,
  type LostFiles,
  type VolumeRestoreJob,
  type VolumeBackupJob,
  type VolumeBackupResult,
  snapshotContents,
} from "../api/backups.ts";
import { type Restic, ResticError, type ResticBackupSummary } from "../restic/index.ts";
import { type BackupHook, type HookDependencies, backupHookOf, runBackupHook } from "./hooks.ts";
import type { BackupOrigin, PointInTimeVolumeCopies } from "./point-in-time-volume-copies.ts";
import { restoreSnapshot } from "./restore-snapshot.ts";

export interface VolumeBackupsOptions extends HookDependencies {
  readonly nodeName: string;
  readonly events: KubeletEvents;
  readonly restic: Restic;
  readonly volumes: Pick<PointInTimeVolumeCopies, "view" | "stage">;
  readonly localVolumes: Pick<LocalVolumes, "fill" | "has">;
  readonly pods: () => readonly Pod[];
  /** Returns the mount path of the pod's volume, or undefined if it is not mounted. */
  readonly mountPathOf: (pod: Pod, volumeName: string) => string | undefined;
  /** Resolves once the kubelet has loaded its pods. */
  readonly started: Promise<void>;
}

export interface BackupJobControl {
  readonly signal: AbortSignal;
  readonly onProgress: (text: string) => void;
}

interface Hooks {
  readonly before: readonly BackupHook[];
  readonly after: readonly BackupHook[];
}

/** Post hooks release locks, so they get at least this much time in total, even if the hook budget is used up. */
const cleanupMsMin = 10_000;
const mountWaitMs = 20_000;
const mountPollMs = 250;

export class VolumeBackups {
  readonly #options: VolumeBackupsOptions;
  /**
   * Backup jobs run one at a time, because each job needs either disk space for a copy of its volumes, or the node's
   * only view directory.
   */
  readonly #saving = pLimit(1);
  /**
   * restic skips files whose timestamps match its last snapshot of the path. Skipping is safe only if the volume did
   * not change while restic was taking that snapshot. This cache holds the pairs of volume and repository that are
   * known to meet this condition.
   */
  readonly #provenReads = new Cache<string, true>({
    name: "proven-backup-reads",
    bytesMax: 2 ** 20,
    ageMs: 40 * 24 * 3_600_000,
    bytesOf: () => 0,
  });

  constructor(options: VolumeBackupsOptions) {
    this.#options = options;
  }

  save(job: VolumeBackupJob, control: BackupJobControl): Promise<VolumeBackupResult> {
    return this.#saving(() => this.#save(job, control));
  }

  has(directory: string): Promise<boolean> {
    return this.#options.localVolumes.has(directory);
  }

  async restore(job: VolumeRestoreJob, { signal }: BackupJobControl): Promise<LostFiles | undefined> {
    const { restic, localVolumes } = this.#options;
    const { directory, capacityBytes, sizeBytes } = job;
    let lost: LostFiles | undefined;
    const write = async (path: string, until: AbortSignal): Promise<void> => {
      lost = await restoreSnapshot(restic, job, path, until);
    };
    await localVolumes.fill(directory, { capacityBytes, sizeBytes, inner: snapshotContents.volume, write }, signal);
    return lost;
  }

  async #save(job: VolumeBackupJob, control: BackupJobControl): Promise<VolumeBackupResult> {
    await this.#options.started;
    await this.#waitForMounts(job, control.signal);
    control.signal.throwIfAborted();
    control.onProgress("reading files");
    const pods = this.#podsOf(job);
    const hooksOf = (phase: "pre" | "post") => pods.flatMap((pod) => backupHookOf(pod, phase) ?? []);
    const hooks = { before: hooksOf("pre"), after: hooksOf("post") };
    // Hooks write to the volumes and must not wait for restic, so volumes with hooks are always copied first.
    const hasHooks = hooks.before.length + hooks.after.length > 0;
    return (hasHooks ? undefined : await this.#saveInPlace(job, control)) ?? this.#saveCopies(job, hooks, control);
  }

  /** A restarted kubelet knows its pods before it has set up their volumes again. */
  async #waitForMounts(job: VolumeBackupJob, signal: AbortSignal): Promise<void> {
    const { clock, mountPathOf } = this.#options;
    const isPending = (pod: Pod) =>
      job.volumes.some(({ mount }) => mount?.podUid === pod.metadata.uid && !mountPathOf(pod, mount.volumeName));
    const endMs = clock.monotonicMs() + mountWaitMs;
    while (this.#podsOf(job).some(isPending) && clock.monotonicMs() < endMs && !signal.aborted)
      await sleep(clock, mountPollMs);
  }

  #podsOf({ podUids }: VolumeBackupJob): readonly Pod[] {
    return this.#options.pods().filter(({ metadata }) => podUids.includes(metadata.uid));
  }

  /** Throws if a volume is read through a pod's mount and the pod no longer mounts it. */
  #originsOf(job: VolumeBackupJob): readonly BackupOrigin[] {
    return job.volumes.map(({ directory, hostPath, mount }) => {
      if (mount === undefined) return { directory, ...hostPath };
      const pod = this.#podsOf(job).find(({ metadata }) => metadata.uid === mount.podUid);
      const path = pod && this.#options.mountPathOf(pod, mount.volumeName);
      if (path === undefined) throw new Error("its pod no longer mounts it");
      return { directory, path };
    });
  }

  /**
   * Returns undefined if a volume is being written to. A snapshot invalidated by a write is deleted with its backup.
   */
  async #saveInPlace(job: VolumeBackupJob, control: BackupJobControl): Promise<VolumeBackupResult | undefined> {
    const directories = job.volumes.map(({ directory }) => directory);
    await using sources = await this.#options.volumes.view(this.#originsOf(job), control.signal);
    if (sources === undefined) return undefined;
    const keys = directories.flatMap((directory) => job.repositories.map(({ label }) => `${directory} ${label}`));
    const readsAll = job.readsAll === true || !keys.every((key) => this.#provenReads.get(key));
    for (const key of keys) this.#provenReads.delete(key);
    const snapshots = await this.#saveDirectories(job, { paths: sources.paths, readsAll }, control);
    if (!(await sources.isUnchanged())) return undefined;
    if (snapshots.flat().every((each) => "snapshotId" in each))
      for (const key of keys) this.#provenReads.set(key, true);
    return { snapshots, hookErrors: [] };
  }

  async #saveCopies(
    job: VolumeBackupJob,
    { before, after }: Hooks,
    control: BackupJobControl,
  ): Promise<VolumeBackupResult> {
    const { signal, onProgress } = control;
    await using stack = new AsyncDisposableStack();
    const hookErrors: string[] = [];
    const { clock } = this.#options;
    const { hookBudgetMs } = job;
    let hookMs = 0;
    const run = async (hook: BackupHook, untilHookMs: number): Promise<string | undefined> => {
      const startMs = clock.monotonicMs();
      const failure = await this.#run(hook, untilHookMs - hookMs);
      hookMs += clock.monotonicMs() - startMs;
      return failure;
    };
    let paths: readonly string[];
    try {
      onProgress("running hooks");
      for (const hook of before) {
        signal.throwIfAborted();
        const failure = await run(hook, hookBudgetMs);
        if (failure !== undefined) throw new Error(failure);
      }
      onProgress("taking a snapshot");
      const origins = this.#originsOf(job);
      const writers = origins.some(({ path }) => path !== undefined) ? this.#podsOf(job) : [];
      ({ paths } = stack.use(await this.#options.volumes.stage(origins, writers, signal)));
    } finally {
      // A pre hook may have locked tables, so the post hooks run even after a failure.
      const untilHookMs = hookBudgetMs === 0 ? 0 : Math.max(hookBudgetMs, hookMs + cleanupMsMin);
      for (const hook of after) hookErrors.push(...[await run(hook, untilHookMs)].filter((each) => each !== undefined));
    }
    const snapshots = await this.#saveDirectories(job, { paths, readsAll: job.readsAll === true }, control);
    // Check again: a volume that was unmounted in the meantime would have been read as an empty directory.
    this.#originsOf(job);
    return { snapshots, hookErrors, hookMs };
  }

  async #saveDirectories(
    { volumes, repositories }: VolumeBackupJob,
    { paths, readsAll }: { readonly paths: readonly string[]; readonly readsAll: boolean },
    { signal, onProgress }: BackupJobControl,
  ): Promise<VolumeBackupResult["snapshots"]> {
    const { nodeName: host, restic } = this.#options;
    const snapshots: (ResticBackupSummary | BackupJobFailure)[][] = [];
    for (const [index, { tags }] of volumes.entries()) {
      const copies: (ResticBackupSummary | BackupJobFailure)[] = [];
      for (const repository of repositories) {
        const report = (share: number) => onProgress(`${Math.floor(share * 100)}% written to ${repository.label}`);
        const options = { host, tags, readsAll, onProgress: report };
        copies.push(
          await restic.open(repository, signal).saveDirectory(paths[index]!, options).catch(backupJobFailureOf),
        );
      }
      snapshots.push(copies);
    }
    return snapshots;
  }

  /** Returns the error message if the hook fails, unless it has `on-error: Continue`. */
  async #run(hook: BackupHook, budgetMs: number): Promise<string | undefined> {
    const failure = await runBackupHook(this.#options, hook, budgetMs);
    if (failure !== undefined) this.#options.events.pod(hook.pod, "Warning", "BackupHookFailed", failure);
    return hook.mayFail ? undefined : failure;
  }
}

export function backupJobFailureOf(cause: unknown): BackupJobFailure {
  const error = errorMessage(cause);
  const reason = cause instanceof ResticError ? cause.reason : "Other";
  return reason === "Damaged" ? { error, reason: "Other", isDamaged: true } : { error, reason };
}
