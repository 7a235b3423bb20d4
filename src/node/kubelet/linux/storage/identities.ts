/** Identifies directories and file systems by something other than their paths. `StorageHost` documents the exports. */
import { readdir, readFile, realpath, stat, statfs } from "node:fs/promises";
import { join, relative } from "node:path/posix";
import { isWithin } from "#lib/base/index.ts";
import { type MountEntry, parseMountInfo } from "#lib/linux/index.ts";
import { locatePaths } from "#lib/linux/io.ts";
import type { FileId, MountSource, PathFileSystem } from "../../storage/storage-host.ts";
import { ioctlDirectory } from "./directory-calls.ts";
import { listDirectory, undefinedIfMissing } from "./volume-files.ts";

export async function fileIdOf(path: string): Promise<FileId | undefined> {
  const info = await stat(path, { bigint: true }).catch(undefinedIfMissing);
  return info && { device: String(info.dev), inode: String(info.ino), isDirectory: info.isDirectory() };
}

export async function fileSystemOf(path: string): Promise<PathFileSystem | undefined> {
  // This triggers an automount. If that fails, the path is found on autofs, which is not the expected file system.
  await statfs(path).catch(() => undefined);
  const { path: realPath, mount, isRemote } = (await locatePaths([path], { mayBlock: true }))[0]!;
  if (mount === undefined) return undefined;
  const { point, root, type, source } = mount;
  const isDisk = source.startsWith("/dev/") && source !== "/dev/fuse";
  const isPersistent = isDisk || type === "zfs" || (isRemote && !["autofs", "tmpfs"].includes(type));
  const id = isDisk ? await uuidOf(mount) : source;
  return { realPath, isRemote, isPersistent, mount: { point, root, type, id } };
}

/** Available since Linux 6.9. It fills in a length byte, followed by the UUID. */
const FS_IOC_GETFSUUID = 0x80_11_15_00;
const uuidBytes = 16;
const disksByUuid = "/dev/disk/by-uuid";

/** Returns `UUID=…` as in fstab. Asks the kernel first, because a container has neither udev nor block devices. */
async function uuidOf({ point, source }: MountEntry): Promise<string | undefined> {
  const reply = Buffer.alloc(1 + uuidBytes);
  try {
    ioctlDirectory(point, FS_IOC_GETFSUUID, reply);
  } catch {
    // The kernel or the file system lacks the call, or the mount point is a file.
  }
  if (reply[0] === uuidBytes) return reply.toString("hex", 1).replace(/(.{8})(.{4})(.{4})(.{4})/, "UUID=$1-$2-$3-$4-");
  const resolve = (path: string) => realpath(path).catch(() => path);
  const device = await resolve(source);
  for (const uuid of await listDirectory(disksByUuid)) {
    if ((await resolve(join(disksByUuid, uuid))) === device) return `UUID=${uuid}`;
  }
  return undefined;
}

export async function findMountSource(containerId: string, containerPath: string): Promise<MountSource> {
  const read = (pid: string, name: string) => readFile(`/proc/${pid}/${name}`, "utf8").catch(() => "");
  for (const pid of (await readdir("/proc")).filter((name) => /^\d+$/.test(name))) {
    // Every runtime names a container's cgroup after its ID.
    if (!(await read(pid, "cgroup")).includes(containerId)) continue;
    const bind = parseMountInfo(await read(pid, "mountinfo")).find(({ point }) => point === containerPath);
    if (bind === undefined) continue;
    const candidates = parseMountInfo(await read("self", "mountinfo"))
      .filter(({ device, root }) => device === bind.device && isWithin(bind.root, root))
      .sort((a, b) => a.root.length - b.root.length)
      .map(({ point, root }) => join(point, relative(root, bind.root)));
    return { isDeleted: bind.root.endsWith("//deleted"), candidates };
  }
  return { isDeleted: false, candidates: [] };
}
