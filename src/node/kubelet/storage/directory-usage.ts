/**
 * Measures a local volume's usage. The kernel reports usage only for a directory with a project quota, so other
 * directories are walked.
 */
import { dirname } from "node:path/posix";
import type { LimitFunction } from "p-limit";
import type { World } from "#lib/base/index.ts";
import type { DiskSpace } from "#node/runtime/index.ts";
import type { KubeletHost } from "../host.ts";
import type { FileSystemUsage } from "../stats/machine-usage.ts";

export interface DirectoryUsageOptions {
  readonly world: World;
  readonly host: Pick<KubeletHost, "fileSystem" | "diskUsage">;
  readonly path: string;
  /** Shared by all volumes on the node, so that one directory is walked at a time. */
  readonly turn: LimitFunction;
}

const restMsMin = 60_000;
/** The pause between walks is at least this multiple of the last walk's duration. */
const restFactor = 20;
const pauseMs = 10;

export class DirectoryUsage {
  readonly #options: DirectoryUsageOptions;
  #counted: DiskSpace | undefined;
  #nextCountMs = 0;

  constructor(options: DirectoryUsageOptions) {
    this.#options = options;
  }

  /**
   * Only the first call waits for a walk, and later calls return the last result. Available space is limited by both
   * the volume's size and the disk. Capacity is reported as used plus available, because dashboards derive one of these
   * values from the other two.
   */
  async read(sizeBytes: number): Promise<FileSystemUsage> {
    const { world, host, path } = this.#options;
    const [own, disk] = await Promise.all([host.fileSystem(path), host.fileSystem(dirname(path))]);
    if (own.totalBytes !== disk.totalBytes) return own;
    const { bytes, inodes } = this.#counted ?? (await this.#count());
    if (world.clock.monotonicMs() >= this.#nextCountMs) {
      this.#count().catch((error: unknown) => world.log.debug("failed to measure a volume", { path, error }));
    }
    const availableBytes = Math.max(0, Math.min(sizeBytes - bytes, disk.availableBytes));
    const totalBytes = bytes + availableBytes;
    // btrfs has no inode limit, and reports 0.
    return { ...disk, usedBytes: bytes, availableBytes, totalBytes, inodes: disk.inodes && inodes + disk.inodesFree };
  }

  async #count(): Promise<DiskSpace> {
    const { world, host, path, turn } = this.#options;
    const startMs = world.clock.monotonicMs();
    this.#nextCountMs = Infinity;
    try {
      return (this.#counted = await turn(() => host.diskUsage(path, { pauseMs })));
    } catch (error) {
      this.#counted = undefined;
      throw error;
    } finally {
      const nowMs = world.clock.monotonicMs();
      this.#nextCountMs = nowMs + Math.max(restMsMin, restFactor * (nowMs - startMs));
    }
  }
}
