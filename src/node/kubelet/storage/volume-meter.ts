/** Remembers how large the volumes were as the room shrank, which tells a writer from a volume that is merely large. */
import { basename } from "node:path/posix";
import type { World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import type { Measurement, Space } from "./oversized-volumes.ts";
import type { LocalVolumeWriter } from "./pod-storage.ts";

export interface VolumeMeterOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly writers: () => readonly LocalVolumeWriter[];
  readonly readRoom: () => Readonly<Record<Space, number>>;
}

const measurementsMax = 8;

/** Volumes are identified by their paths. */
export class VolumeMeter {
  readonly #options: VolumeMeterOptions;
  readonly #histories = new Map<string, readonly Measurement[]>();
  readonly #walks = new Map<string, Promise<number>>();

  constructor(options: VolumeMeterOptions) {
    this.#options = options;
  }

  /** Returns the oldest first. */
  historyOf(path: string): readonly Measurement[] {
    return this.#histories.get(path) ?? [];
  }

  /** Joins a walk that is in progress. Only a tree that is too deep is its owner's doing, and counts as infinite. */
  measure(path: string): Promise<number> {
    return this.#walks.getOrInsertComputed(path, async () => {
      const listedBytes = await this.#options.host.diskUsage(path, { pauseMs: 0 }).then(
        ({ bytes }) => bytes,
        (error: unknown) => (error instanceof RangeError ? Infinity : 0),
      );
      return this.record(path, listedBytes, { pauseMs: 0 }).finally(() => this.#walks.delete(path));
    });
  }

  /** Adds the deleted files that the volume's writers still hold, and returns the sum. */
  async record(path: string, listedBytes: number, { pauseMs } = { pauseMs: 10 }): Promise<number> {
    const { world, host, writers, readRoom } = this.#options;
    const podUids = new Set(writers().flatMap((each) => (each.path === path ? each.pod.metadata.uid : [])));
    let usedBytes = listedBytes;
    for (const uid of podUids) {
      const deleted = await host.deletedFileUsage(uid, { pauseMs, localDirectory: basename(path) });
      for (const { bytes } of deleted) usedBytes += bytes;
    }
    const measurement = { usedBytes, atMs: world.clock.monotonicMs(), roomBytes: readRoom() };
    this.#histories.set(path, [...this.historyOf(path), measurement].slice(-measurementsMax));
    return usedBytes;
  }

  keepOnly(paths: ReadonlySet<string>): void {
    for (const path of this.#histories.keys()) if (!paths.has(path)) this.#histories.delete(path);
  }
}
