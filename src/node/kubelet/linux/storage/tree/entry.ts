/** The metadata of one path in a volume, as used by copies and transfers. */
import { constants } from "node:fs";
import * as v from "valibot";
import { bytesSchema, type Infer } from "#lib/base/schema/index.ts";
import { S_IFMT } from "#lib/linux/index.ts";

/** PATH_MAX of Linux. */
const pathLengthMax = 4_096;
/** A stamp or an inode consists of at most four 64-bit numbers. */
const idLengthMax = 128;

const idSchema = v.pipe(v.string(), v.maxLength(idLengthMax));
/** MessagePack decodes an integer as a number or a bigint, depending on its size. */
export const numberOrBigintSchema = <T extends number | bigint>() =>
  v.custom<T>((value) => typeof value === "number" || typeof value === "bigint");

const treeEntrySchema = v.object({
  /** Relative to the volume, and empty for the root. Encoded as Latin-1, because file names need not be UTF-8. */
  path: v.pipe(v.string(), v.maxLength(pathLengthMax)),
  mode: numberOrBigintSchema<number>(),
  uid: numberOrBigintSchema<number>(),
  gid: numberOrBigintSchema<number>(),
  size: numberOrBigintSchema<number>(),
  device: numberOrBigintSchema<number>(),
  atimeNs: numberOrBigintSchema<bigint>(),
  mtimeNs: numberOrBigintSchema<bigint>(),
  /** Equal for all hard links to a file. Undefined for a file with a single link. */
  sharedInode: v.optional(idSchema),
  /** Changes whenever a settled entry is modified (see `settleMs`). Containers cannot set it. */
  stamp: idSchema,
  isSettled: v.boolean(),
});
export type TreeEntry = Infer<typeof treeEntrySchema>;

const attributeSchema = v.tuple([bytesSchema, bytesSchema]);
export type Xattr = Infer<typeof attributeSchema>;

/** Additional metadata, which is read only for changed entries. */
export const treeEntryDetailsSchema = v.object({
  attributes: v.array(attributeSchema),
  symlinkTarget: v.optional(bytesSchema),
});
export type TreeEntryDetails = Infer<typeof treeEntryDetailsSchema>;

export type EntryType = "directory" | "file" | "symlink" | "special";

const types: Readonly<Record<number, EntryType>> = {
  [constants.S_IFDIR]: "directory",
  [constants.S_IFREG]: "file",
  [constants.S_IFLNK]: "symlink",
};

export const entryTypeOf = ({ mode }: Pick<TreeEntry, "mode">): EntryType => types[mode & S_IFMT] ?? "special";

export const pathToBytes = (path: string): Buffer => Buffer.from(path, "latin1");

export const joinEntryPath = (directory: string, name: string): string =>
  directory === "" ? name : `${directory}/${name}`;

export const parentPathOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));

/** Returns false for a path that could escape the volume, or that is not in canonical form. */
export function isSafeRelativePath(path: unknown): boolean {
  if (typeof path !== "string" || path.includes("\0") || pathToBytes(path).toString("latin1") !== path) return false;
  return path === "" || path.split("/").every((name) => name !== "" && name !== "." && name !== "..");
}

/**
 * Validates an entry from another node, and drops unknown fields. Throws if a field has the wrong type or is too long.
 */
export function parseTreeEntry(received: unknown): TreeEntry {
  const { success, output } = v.safeParse(treeEntrySchema, received);
  if (!success) throw new Error("the other node sent an invalid entry");
  return output;
}
