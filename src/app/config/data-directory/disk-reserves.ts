/**
 * Converts the node's eviction thresholds into the disk space that backups, snapshots, volume moves and image copies
 * must leave free.
 */
import type { DiskReserve } from "#lib/base/index.ts";
import { statFileSystem } from "#lib/base/io.ts";
import { thresholdQuantityOf } from "#node/kubelet/eviction/index.ts";
import type { NodeConfig } from "../node-config.ts";
import type { DataPaths } from "./paths.ts";

/**
 * Returns a function that recomputes the reserves on each call, because a disk can grow. Soft thresholds count too. An
 * external runtime's images are assumed to be on the same disk as the data directory.
 */
export function diskReservesOf({ kubelet }: NodeConfig, paths: DataPaths): () => readonly DiskReserve[] {
  const reserveOf = (fileSystem: "nodefs" | "imagefs", directory: string): DiskReserve => {
    const { blocks, bsize, files } = statFileSystem(directory);
    const highest = (signal: string, capacity: number) => {
      const thresholds = kubelet.eviction.thresholds.filter((each) => each.signal === signal);
      return Math.max(
        0,
        ...thresholds.map(({ value }) => thresholdQuantityOf(value, { capacity, available: capacity })),
      );
    };
    return {
      directory,
      bytes: highest(`${fileSystem}.available`, blocks * bsize),
      inodes: files === 0 ? 0 : highest(`${fileSystem}.inodesFree`, files),
    };
  };
  return () => [reserveOf("nodefs", paths.kubelet), reserveOf("imagefs", paths.runtime)];
}
