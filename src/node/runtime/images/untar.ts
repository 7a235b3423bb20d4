/**
 * Extracts one image layer.
 *
 * Whiteouts are converted to the overlayfs format: a 0:0 character device for a removed name, and
 * an extended attribute on a directory that hides lower layers. The caller has chrooted into the target directory,
 * so no name or link can escape that directory. Names that try to escape are also rejected. Paths are Latin-1 strings
 * of their bytes, because names need not be UTF-8.
 */
import {
  chmodSync,
  chownSync,
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  ftruncateSync,
  futimesSync,
  lchownSync,
  linkSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  openSync,
  readdirSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeSync,
} from "node:fs";
import { posix } from "node:path";
import type { DiskGuard } from "#lib/base/index.ts";
import { diskBlockBytes } from "#lib/base/io.ts";
import {
  deviceNumber,
  explainUnmappedIds,
  makeDeviceNode,
  type MappedIds,
  setExtendedAttribute,
} from "#lib/linux/io.ts";
import { S_IFBLK, S_IFCHR, S_IFIFO } from "#lib/linux/index.ts";
import { withFileOffsets, type TarEntryWithContent, readTar, type TarEntry } from "#lib/tar/index.ts";
import { opaqueAttributeIn } from "./layered-rootfs.ts";
import { unpackLimitMessage } from "./local-images.ts";

export interface UntarResult {
  readonly entries: number;
  /** The disk space, in whole blocks. */
  readonly bytes: number;
  /**
   * Parent directories that have no entry of their own, as absolute paths in the layer. If there are many, only the
   * shallowest are listed.
   */
  readonly impliedDirectories: readonly string[];
}

const impliedDirectoriesMax = 200;
const whiteoutPrefix = ".wh.";
const opaqueMarker = ".wh..wh..opq";

export interface UntarOptions {
  readonly bytesMax: number;
  readonly guard: DiskGuard;
  /** The user namespace of this process, unless it is the initial one. */
  readonly userNamespace?: MappedIds | undefined;
}

/** `root` is an absolute path without a trailing slash. It is empty for `/`. */
export async function untar(
  source: AsyncIterable<Uint8Array>,
  root: string,
  options: UntarOptions,
): Promise<UntarResult> {
  const layer = new LayerWriter(Buffer.from(root).toString("latin1"), options);
  let entries = 0;
  for await (const read of readTar(source, { isLayer: true, encoding: "latin1" })) {
    entries++;
    await layer.add(read);
  }
  layer.finish();
  return { entries, bytes: layer.bytes, impliedDirectories: layer.impliedDirectories() };
}

const bytesOf = (path: string): Buffer => Buffer.from(path, "latin1");
const textOf = (path: string): string => bytesOf(path).toString();

class LayerWriter {
  bytes = 0;
  readonly #root: string;
  readonly #options: UntarOptions;
  readonly #made = new Set<string>();
  /** Applied last, because a whiteout hides only lower layers, wherever it appears in the archive. */
  readonly #whiteouts: string[] = [];
  /** Applied last, because creating an entry changes the times of its directory. */
  readonly #directoryTimes = new Map<string, number>();

  constructor(root: string, options: UntarOptions) {
    this.#root = root;
    this.#options = options;
  }

  /** Empty files and directories take disk space too. */
  #reserve(size = 0): void {
    const bytes = Math.max(1, Math.ceil(size / diskBlockBytes)) * diskBlockBytes;
    this.bytes += bytes;
    if (this.bytes > this.#options.bytesMax) throw new RangeError(unpackLimitMessage);
    this.#options.guard(bytes);
  }

  async add(read: TarEntryWithContent): Promise<void> {
    const { entry, sparse } = read;
    // Each region of a sparse file may begin and end in the middle of a block.
    this.#reserve(entry.type === "file" ? entry.size + 2 * diskBlockBytes * (sparse?.regions.length ?? 0) : 0);
    for (const [, value] of entry.extendedAttributes) this.#reserve(value.length);
    const path = this.#resolve(entry.name);
    const name = posix.basename(path);
    if (path === this.#root && entry.type !== "directory") throw new RangeError("tar: the root is not a directory");
    if (path !== this.#root) this.#makeParents(path);
    if (name.startsWith(whiteoutPrefix)) {
      this.#whiteouts.push(path);
      return;
    }
    const { userNamespace } = this.#options;
    const unmapped = explainUnmappedIds(userNamespace, { uid: [entry.uid], gid: [entry.gid] });
    if (unmapped !== undefined)
      throw new RangeError(`cannot unpack ${JSON.stringify(textOf(entry.name))}: ${unmapped}`);
    switch (entry.type) {
      case "directory":
        this.#makeDirectory(path, entry);
        return;
      case "symlink":
        remove(path);
        symlinkSync(bytesOf(entry.linkName), bytesOf(path));
        lchownSync(bytesOf(path), entry.uid, entry.gid);
        lutimesSync(bytesOf(path), entry.mtime, entry.mtime);
        break;
      case "hardlink": {
        const target = this.#resolve(entry.linkName);
        if (target !== path) {
          remove(path);
          linkSync(bytesOf(target), bytesOf(path));
        }
        // As in containerd, the last entry of a file decides.
        lchownSync(bytesOf(path), entry.uid, entry.gid);
        if (!lstatSync(bytesOf(path)).isSymbolicLink()) chmodSync(bytesOf(path), entry.mode);
        lutimesSync(bytesOf(path), entry.mtime, entry.mtime);
        break;
      }
      case "characterDevice":
      case "blockDevice":
      case "fifo": {
        remove(path);
        // A user namespace cannot create devices. containerd skips them too.
        if (userNamespace && entry.type !== "fifo") return;
        const kind = { characterDevice: S_IFCHR, blockDevice: S_IFBLK, fifo: S_IFIFO }[entry.type];
        const device = entry.type === "fifo" ? 0 : deviceNumber(entry.major, entry.minor);
        makeDeviceNode(bytesOf(path), kind | entry.mode, device);
        chownSync(bytesOf(path), entry.uid, entry.gid);
        chmodSync(bytesOf(path), entry.mode);
        utimesSync(bytesOf(path), entry.mtime, entry.mtime);
        break;
      }
      case "file":
        await this.#writeFile(path, read);
        break;
      default:
        return;
    }
    setAttributes(path, entry);
  }

  impliedDirectories(): readonly string[] {
    return [...this.#made]
      .filter((path) => !this.#directoryTimes.has(path))
      .map((path) => textOf(path.slice(this.#root.length)))
      .filter((path) => path.length > 1)
      .sort((a, b) => a.length - b.length)
      .slice(0, impliedDirectoriesMax);
  }

  finish(): void {
    for (const path of this.#whiteouts) {
      this.#options.guard();
      whiteOut(path, opaqueAttributeIn(this.#options.userNamespace));
    }
    for (const [path, mtime] of this.#directoryTimes) utimesSync(bytesOf(path), mtime, mtime);
  }

  #resolve(name: string): string {
    if (posix.normalize(`./${name}/`).startsWith("../"))
      throw new RangeError(`tar: refused name ${JSON.stringify(textOf(name))}`);
    const path = posix.normalize(`/${name}`).replace(/\/+$/, "");
    return this.#root + path || "/";
  }

  /** Layers may leave out the directories above an entry. */
  #makeParents(path: string): void {
    const parent = posix.dirname(path);
    if (this.#made.has(parent)) return;
    const missing: string[] = [];
    for (let each = parent; !existsSync(bytesOf(each)); each = posix.dirname(each)) missing.push(each);
    for (const each of missing.toReversed()) {
      this.#reserve();
      mkdirSync(bytesOf(each), { mode: 0o755 });
    }
    for (let each = parent; !this.#made.has(each); each = posix.dirname(each)) this.#made.add(each);
  }

  #makeDirectory(path: string, entry: TarEntry): void {
    const existing = lstatSync(bytesOf(path), { throwIfNoEntry: false });
    if (existing && !existing.isDirectory()) remove(path);
    if (!existing?.isDirectory()) mkdirSync(bytesOf(path));
    chownSync(bytesOf(path), entry.uid, entry.gid);
    chmodSync(bytesOf(path), entry.mode);
    setAttributes(path, entry);
    this.#directoryTimes.set(path, entry.mtime);
  }

  async #writeFile(path: string, { entry, content, sparse }: TarEntryWithContent): Promise<void> {
    const fd = createFile(path);
    try {
      for await (const [position, chunk] of withFileOffsets(content, sparse)) {
        // Other writers may have taken the space since the file began.
        this.#options.guard(chunk.byteLength);
        for (let done = 0; done < chunk.byteLength;)
          done += writeSync(fd, chunk, done, chunk.byteLength - done, position + done);
      }
      if (sparse) ftruncateSync(fd, sparse.size);
      fchownSync(fd, entry.uid, entry.gid);
      fchmodSync(fd, entry.mode);
      futimesSync(fd, entry.mtime, entry.mtime);
    } finally {
      closeSync(fd);
    }
  }
}

function whiteOut(path: string, opaqueAttribute: string): void {
  const makeOpaque = (directory: string) => setExtendedAttribute(bytesOf(directory), opaqueAttribute, Buffer.from("y"));
  const parent = posix.dirname(path);
  const name = posix.basename(path);
  if (name === opaqueMarker) return makeOpaque(parent);
  // Metadata of AUFS, which other file systems do not use.
  if (name.startsWith(".wh..wh.")) return;
  const target = posix.join(parent, name.slice(whiteoutPrefix.length));
  const own = lstatSync(bytesOf(target), { throwIfNoEntry: false });
  if (own === undefined) makeDeviceNode(bytesOf(target), S_IFCHR, 0);
  else if (own.isDirectory()) makeOpaque(target);
}

function createFile(path: string): number {
  try {
    return openSync(bytesOf(path), "wx", 0o600);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    remove(path);
    return openSync(bytesOf(path), "wx", 0o600);
  }
}

/**
 * An image may not set the attributes of overlayfs, which would redirect lookups, nor the labels of SELinux, Smack or
 * IMA, which belong to the host's policy.
 */
const permittedAttributes = /^(user\.(?!overlay\.)|system\.posix_acl_|security\.capability$)/;

function setAttributes(path: string, entry: TarEntry): void {
  for (const [name, value] of entry.extendedAttributes) {
    if (!permittedAttributes.test(name)) continue;
    try {
      setExtendedAttribute(bytesOf(path), name, value);
    } catch (error) {
      // The file system may not support the attribute, and symlinks cannot have `user.` attributes.
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "EOPNOTSUPP" && !(code === "EPERM" && name.startsWith("user."))) throw error;
    }
  }
}

/** Recursive `fs.rm` needs seconds for a deep tree, and `removeTree` needs /proc. PATH_MAX limits this recursion. */
function remove(path: string): void {
  if (!lstatSync(bytesOf(path), { throwIfNoEntry: false })?.isDirectory())
    return rmSync(bytesOf(path), { force: true });
  for (const name of readdirSync(bytesOf(path), "latin1")) remove(`${path}/${name}`);
  rmdirSync(bytesOf(path));
}
