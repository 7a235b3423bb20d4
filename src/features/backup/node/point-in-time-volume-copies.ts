/** Gives restic a point-in-time view or copy of volumes (docs/internals/backups.md#reading-idle-volumes-in-place). */
import type { Pod } from "#api/types/core.v1.ts";
import { type KubeletExtensionContext, temporaryMountsDirectoryOf } from "#node/kubelet/public.ts";
import { snapshotContents } from "../api/backups.ts";

/** What a backup reads: `path` if it is set, otherwise the local volume `directory`. */
export interface BackupOrigin {
  readonly directory: string;
  readonly path?: string | undefined;
  readonly isFile?: boolean | undefined;
}

/** Each path ends with `volume`, and is stable across backups, so that restic finds its parent snapshot. */
export interface BackupSources extends AsyncDisposable {
  readonly paths: readonly string[];
}

export interface QuiescentSources extends BackupSources {
  /** Call this after reading. The data is point-in-time consistent only if it returns true. */
  isUnchanged(): Promise<boolean>;
}

/** A volume that changed this recently will probably change again while a backup reads it. */
const restMs = 10_000;

type Kubelet = Pick<KubeletExtensionContext, "world" | "host" | "directory" | "localVolumes">;

export class PointInTimeVolumeCopies {
  readonly #kubelet: Kubelet;

  constructor(kubelet: Kubelet) {
    this.#kubelet = kubelet;
  }

  /** Exposes the volumes in place for a backup, without copying. Returns undefined unless all of them are idle. */
  async view(origins: readonly BackupOrigin[], signal: AbortSignal): Promise<QuiescentSources | undefined> {
    if (origins.some(({ isFile }) => isFile)) return undefined;
    const { world, host, directory, localVolumes } = this.#kubelet;
    const root = temporaryMountsDirectoryOf(directory);
    const sources = origins.map((origin) => this.#sourceOf(origin));
    const paths = origins.map(({ directory: dir }) => `${root}/${dir}/${snapshotContents.volume}`);
    const remove = () => host.storage.removeMountPoint(root, root);
    await localVolumes.recovered;
    const directories = await localVolumes.resolveSources(sources.map((from, index) => ({ from, to: paths[index]! })));
    await using stack = new AsyncDisposableStack();
    stack.defer(remove);
    const changedBeforeMs = world.clock.now() - restMs;
    const fingerprint = await host.storage.mountIdleVolumes({ directories, changedBeforeMs }, signal);
    if (fingerprint === undefined) return undefined;
    stack.move();
    return {
      paths,
      isUnchanged: async () => (await host.storage.fingerprintOf(sources, changedBeforeMs, signal)) === fingerprint,
      [Symbol.asyncDispose]: remove,
    };
  }

  /**
   * Makes point-in-time copies of the volumes for a backup. The copies are not API snapshots. They are removed when the
   * result is disposed, or else at the next kubelet start.
   *
   * @param writers the pods that write to the origins that have a `path`
   */
  async stage(origins: readonly BackupOrigin[], writers: readonly Pod[], signal: AbortSignal): Promise<BackupSources> {
    const { host, localVolumes } = this.#kubelet;
    const parents = origins.map(({ directory }) => localVolumes.temporaryPathOf(directory, "backup"));
    const paths = parents.map((parent) => `${parent}/${snapshotContents.volume}`);
    const sources = origins.map((origin) => this.#sourceOf(origin));
    const directories = sources.map((from, index) => ({
      from,
      to: paths[index]!,
      sizeBytes: 0,
      mayBeMissing: false,
      isFile: origins[index]!.isFile,
    }));
    const remove = async (): Promise<void> => {
      for (const path of paths) await host.storage.removeLocal(path);
      await host.storage.removeLeftovers(parents, []);
    };
    await localVolumes.recovered;
    await using stack = new AsyncDisposableStack();
    stack.defer(remove);
    // Remove leftovers first, or they would be mistaken for the new copy.
    if ((await Promise.all(parents.map((parent) => host.list(parent)))).flat().length > 0) await remove();
    await localVolumes.copyTogether(directories, writers, signal);
    const staged = stack.move();
    return { paths, [Symbol.asyncDispose]: () => staged.disposeAsync() };
  }

  #sourceOf({ directory, path }: BackupOrigin): string {
    // Validate the name in both cases, because it is used in other paths too.
    const local = this.#kubelet.localVolumes.pathOf("localVolumes", directory);
    return path ?? local;
  }
}
