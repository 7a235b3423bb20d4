/** Populates an empty volume with the image's files at its mount point, as Docker does. */
import { readlinkSync } from "node:fs";
import { chmod, chown, opendir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type DiskGuard, streamFromChunks } from "#lib/base/index.ts";
import { type NewTarEntry, writeTar } from "#lib/tar/index.ts";
import { diskBlockBytes, syncDirectory } from "#lib/base/io.ts";
import type { DirectoryAttributes } from "../embedded/records.ts";
import type { LayeredFile, LayeredRootfs } from "./layered-rootfs.ts";
import type { Unpacker } from "./unpacker.ts";

export interface VolumePopulationSource {
  readonly root: LayeredRootfs;
  /** Directories whose attributes differ from those in their topmost layer. */
  readonly directories: readonly DirectoryAttributes[];
  readonly path: string;
  /** The pod's namespace. */
  readonly namespace: string;
}

/** Marks a volume as incomplete, so that a copy interrupted by a crash is repeated. */
const marker = ".kubun-filling";

/**
 * Does nothing if the volume has files or the image has no such directory. Other containers may write to the volume
 * concurrently, so the files are written by the unpacker, which cannot escape the volume.
 */
export async function populateVolume(
  volume: string,
  source: VolumePopulationSource,
  unpacker: Unpacker,
  guard: DiskGuard,
): Promise<void> {
  const path = source.root.resolve(source.path);
  const top = source.root.find(path);
  if (!top?.stats.isDirectory() || !(await stat(volume)).isDirectory()) return;
  const isInterrupted = await Bun.file(join(volume, marker)).exists();
  if (!isInterrupted && !(await isEmpty(volume))) return;
  const { uid, gid, mode } = attributesOf(source, path, top);
  await chown(volume, uid, gid);
  await chmod(volume, mode);
  if (source.root.list(path).size === 0) return;
  if (!isInterrupted) {
    // Checked in advance, because files cannot be removed from a volume that other containers may be using.
    let bytes = 0;
    for (const entry of entriesBelow(source, path, ""))
      bytes += diskBlockBytes + (entry.type === "file" ? entry.size : 0);
    guard(bytes);
    await writeFile(join(volume, marker), "", { flag: "wx" });
  }
  await syncDirectory(volume);
  const open = async () => streamFromChunks(writeTar(entriesBelow(source, path, "")));
  await unpacker.unpack({ open, origin: "volumes", namespace: source.namespace }, volume, undefined);
  await rm(join(volume, marker), { force: true });
  // If the marker reappeared after a power failure, the image would overwrite the container's data.
  await syncDirectory(volume);
}

/** Ignores `lost+found`, which every new ext4 file system has. */
async function isEmpty(volume: string): Promise<boolean> {
  for await (const { name } of await opendir(volume)) if (name !== "lost+found") return false;
  return true;
}

function attributesOf({ directories }: VolumePopulationSource, path: string, { stats }: LayeredFile) {
  const { uid, gid, mode } = directories.find((each) => each.path === path) ?? stats;
  return { uid, gid, mode: mode & 0o7777, mtime: Math.floor(stats.mtimeMs / 1000) };
}

/** Skips devices, sockets and pipes. */
function* entriesBelow(source: VolumePopulationSource, directory: string, prefix: string): Iterable<NewTarEntry> {
  for (const [name, file] of source.root.list(directory)) {
    const path = join(directory, name);
    const common = { name: prefix + name, ...attributesOf(source, path, file) };
    if (file.stats.isSymbolicLink()) yield { ...common, type: "symlink", target: readlinkSync(file.path) };
    if (file.stats.isFile()) {
      yield { ...common, type: "file", size: file.stats.size, read: () => Bun.file(file.path).stream() };
    }
    if (!file.stats.isDirectory()) continue;
    yield { ...common, type: "directory" };
    yield* entriesBelow(source, path, `${common.name}/`);
  }
}
