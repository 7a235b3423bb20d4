/**
 * A mirror is a checksummed second copy of a small text file, like a ditto block in ZFS: `ca.key.mirror` holds a CRC-32
 * in hex, a newline, and the content of `ca.key`. The original keeps its standard format.
 *
 * A mirror is removed before its file changes, and written again afterwards, so a crash can lose it but never leaves it
 * stale. The functions in files.ts do that for every file that has one.
 *
 * @see docs/internals/crash-recovery.md#checks-and-repairs
 */
import { existsSync, lstatSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { crc32 } from "../encoding/crc32.ts";

const mirrorBytesMax = 16 * 2 ** 20;

export const mirrorPathOf = (path: string): string => `${path}.mirror`;

/** Returns the file that a mirror belongs to. Any other path is returned unchanged. */
export const withoutMirrorSuffix = (path: string): string => path.replace(/\.mirror$/, "");

export type TextValidator = (text: string) => boolean;

export type MirroredFile =
  | { readonly state: "absent"; readonly text?: undefined }
  /** An `unmirrored` file has no usable mirror, or someone has deliberately replaced it. */
  | { readonly state: "intact" | "unmirrored"; readonly text: string }
  /** `text` comes from the mirror. */
  | { readonly state: "damaged"; readonly text: string; readonly damage: string };

/** Returns the file's text, from its mirror if the file is damaged, or undefined if it is absent. Changes nothing. */
export const readMirroredFile = (path: string, isValid?: TextValidator): string | undefined =>
  inspectMirroredFile(path, isValid).text;

/** Compares a file with its mirror. Throws if the file is unreadable and has no mirror. */
export function inspectMirroredFile(path: string, isValid?: TextValidator): MirroredFile {
  const mirror = readMirror(path);
  const found = readOrError(path);
  if (found === mirror) return { state: "intact", text: found };

  // If the mirror has changed, another process is replacing or removing the file.
  if (mirror !== undefined && mirror === readMirror(path)) {
    const damage = describeDamage(found, mirror, (text) => isWellFormed(path, text, isValid));
    if (damage !== undefined) return { state: "damaged", text: mirror, damage };
  }
  if (typeof found === "string") return { state: "unmirrored", text: found };
  if (found.code === "ENOENT") return { state: "absent" };
  throw found;
}

/** Returns undefined for a change that no disk would make, so that a person's edit is never reverted. */
function describeDamage(found: string | NodeJS.ErrnoException, mirror: string, isValid: TextValidator) {
  if (typeof found !== "string") return found.code === "ENOENT" ? "missing" : `unreadable (${found.code})`;
  if (mirror.trimEnd().startsWith(found) && found !== mirror.trimEnd()) return "truncated";
  return differsInOneCharacter(found, mirror) || !isValid(found) ? "checksum mismatch" : undefined;
}

const differsInOneCharacter = (left: string, right: string): boolean =>
  left.length === right.length && left.split("").filter((character, at) => character !== right[at]).length === 1;

/** Checks a text without a mirror: it must be UTF-8 without zeros, and parse if `path` says that it is JSON. */
export function isWellFormed(path: string, text: string, isValid: TextValidator = () => true): boolean {
  try {
    if (path.endsWith(".json")) JSON.parse(text);
    return text !== "" && !text.includes("\0") && !text.includes("\uFFFD") && isValid(text);
  } catch {
    return false;
  }
}

/** Needs no sync, because a torn mirror fails its checksum. Never throws, so that a node still runs on a full disk. */
export function writeMirror(path: string, text: string): void {
  try {
    writeFileSync(mirrorPathOf(path), encode(text), { mode: 0o600 });
  } catch {
    // The next scrub tries again.
  }
}

/** Unlike `removeMirror`, this needs no sync. It suits the records of processes, which end with a power failure. */
export const discardMirror = (path: string): void => rmSync(mirrorPathOf(path), { force: true });

/** Distinguishes a flipped bit in the mirror of an intact file from a mirror that a power failure has torn. */
export function hasFlippedMirror(path: string, text: string): boolean {
  const stored = readOrError(mirrorPathOf(path));
  return typeof stored === "string" && differsInOneCharacter(stored, encode(text));
}

/** Checks the checksum, so that a user's file with a similar name is never taken for a mirror. */
export const hasMirror = (path: string): boolean => readMirror(path) !== undefined;

const encode = (text: string): string => `${crc32(text).toString(16).padStart(8, "0")}\n${text}`;

function readMirror(path: string): string | undefined {
  const info = existsSync(mirrorPathOf(path)) ? lstatSync(mirrorPathOf(path), { throwIfNoEntry: false }) : undefined;
  if (!info?.isFile() || info.size > mirrorBytesMax) return undefined;
  const stored = readOrError(mirrorPathOf(path));
  if (typeof stored !== "string") return undefined;
  const text = stored.slice(stored.indexOf("\n") + 1);
  return stored === encode(text) ? text : undefined;
}

function readOrError(path: string): string | NodeJS.ErrnoException {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    return error as NodeJS.ErrnoException;
  }
}
