/**
 * Durable file operations: once a function here returns, its effect survives a power failure. All persistent state is
 * written through them. Write data before the record that points to it, and remove the record before its data.
 *
 * Syncing a file does not sync its directory entry, so each function also syncs the directories that it changes. A
 * file's mirror, if it has one, changes with it.
 *
 * @see https://lwn.net/Articles/457667/
 */
import * as fs from "node:fs";
import { chmod, link, open, rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { hasMirror, mirrorPathOf, readMirroredFile, writeMirror } from "./mirror.ts";

export interface ReplaceFileOptions {
  /** Defaults to 0600. The umask does not apply. */
  readonly mode?: number;
  /** Path of the temporary file, which must be on the same file system. Defaults to `<path>.new`. */
  readonly temporary?: string;
}

type Content = string | Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/**
 * Replaces or creates a file atomically: after a crash it has the old content or the new one. Missing parents are created
 * with mode 0700. A failure leaves no temporary file. Calls for one path must not overlap, unless `temporary` differs.
 *
 * @returns the size of the file in bytes
 * @throws an error with the code EEXIST if `isExclusive` is set and `path` exists
 */
export async function replaceFile(
  path: string,
  content: Content,
  options: ReplaceFileOptions & { readonly isExclusive?: boolean } = {},
): Promise<number> {
  const { mode = 0o600, temporary = `${path}.new`, isExclusive = false } = options;
  const chunks = typeof content === "string" || content instanceof Uint8Array ? [content] : content;
  makeDirectorySync(dirname(path));
  await rm(temporary, { force: true });
  try {
    await using file = await open(temporary, "wx", mode);
    // Unlike `write`, `writeFile` fails on a partial write.
    for await (const chunk of chunks) await file.writeFile(chunk);
    const stats = await file.stat();
    if (lacksMode(stats, mode)) await chmod(temporary, mode);
    await file.sync();
    const wasMirrored = removeMirror(path);
    await (isExclusive ? renameIfFree(temporary, path) : rename(temporary, path));
    await syncDirectory(dirname(path));
    if (wasMirrored && typeof content === "string") writeMirror(path, content);
    return stats.size;
  } finally {
    // On a read-only file system this fails too, and must not hide the first error.
    await rm(temporary, { force: true }).catch(() => undefined);
  }
}

/**
 * Like `replaceFile`, but blocks the thread for two disk syncs. Use it for small files that rarely change. With
 * `isRepair`, the mirror is left alone, because it is the only good copy until the call returns.
 */
export function replaceFileSync(
  path: string,
  content: string | Uint8Array,
  options: ReplaceFileOptions & { readonly isRepair?: boolean } = {},
): void {
  const { mode = 0o600, temporary = `${path}.new` } = options;
  makeDirectorySync(dirname(path));
  fs.rmSync(temporary, { force: true });
  try {
    withDescriptor(fs.openSync(temporary, "w", mode), (descriptor) => {
      fs.writeFileSync(descriptor, content);
      if (lacksMode(fs.fstatSync(descriptor), mode)) fs.chmodSync(temporary, mode);
      fs.fsyncSync(descriptor);
    });
    const wasMirrored = !options.isRepair && removeMirror(path);
    fs.renameSync(temporary, path);
    syncDirectorySync(dirname(path));
    if (wasMirrored && typeof content === "string") writeMirror(path, content);
  } catch (error) {
    if (fs.existsSync(temporary)) fs.rmSync(temporary);
    throw error;
  }
}

/**
 * Reports whether the umask removed any bits. An unnecessary `chmod` would fail on file systems without modes, such as
 * FAT.
 */
const lacksMode = (stats: fs.Stats, mode: number): boolean => (stats.mode & mode) !== mode;

/**
 * Renames without overwriting, by creating a hard link, which fails if `to` exists. Falls back to a check and a rename
 * on file systems without hard links, such as FAT.
 */
async function renameIfFree(from: string, to: string): Promise<void> {
  await link(from, to).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "EEXIST") throw error;
    if (fs.existsSync(to)) throw Object.assign(new Error(`${to} exists`), { code: "EEXIST" });
    return rename(from, to);
  });
}

/**
 * Creates a directory and its missing parents. An existing directory costs no disk sync.
 *
 * @returns the topmost directory that it created, or undefined
 */
export function makeDirectorySync(path: string, mode = 0o700): string | undefined {
  const first = fs.mkdirSync(path, { recursive: true, mode });
  for (const parent of parentsOfNew(path, first)) syncDirectorySync(parent);
  return first;
}

/** Like `makeDirectorySync`, for a file system that may hang. */
export async function makeDirectory(path: string, mode = 0o700): Promise<void> {
  const first = await fs.promises.mkdir(path, { recursive: true, mode });
  for (const parent of parentsOfNew(path, first)) await syncDirectory(parent);
}

/** Yields the directories that have gained an entry. `first` is the topmost directory that was created, if any. */
function* parentsOfNew(path: string, first: string | undefined): Iterable<string> {
  if (first === undefined) return;
  const top = dirname(resolve(first));
  for (let each = resolve(path); each !== top && each !== dirname(each); each = dirname(each)) yield dirname(each);
}

/** Renames a file or directory whose content is already durable. */
export function renameDurablySync(from: string, to: string): void {
  for (const path of [from, to]) removeMirror(path);
  fs.renameSync(from, to);
  for (const directory of new Set([dirname(to), dirname(from)])) syncDirectorySync(directory);
}

/** Removes a file. A missing path costs no disk sync. For a directory, see `removeTreeDurablySync` in lib/linux. */
export function removeDurablySync(path: string): void {
  removeMirror(path);
  if (fs.lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
  fs.rmSync(path, { force: true });
  syncDirectorySync(dirname(path));
}

/** Call it before you move or remove a file by other means. Returns whether the file had a mirror. */
export function removeMirror(path: string): boolean {
  if (!hasMirror(path)) return false;
  fs.rmSync(mirrorPathOf(path), { force: true });
  syncDirectorySync(dirname(path));
  return true;
}

/** Syncs the contents of a file that was streamed or copied. Does not sync its directory entry. */
export async function syncFile(path: string): Promise<void> {
  await using file = await open(path, "r");
  await file.sync();
}

/** Makes the entries of a directory durable: the names that were created, renamed or removed in it. */
export async function syncDirectory(path: string): Promise<void> {
  await syncFile(path).catch(ignoreUnsupported);
}

export function syncDirectorySync(path: string): void {
  try {
    withDescriptor(fs.openSync(path, "r"), fs.fsyncSync);
  } catch (error) {
    ignoreUnsupported(error);
  }
}

/** Windows and some network file systems cannot sync a directory, and a write-only directory cannot be opened. */
function ignoreUnsupported(error: unknown): void {
  const { code = "" } = error as NodeJS.ErrnoException;
  if (!["EINVAL", "ENOTSUP", "EISDIR", "EPERM", "EACCES"].includes(code)) throw error;
}

/** Returns undefined if the file is missing or is not valid JSON, as an unsynced file may be after a power failure. */
export function readJsonFile<T>(path: string): T | undefined {
  try {
    return JSON.parse(readMirroredFile(path) ?? "") as T;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function withDescriptor(descriptor: number, use: (descriptor: number) => void): void {
  try {
    use(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}
