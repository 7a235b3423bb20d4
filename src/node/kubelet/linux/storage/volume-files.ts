/**
 * Prepares the files of a volume for a container. `KubeletHost` documents the exported functions.
 *
 * @see k8s.io/kubernetes/pkg/volume
 * @see k8s.io/kubernetes/pkg/volume/util/subpath
 */
import { constants } from "node:fs";
import { chmod, chown, lstat, mkdir, open, readdir, readlink, realpath, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path/posix";
import { pinPathIfResolved, pinOrCreatePath } from "./symlinks.ts";

const directoryOnly = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;
/** O_PATH references a file of any type, including a symlink, without opening it. */
const pathOnly = 0o10000000 | constants.O_NOFOLLOW;

export function undefinedIfMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code === "ENOENT" || error.code === "ENOTDIR") return undefined;
  throw error;
}

/** Immutable files, snapshot directories and NFS servers with `root_squash` refuse changes, but the volume is usable. */
function ignoreRefusal(error: NodeJS.ErrnoException): void {
  const refusals = ["EPERM", "EACCES", "EROFS", "EINVAL", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EDQUOT"];
  if (!refusals.includes(error.code ?? "")) throw error;
}

/** Limited because each directory level keeps a file descriptor open. */
const nestingMax = 500;
const groupMode = 0o2770;

export async function setVolumeOwnership(
  path: string,
  gid: number,
  policy?: string,
  isResolved = false,
): Promise<void> {
  using root = pinPathIfResolved({ path, isResolved });
  const top = policy === "OnRootMismatch" ? await stat(root.path) : undefined;
  if (top?.gid === gid && (top.mode & groupMode) === groupMode) return;
  // The volume path itself may be a symlink, but no symlink inside it is followed.
  await setGroupBelow(`${root.path}/.`, gid);
}

/**
 * Applies `fsGroup`: the group owns the tree and can read and write it, and new files inherit the group. Containers may
 * modify the tree concurrently, so all changes go through file descriptors. A container that swaps a name for a symlink
 * therefore cannot redirect a change.
 */
async function setGroupBelow(path: string | Buffer, gid: number, depth = 0): Promise<void> {
  if (depth > nestingMax) throw new Error("the volume is nested too deeply to apply fsGroup");
  const file = await open(path, pathOnly).catch(undefinedIfMissing);
  if (!file) return;
  try {
    const self = `/proc/self/fd/${file.fd}`;
    const info = await file.stat();
    if (info.isSymbolicLink()) return;
    // Change a directory after its contents, so that `OnRootMismatch` never skips a half-finished tree.
    if (info.isDirectory())
      for (const name of await readdir(self, "buffer"))
        await setGroupBelow(Buffer.concat([Buffer.from(`${self}/`), name]), gid, depth + 1);
    await chown(self, info.uid, gid).catch(ignoreRefusal);
    await chmod(self, (info.mode & 0o7777) | (info.isDirectory() ? groupMode : 0o660)).catch(ignoreRefusal);
  } finally {
    await file.close();
  }
}

/**
 * Follows symlinks, but not out of `root`. Symlinks that a container creates after this check are caught at mount time
 * (see `Mount.isResolved`).
 */
export async function resolveBeneath(root: string, relative: string, isResolved = false): Promise<string> {
  const base = isResolved ? root : await realpath(root);
  const inside = (path: string) => path === base || path.startsWith(join(base, "/"));
  let current = base;
  for (const part of relative.split("/").filter((each) => each !== "" && each !== ".")) {
    const next = join(current, part);
    const resolved = await realpath(next).catch(undefinedIfMissing);
    if (resolved === undefined) {
      // mkdir on a dangling link would create a directory elsewhere.
      if ((await lstat(next).catch(undefinedIfMissing))?.isSymbolicLink())
        throw new Error(`${relative} is a dangling symbolic link`);
      await makeBelow(current, part);
      current = next;
      continue;
    }
    if (!inside(resolved)) throw new Error(`${relative} leads out of the volume`);
    current = resolved;
  }
  return current;
}

/** Creates a directory with its parent's owner and mode. Uses file descriptors, like `setGroupBelow`. */
async function makeBelow(parent: string, name: string): Promise<void> {
  const directory = await open(parent, directoryOnly);
  try {
    const self = `/proc/self/fd/${directory.fd}`;
    if ((await readlink(self)) !== parent)
      throw new Error(`${parent} changed while a directory was being created in it`);
    const { mode, uid, gid } = await directory.stat();
    try {
      await mkdir(`${self}/${name}`);
    } catch (error) {
      // Another pod may have created the same subPath. Its owner and mode are then left alone.
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      return await (await open(`${self}/${name}`, directoryOnly)).close();
    }
    const made = await open(`${self}/${name}`, directoryOnly);
    try {
      await made.chown(uid, gid).catch(ignoreRefusal);
      await made.chmod(mode & 0o7777);
    } finally {
      await made.close();
    }
  } finally {
    await directory.close();
  }
}

export async function prepareHostPath(path: string, type: string, isResolved = false): Promise<void> {
  const info = await stat(path).catch(undefinedIfMissing);
  const makeDirectory = async () =>
    isResolved ? pinOrCreatePath(path)[Symbol.dispose]() : mkdir(path, { recursive: true, mode: 0o755 });
  const makeFile = async () => {
    using parent = pinPathIfResolved({ path: dirname(path), isResolved });
    const flags = constants.O_CREAT | constants.O_NONBLOCK | (isResolved ? constants.O_NOFOLLOW : 0);
    await (await open(join(parent.path, basename(path)), flags, 0o644)).close();
  };
  const refuse = (what: string) => new Error(`hostPath type check failed: ${path} is not a ${what}`);
  switch (type) {
    case "":
      // Upstream leaves this to the container runtime, which also creates a directory.
      if (!info) await makeDirectory();
      return;
    case "DirectoryOrCreate":
      if (!info) await makeDirectory();
      else if (!info.isDirectory()) throw refuse("directory");
      return;
    case "Directory":
      if (!info?.isDirectory()) throw refuse("directory");
      return;
    case "FileOrCreate":
      if (!info) await makeFile();
      else if (!info.isFile()) throw refuse("file");
      return;
    case "File":
      if (!info?.isFile()) throw refuse("file");
      return;
    case "Socket":
      if (!info?.isSocket()) throw refuse("socket");
      return;
    // Not a type of the API. A directory in its place would block the device when it is plugged in.
    case "Device":
      if (!info) throw new Error(`the node has no device ${path}; plug it in, or remove it from devices`);
      return;
    case "CharDevice":
      if (!info?.isCharacterDevice()) throw refuse("character device");
      return;
    case "BlockDevice":
      if (!info?.isBlockDevice()) throw refuse("block device");
      return;
    default:
      throw new Error(`${type} is an invalid volume type`);
  }
}

export const listDirectory = async (path: string): Promise<readonly string[]> =>
  (await readdir(path).catch(undefinedIfMissing)) ?? [];

export const isBlockDevice = async (path: string): Promise<boolean> =>
  (await stat(path).catch(undefinedIfMissing))?.isBlockDevice() ?? false;
