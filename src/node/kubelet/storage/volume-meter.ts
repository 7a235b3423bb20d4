/** Remembers how large the volumes were as the room shrank, which tells a writer from a volume that is merely large. */
import type { World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import type { Measurement, Space } from "./oversized-volumes.ts";

export interface VolumeMeterOptions {
  readonly world: World;
  readonly host: KubeletHost;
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
      const usedBytes = await this.#options.host.diskUsage(path, { pauseMs: 0 }).then(
        ({ bytes }) => bytes,
        (error: unknown) => (error instanceof RangeError ? Infinity : 0),
      );
      this.#walks.delete(path);
      this.record(path, usedBytes);
      return usedBytes;
    });
  }

  record(path: string, usedBytes: number): void {
    const { world, readRoom } = this.#options;
    const measurement = { usedBytes, atMs: world.clock.monotonicMs(), roomBytes: readRoom() };
    this.#histories.set(path, [...this.historyOf(path), measurement].slice(-measurementsMax));
  }

  keepOnly(paths: ReadonlySet<string>): void {
    for (const path of this.#histories.keys()) if (!paths.has(path)) this.#histories.delete(path);
  }
}
