/** Converts between a directory and tar entries, with owners, modes, links, modification times and extended attributes. */
import * as fs from "node:fs";
import { dirname, join, posix, sep } from "node:path";
import { diskBlockBytes, syncDirectorySync } from "#lib/base/io.ts";
import { fileSystemTypeOf, syncFileSystem } from "#lib/linux/io.ts";
import { type Attributes, attributesOfEntry, readAttributes, writeAttributes } from "./attributes.ts";
import { readTar } from "./reader.ts";
import { type SparseMap, withFileOffsets } from "./sparse.ts";
import type { NewTarEntry } from "./writer.ts";

/** Names and hard link targets are normalized and relative. The root is `.`. */
type DirectoryEntry = Required<NewTarEntry> & { readonly sparse?: SparseMap | undefined };

/** Called for each device, socket and named pipe, and with `attribute` for each extended attribute that is left out. */
type OnSkip = (name: string, attribute?: string) => void;

const noAttributes: Attributes = new Map();

const bytesOf = (attributes: Attributes): number =>
  attributes.entries().reduce((sum, [name, value]) => sum + 128 + name.length + value.length, 0);

/** Enough for a million paths of ordinary length. */
const defaultMemoryBytesMax = 512 * 1024 * 1024;

/** Returns a function that accounts for a path that stays in memory. A tiny gzip file can list gigabytes of paths. */
function createPathBudget(subject: string, leftBytes: number): (path: string, moreBytes?: number) => void {
  return (path, moreBytes = 0) => {
    leftBytes -= 128 + 4 * path.length + moreBytes;
    if (leftBytes < 0) throw new RangeError(`tar: there are too many ${subject}, or their paths are too long`);
  };
}

/** Does not follow symlinks. Reading an entry rejects if its file has changed. */
export function readDirectoryEntries(
  root: string,
  onSkip: OnSkip,
  { readsAttributes = false } = {},
): Iterable<DirectoryEntry> {
  const namesByInode = new Map<string, string>();
  const countPath = createPathBudget("hard links", defaultMemoryBytesMax);
  function* visit(name: string): Iterable<DirectoryEntry> {
    const path = join(root, requireUtf8(name));
    const stats = fs.lstatSync(path, { bigint: true });
    const owner = { uid: Number(stats.uid), gid: Number(stats.gid) };
    const common = {
      name,
      ...owner,
      mode: Number(stats.mode) & 0o7777,
      mtime: Number(stats.mtimeMs / 1000n),
      attributes: noAttributes,
    };
    const attributes = () => (readsAttributes ? readAttributes(path, (each) => onSkip(name, each)) : noAttributes);
    if (stats.isSymbolicLink()) return yield { ...common, type: "symlink", target: requireUtf8(fs.readlinkSync(path)) };
    if (stats.isFile()) {
      const target = stats.nlink > 1 ? namesByInode.getOrInsert(`${stats.dev} ${stats.ino}`, name) : name;
      if (target !== name) return yield { ...common, type: "hardlink", target };
      if (stats.nlink > 1) countPath(name);
      return yield {
        ...common,
        attributes: attributes(),
        type: "file",
        size: Number(stats.size),
        read: () => readUnchanged(path, stats),
      };
    }
    if (!stats.isDirectory()) return onSkip(name);
    yield { ...common, attributes: attributes(), type: "directory" };
    for (const child of fs.readdirSync(path).sort()) yield* visit(posix.join(name, child));
  }
  return visit(".");
}

async function* readUnchanged(path: string, expected: fs.BigIntStats): AsyncIterable<Uint8Array> {
  const fd = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK);
  try {
    for (let left = Number(expected.size); left > 0;) {
      const chunk = new Uint8Array(Math.min(left, 256 * 1024));
      const length = fs.readSync(fd, chunk);
      const { ino, size, mtimeNs } = fs.fstatSync(fd, { bigint: true });
      if (length === 0 || ino !== expected.ino || size !== expected.size || mtimeNs !== expected.mtimeNs)
        throw new Error(`${path} changed while it was being read; stop the program that writes to it`);
      left -= length;
      yield chunk.subarray(0, length);
    }
  } finally {
    fs.closeSync(fd);
  }
}

/** @throws RangeError if the archive is damaged, truncated or empty, or if a name leads out of it */
export async function* readUntrustedEntries(
  archive: AsyncIterable<Uint8Array>,
  onSkip: OnSkip,
): AsyncIterable<DirectoryEntry> {
  let isEmpty = true;
  for await (const { entry, content, sparse } of readTar(archive, { requiresEndMarker: true })) {
    const { type, mode, uid, gid, mtime, size, linkName } = entry;
    const name = relativeNameOf(entry.name);
    const hasOwn = type === "file" || type === "directory";
    const attributes = hasOwn ? attributesOfEntry(entry, (each) => onSkip(name, each)) : noAttributes;
    const common = { name, mode, uid, gid, mtime, attributes };
    if (common.name === "." && type !== "directory") throw new RangeError("tar: the root is not a directory");
    isEmpty = false;
    if (type === "directory") yield { ...common, type };
    else if (type === "symlink") yield { ...common, type, target: requireUtf8(linkName) };
    else if (type === "hardlink") yield { ...common, type, target: relativeNameOf(linkName) };
    else if (type === "file") yield { ...common, type, size, sparse, read: () => content };
    else onSkip(common.name);
  }
  // This is what `tar -c` writes when it cannot open its directory.
  if (isEmpty) throw new RangeError("tar: the archive has no entries");
}

function relativeNameOf(name: string): string {
  const parts = requireUtf8(name)
    .split("/")
    .filter((part) => part !== "" && part !== ".");
  if (name.length > 4096 || parts.some((part) => part === ".." || part.includes(sep)))
    throw new RangeError(`tar: refused name ${JSON.stringify(name.slice(0, 200))}`);
  return parts.join("/") || ".";
}

/** Decoding has replaced the invalid bytes, so the file would be renamed. */
function requireUtf8(name: string): string {
  if (name.includes("\uFFFD")) throw new RangeError(`the name ${JSON.stringify(name)} is not UTF-8; rename the file`);
  return name;
}

export interface ExtractDirectoryOptions {
  /** Called before disk space is used. It throws to enforce a limit. */
  readonly reserve: (bytes: number) => void;
  /** Called for each extended attribute that cannot be set. */
  readonly onSkip?: OnSkip;
  /** Flushes the files and directories to disk. */
  readonly syncs?: boolean;
  /** Limits the list of directories, which is kept in memory. */
  readonly memoryBytesMax?: number;
}

const entryBytes = 256;
/** ext4 stores a longer symlink target in a block of its own. */
const inlineTargetBytesMax = 59;

const inWholeBlocks = (bytes: number): number => Math.ceil(bytes / diskBlockBytes) * diskBlockBytes;

/**
 * Extracts into `root`, which no other process may write to. Never follows a symlink and never replaces a directory,
 * so nothing is written outside of `root`. Owners are restored only if the process runs as root.
 */
export async function extractDirectory(
  entries: AsyncIterable<DirectoryEntry>,
  root: string,
  { reserve, onSkip = () => {}, syncs = false, memoryBytesMax = defaultMemoryBytesMax }: ExtractDirectoryOptions,
): Promise<void> {
  using fileSystem = syncs ? openForSync(root) : undefined;
  const syncsEach = syncs && fileSystem === undefined;
  /** Parents come first. Attributes are applied last, because a new entry changes its directory's time. */
  const directories = new Map<string, DirectoryEntry | undefined>([[join(root, "."), undefined]]);
  const countPath = createPathBudget("directories", memoryBytesMax);
  const makeDirectory = (path: string): void => {
    if (directories.has(path)) return;
    makeDirectory(dirname(path));
    countPath(path);
    if (fs.lstatSync(path, { throwIfNoEntry: false }))
      throw new RangeError(`tar: ${JSON.stringify(path.slice(root.length + 1))} is not a directory`);
    reserve(diskBlockBytes);
    fs.mkdirSync(path);
    fs.chmodSync(path, 0o755);
    directories.set(path, undefined);
  };
  for await (const entry of entries) {
    const path = join(root, entry.name);
    const attributeBytes = bytesOf(entry.attributes);
    reserve(entryBytes + attributeBytes);
    if (entry.type === "directory" && attributeBytes > 0) countPath("", attributeBytes);
    makeDirectory(entry.type === "directory" ? path : dirname(path));
    if (entry.type === "directory") directories.set(path, entry);
    else if (entry.type === "hardlink") {
      const target = join(root, entry.target);
      if (!directories.has(dirname(target)) || !fs.lstatSync(target, { throwIfNoEntry: false })?.isFile())
        throw new RangeError(`tar: the hard link ${JSON.stringify(entry.name)} does not lead to a file in the archive`);
      if (target !== path) fs.linkSync(target, path);
    } else {
      if (entry.type === "file") await writeFile(path, entry, { reserve, syncs: syncsEach });
      else {
        if (Buffer.byteLength(entry.target) > inlineTargetBytesMax) reserve(diskBlockBytes);
        fs.symlinkSync(entry.target, path);
      }
      setAttributes(path, entry, onSkip);
    }
  }
  for (const [path, entry] of [...directories].reverse()) {
    if (syncsEach) syncDirectorySync(path);
    if (entry) setAttributes(path, entry, onSkip);
  }
  if (fileSystem) syncFileSystem(fileSystem.fd);
}

/** A FUSE server, for one, never hears of syncfs(2). */
const typesWithSyncfs: readonly string[] = ["ext4", "xfs", "btrfs"];

/** Returns undefined if each file must be flushed by itself. syncfs(2) reports only the errors since the opening. */
function openForSync(root: string): ({ readonly fd: number } & Disposable) | undefined {
  if (process.platform !== "linux" || !typesWithSyncfs.includes(fileSystemTypeOf(root))) return undefined;
  const fd = fs.openSync(root, "r");
  return { fd, [Symbol.dispose]: () => fs.closeSync(fd) };
}

async function writeFile(
  path: string,
  { read, sparse }: DirectoryEntry & { readonly type: "file" },
  { reserve, syncs }: ExtractDirectoryOptions,
): Promise<void> {
  const fd = fs.openSync(path, "wx", 0o600);
  let reservedEnd = 0;
  try {
    for await (const [position, chunk] of withFileOffsets(read() as AsyncIterable<Uint8Array>, sparse)) {
      if (chunk.length === 0) continue;
      // Only the previous chunk's last block is known to be reserved, because a sparse file's regions may go backward.
      const blockStart = position - (position % diskBlockBytes);
      const start = blockStart + diskBlockBytes === reservedEnd ? reservedEnd : blockStart;
      reservedEnd = inWholeBlocks(position + chunk.length);
      reserve(reservedEnd - start);
      for (let done = 0; done < chunk.length;)
        done += fs.writeSync(fd, chunk, done, chunk.length - done, position + done);
    }
    if (sparse) fs.ftruncateSync(fd, sparse.size);
    if (syncs) fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** A new owner removes a file's capabilities, and a read-only mode keeps a user from setting attributes. */
function setAttributes(
  path: string,
  { name, type, uid, gid, mode, mtime, attributes }: DirectoryEntry,
  onSkip: OnSkip,
): void {
  if (process.getuid?.() === 0) fs.lchownSync(path, uid, gid);
  writeAttributes(path, attributes, (each) => onSkip(name, each));
  fs.lutimesSync(path, mtime, mtime);
  if (type !== "symlink") fs.chmodSync(path, mode);
}
