/** Where an emptyDir volume keeps its files. */
import type { EmptyDirVolumeSource } from "#api/types/core.v1.ts";

/** Returns false for memory and huge pages, and if the volume is not an emptyDir. */
export const isEmptyDirOnDisk = (emptyDir: EmptyDirVolumeSource | undefined): boolean =>
  emptyDir !== undefined && !/^(Memory$|HugePages($|-))/.test(emptyDir.medium ?? "");
