import { statfsSync } from "node:fs";

export type FileSystemType = "btrfs" | "devpts" | "ext4" | "f2fs" | "other" | "overlay" | "xfs";

/** From linux/magic.h. */
const typesByMagic: ReadonlyMap<number, FileSystemType> = new Map([
  [0x9123683e, "btrfs"],
  [0x1cd1, "devpts"],
  [0xef53, "ext4"],
  [0xf2f52010, "f2fs"],
  [0x794c7630, "overlay"],
  [0x58465342, "xfs"],
]);

export const fileSystemTypeOf = (path: string): FileSystemType =>
  typesByMagic.get(statfsSync(path).type >>> 0) ?? "other";
