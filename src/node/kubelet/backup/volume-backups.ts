/** Saves the local volumes of this node with restic, and restores them. The leader says when, and where to. */
import { type JobFailure, type RestoreJob, type SaveJob, type SaveOutcome } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { errorMessage, Semaphore } from "#lib/base/index.ts";
import { type Restic, ResticError, type Saved } from "#lib/restic/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { LocalVolumes } from "../storage/local-volumes.ts";
import { type Hook, type HookDependencies, hookOf, runHook } from "./hooks.ts";

export interface VolumeBackupsOptions extends HookDependencies {
  readonly nodeName: string;
  readonly events: KubeletEvents;
  readonly restic: Restic;
  readonly volumes: Pick<LocalVolumes, "stage" | "fill">;
  readonly pods: () => readonly Pod[];
  /** `started` resolves when the kubelet knows its pods. */
  readonly started: Promise<void>;
}

export interface JobControl {
  readonly signal: AbortSignal;
  readonly onProgress: (text: string) => void;
}

export class VolumeBackups {
  readonly #options: VolumeBackupsOptions;
  /** Each job that saves holds a copy of its volumes on the disk. */
  readonly #saving = new Semaphore(1);

  constructor(options: VolumeBackupsOptions) {
    this.#options = options;
  }

  save(job: SaveJob, control: JobControl): Promise<SaveOutcome> {
    return this.#saving.run(() => this.#save(job, control));
  }

  async restore({ repository, snapshotId, folder, ...sizes }: RestoreJob, { signal }: JobControl): Promise<void> {
    const { restic, volumes } = this.#options;
    const write = (parent: string, until: AbortSignal) => restic.open(repository, until).restore(snapshotId, parent);
    await volumes.fill(folder, { ...sizes, write }, signal);
  }

  async #save({ volumes, podUids, repositories }: SaveJob, { signal, onProgress }: JobControl): Promise<SaveOutcome> {
    const { nodeName: host, restic, started } = this.#options;
    await started;
    signal.throwIfAborted();
    const pods = this.#options.pods().filter(({ metadata }) => podUids.includes(metadata.uid!));
    const [before, after] = (["pre", "post"] as const).map((phase) => pods.flatMap((pod) => hookOf(pod, phase) ?? []));
    await using stack = new AsyncDisposableStack();
    const hookErrors: string[] = [];
    let paths: readonly string[];
    try {
      onProgress("its hooks run");
      for (const hook of before!) {
        const failure = await this.#run(hook);
        if (failure !== undefined) throw new Error(failure);
      }
      onProgress("taking a snapshot");
      const folders = volumes.map(({ folder }) => folder);
      ({ paths } = stack.use(await this.#options.volumes.stage(folders, signal)));
    } finally {
      // A hook may have locked tables, so its counterpart runs whatever has happened.
      for (const hook of after!) hookErrors.push(...[await this.#run(hook)].filter((each) => each !== undefined));
    }

    const snapshots: (Saved | JobFailure)[][] = [];
    for (const [index, { tags }] of volumes.entries()) {
      const copies: (Saved | JobFailure)[] = [];
      for (const repository of repositories) {
        const report = (share: number) => onProgress(`${Math.floor(share * 100)} % are in ${repository.label}`);
        const saving = restic.open(repository, signal).saveFolder(paths[index]!, { host, tags, onProgress: report });
        copies.push(await saving.catch(jobFailureOf));
      }
      snapshots.push(copies);
    }
    return { snapshots, hookErrors };
  }

  /** Resolves with the reason if the hook has failed, and must not. */
  async #run(hook: Hook): Promise<string | undefined> {
    const failure = await runHook(this.#options, hook);
    if (failure !== undefined) this.#options.events.pod(hook.pod, "Warning", "BackupHookFailed", failure);
    return hook.mayFail ? undefined : failure;
  }
}

export const jobFailureOf = (error: unknown): JobFailure => ({
  error: errorMessage(error),
  reason: error instanceof ResticError ? error.reason : "Other",
});
