/**
 * The volumes of the built-in class, and their snapshots: directories that are named by their handles. An empty volume is
 * created when its first pod starts. Controllers ask for copies and deletions through the kubelet's port.
 */
import { type LocalCopy, type LocalKind, localVolumeDriver, storageBytes } from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { Semaphore, within, type World } from "#lib/base/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import type { LocalCopyPaths } from "./storage-host.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";

export interface LocalVolumesOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  /** `directory` is the kubelet's directory. */
  readonly directory: string;
}

const folders: Readonly<Record<LocalKind, string>> = { localVolumes: "volumes", localSnapshots: "snapshots" };
/** Most copies are complete within one request. */
const copyWaitMs = 2_000;
/** Each copy is a process. Further ones wait, however many snapshots a tenant asks for. */
const copiesAtOnce = 2;

interface Copy {
  readonly done: Promise<void>;
  readonly abort: AbortController;
  /** Returns false while the copy waits for its turn. */
  isRunning(): boolean;
}

export class LocalVolumes implements VolumePlugin {
  readonly #options: LocalVolumesOptions;
  /** `#copies` holds, by path of the target, the copies that are under way, or whose outcome has not been fetched. */
  readonly #copies = new Map<string, Copy>();
  readonly #turns = new Semaphore(copiesAtOnce);

  constructor(options: LocalVolumesOptions) {
    this.#options = options;
  }

  setUp(request: VolumeRequest): Promise<ReadyVolume> | undefined {
    return request.persistent?.spec?.csi?.driver === localVolumeDriver ? this.#setUp(request) : undefined;
  }

  /**
   * Starts the copy unless it exists or is under way. If the result is false, the caller asks again. Rejects once for
   * each failure.
   */
  async copy(kind: LocalKind, handle: string, { from, sizeBytes }: LocalCopy): Promise<boolean> {
    const { world } = this.#options;
    const to = this.#pathOf(kind, handle);
    const copy = this.#copies.get(to) ?? this.#begin({ from: this.#pathOf(from.kind, from.handle), to, sizeBytes });
    const { done } = copy;
    const hasEnded = await within(world.clock, copyWaitMs, { result: Promise.allSettled([done]), late: undefined });
    if (!hasEnded) return false;
    if (this.#copies.get(to) === copy) this.#copies.delete(to);
    await done;
    return true;
  }

  /** Ends a copy that is under way. Does nothing if the directory is missing. */
  async remove(kind: LocalKind, handle: string): Promise<void> {
    const path = this.#pathOf(kind, handle);
    const copy = this.#copies.get(path);
    copy?.abort.abort();
    if (copy?.isRunning()) await Promise.allSettled([copy.done]);
    this.#copies.delete(path);
    await this.#options.host.storage.removeLocal(path);
  }

  #begin(paths: LocalCopyPaths): Copy {
    const abort = new AbortController();
    let isRunning = false;
    const done = this.#turns.run(async () => {
      abort.signal.throwIfAborted();
      isRunning = true;
      await this.#options.host.storage.copyLocal(paths, abort.signal);
    });
    const copy = { done, abort, isRunning: () => isRunning };
    this.#copies.set(paths.to, copy);
    return copy;
  }

  async #setUp({ pod, persistent, readOnly }: VolumeRequest): Promise<ReadyVolume> {
    const { host, events } = this.#options;
    const { csi, volumeMode } = persistent!.spec!;
    if (volumeMode === "Block") throw new Error("local volumes cannot have volumeMode Block");
    const path = this.#pathOf("localVolumes", csi!.volumeHandle);
    const prepare = ({ spec }: PersistentVolume) => host.storage.prepareLocal(path, storageBytes(spec!.capacity));
    const { isNew, unlimited } = await prepare(persistent!);
    if (isNew && unlimited !== undefined) {
      const message = `The size of volume ${JSON.stringify(persistent!.metadata.name)} is not enforced: ${unlimited}`;
      events.pod(pod, "Normal", "VolumeSizeNotEnforced", message);
    }
    const expand = async (volume: PersistentVolume) => void (await prepare(volume));
    return { path, readOnly, takesGroup: true, usage: () => host.fileSystem(path), expand };
  }

  #pathOf(kind: LocalKind, handle: string): string {
    if (!Object.hasOwn(folders, kind) || !/^[a-z0-9][a-z0-9.-]*$/.test(handle)) {
      throw new Error(`${JSON.stringify(handle)} is no name of a local volume`);
    }
    return `${this.#options.directory}/${folders[kind]}/${handle}`;
  }
}
