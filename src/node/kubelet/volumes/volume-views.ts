/**
 * Exposes pod volumes at upstream's paths under the driver directory, where backup agents such as Velero expect them
 * (docs/internals/volumes.md#csi-volumes). Such a "view" is a bind mount, or a symlink to a device. Containers do not
 * use the views, so pods also run without them.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import type { PersistentVolume, Pod, Volume } from "#api/types/core.v1.ts";
import { errorMessage } from "#lib/base/index.ts";
import { type KubeletDependencies, podDirectoriesOf, podsDirectoryOf } from "../base.ts";
import { isBlockVolume, persistentVolumeDirectories, volumePathOf } from "../layout/volume-paths.ts";

export interface VolumeViewSource {
  readonly volume: Volume;
  readonly persistent: PersistentVolume | undefined;
  /** Where the volume is actually set up. */
  readonly path: string;
  /** See `ResolvedPath`. */
  readonly isResolved?: boolean | undefined;
}

type Directories = Pick<KubeletDependencies, "host" | "directory" | "driverDirectory">;

interface PodViews {
  /** Names of the volumes that have a view. */
  readonly shown: Set<string>;
  problem?: string;
}

const retryMs = 30_000;

export class VolumeViews {
  readonly #base: KubeletDependencies;
  /** Keyed by pod UID, until `remove` is called. */
  readonly #pods = new Map<string, PodViews>();

  constructor(base: KubeletDependencies) {
    this.#base = base;
  }

  get problems(): readonly ComponentProblem[] {
    return [...this.#pods.values()].flatMap(({ problem }) =>
      problem === undefined ? [] : { code: "NodeAgentDegraded", detail: problem },
    );
  }

  /**
   * Creates the views. Call this after all volumes are set up. Never rejects: after a failure, returns the time of the
   * next attempt.
   */
  async show(pod: Pod, sources: readonly VolumeViewSource[]): Promise<number | undefined> {
    const { world, events, driverDirectory } = this.#base;
    const { uid, namespace, name } = pod.metadata;
    const known = this.#pods.get(uid);
    const shown = known?.shown ?? new Set<string>();
    try {
      if (known === undefined || known.problem !== undefined) await this.#makeDirectories(uid);
      for (const source of sources.filter(({ volume }) => !shown.has(volume.name))) {
        await this.#showVolume(uid, source, sources);
        shown.add(source.volume.name);
      }
      this.#pods.set(uid, { shown });
      return undefined;
    } catch (error) {
      const problem = `Backup agents do not find the volumes of the pod ${namespace}/${name} below ${driverDirectory}: ${errorMessage(error)}`;
      if (problem !== known?.problem) events.pod(pod, "Warning", "VolumesNotShown", problem);
      this.#pods.set(uid, { shown, problem });
      return world.clock.now() + retryMs;
    }
  }

  /** Call this after the drivers have unpublished their volumes. */
  async remove(podUid: string): Promise<void> {
    await removeVolumeViews(this.#base, podUid);
    this.#pods.delete(podUid);
  }

  /**
   * Creates the pod's own directory first, because a restarted kubelet uses that directory to find the pod's leftovers.
   */
  async #makeDirectories(podUid: string): Promise<void> {
    const { host, directory, driverDirectory } = this.#base;
    await host.makeDirectory(podDirectoriesOf(directory)(podUid), 0o755);
    // Outside the data directory, this mode is what keeps other users of the host away from the volumes.
    if (driverDirectory !== directory) await host.makeDirectory(podDirectoriesOf(driverDirectory)(podUid), 0o750);
  }

  async #showVolume(podUid: string, source: VolumeViewSource, all: readonly VolumeViewSource[]): Promise<void> {
    const { host, driverDirectory } = this.#base;
    const targetOf = ({ volume, persistent }: VolumeViewSource): string | undefined => {
      const relative = volumePathOf(volume, persistent);
      return relative && `${podDirectoriesOf(driverDirectory)(podUid)}/${relative}`;
    };
    const target = targetOf(source);
    if (target === undefined || target === source.path) return;
    const others = all.filter(({ persistent }) => persistent?.metadata.name !== source.persistent?.metadata.name);
    const rival = others.find((other) => other.path === target || targetOf(other) === target);
    if (rival)
      throw new Error(
        `the volumes "${source.volume.name}" and "${rival.volume.name}" have the same path; ` +
          "do not name a pod volume after a PersistentVolume",
      );
    if (isBlockVolume(source.persistent)) await host.link(target, source.path);
    else await host.storage.bind({ path: source.path, isResolved: source.isResolved }, target);
  }
}

/** Removes a pod's views, including those of a previous kubelet. Never deletes files in a persistent volume. */
export async function removeVolumeViews(
  { host, directory, driverDirectory }: Directories,
  podUid: string,
): Promise<void> {
  const root = podDirectoriesOf(driverDirectory)(podUid);
  for (const dir of [...persistentVolumeDirectories, "volumeDevices"].map((relative) => `${root}/${relative}`)) {
    if ((await host.list(dir)).length > 0) await host.storage.removeMountPoint(dir, dir);
  }
  if (driverDirectory === directory) return;
  // On a read-only file system, even removing a missing path fails, and that must not block the pod's termination.
  if ((await host.list(podsDirectoryOf(driverDirectory))).includes(podUid)) await host.removeTree(root);
}
