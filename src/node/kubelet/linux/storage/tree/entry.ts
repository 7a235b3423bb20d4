/** What a copy knows about one name in a volume. */
import { constants } from "node:fs";
import { S_IFMT } from "#lib/linux/index.ts";

export interface Entry {
  /** The path is relative, and empty for the root. Names need not be UTF-8, so each character stands for one byte. */
  readonly path: string;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly size: number;
  readonly device: number;
  readonly atimeNs: bigint;
  readonly mtimeNs: bigint;
  /** All hard links of a file have the same `sharedInode`. It is undefined for a file with one name. */
  readonly sharedInode: string | undefined;
  /** The stamp differs after each change of a settled entry. No container can set it. */
  readonly stamp: string;
  readonly isSettled: boolean;
}

/** Details are read only for the entries that have changed. */
export interface Details {
  readonly attributes: readonly Attribute[];
  readonly symlinkTarget?: Uint8Array;
}

export type Attribute = readonly [name: Uint8Array, value: Uint8Array];

export type EntryType = "directory" | "file" | "symlink" | "special";

const types: Readonly<Record<number, EntryType>> = {
  [constants.S_IFDIR]: "directory",
  [constants.S_IFREG]: "file",
  [constants.S_IFLNK]: "symlink",
};

export const typeOf = ({ mode }: Pick<Entry, "mode">): EntryType => types[mode & S_IFMT] ?? "special";

export const bytesOf = (path: string): Buffer => Buffer.from(path, "latin1");

export const pathBelow = (directory: string, name: string): string =>
  directory === "" ? name : `${directory}/${name}`;

export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));

/** Returns false for a path that could lead out of the volume, or that has two spellings. */
export function isPlainPath(path: unknown): boolean {
  if (typeof path !== "string" || path.includes("\0") || bytesOf(path).toString("latin1") !== path) return false;
  return path === "" || path.split("/").every((name) => name !== "" && name !== "." && name !== "..");
}

/** PATH_MAX of Linux. */
const pathLengthMax = 4_096;
/** A stamp or an inode consists of at most four 64-bit numbers. */
const idLengthMax = 128;

const isText = (value: unknown, lengthMax: number): boolean => typeof value === "string" && value.length <= lengthMax;
const isNumeric = (value: unknown): boolean => typeof value === "number" || typeof value === "bigint";

/** Returns the known fields of an entry from another node. Throws if a field has the wrong type or is too long. */
export function checkedEntry(received: Entry): Entry {
  const { path, mode, uid, gid, size, device, atimeNs, mtimeNs, sharedInode, stamp, isSettled } = received;
  const isValid =
    isText(path, pathLengthMax) &&
    isText(stamp, idLengthMax) &&
    isText(sharedInode ?? "", idLengthMax) &&
    [mode, uid, gid, size, device, atimeNs, mtimeNs].every(isNumeric) &&
    typeof isSettled === "boolean";
  if (!isValid) throw new Error("the other node sent an invalid entry");
  return { path, mode, uid, gid, size, device, atimeNs, mtimeNs, sharedInode, stamp, isSettled };
}
