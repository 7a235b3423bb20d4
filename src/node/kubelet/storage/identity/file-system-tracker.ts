/** Remembers which file system each host path was on, so that the directory below a missing mount is never used. */
import { dirname } from "node:path/posix";
import * as v from "valibot";
import { isWithin } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../../base.ts";
import { isEffectivelyEmptyDirectory } from "../host-path-layout.ts";
import type { FileSystemMount, PathFileSystem } from "../storage-host.ts";
import { formatVolumeAcceptCommand, PathError } from "./path-error.ts";
import { PathIdentityRecords } from "./path-records.ts";

const fileSystemRecordSchema = v.object({
  point: v.string(),
  root: v.string(),
  type: v.string(),
  id: v.optional(v.string()),
  /**
   * Set for the root file system and the data directory's file system. The node cannot run without those, so they are
   * never late, and a path that has files on another file system has been moved there.
   */
  isEssential: v.boolean(),
});
type FileSystemRecord = v.InferOutput<typeof fileSystemRecordSchema>;

type Dependencies = Pick<KubeletDependencies, "host" | "nodeName" | "directory">;

export class FileSystemTracker {
  readonly #of: Dependencies;
  readonly #records: PathIdentityRecords<FileSystemRecord>;

  constructor(of: Dependencies) {
    this.#of = of;
    this.#records = new PathIdentityRecords(of.host, `${of.directory}/file-systems.json`, fileSystemRecordSchema);
  }

  /**
   * Returns the path's file system, and remembers it.
   *
   * @throws PathError if the path belongs on another file system
   */
  async verify(path: string): Promise<PathFileSystem | undefined> {
    const { host, nodeName } = this.#of;
    const found = await host.storage.fileSystemOf(path);
    if (found === undefined) return undefined;
    const missing = findMissing(await this.#records.read(), path, found);
    if (missing === undefined || (missing.isEssential && (await this.#hasData(path)))) {
      await this.#remember(path, found);
      return found;
    }
    const command = formatVolumeAcceptCommand(nodeName, missing.isEssential ? path : missing.point);
    const repair = missing.isEssential ? `Put the files back in ${path}` : `Mount ${missing.point}`;
    throw new PathError({
      code: "FileSystemMissing",
      detail: `${path} belongs on ${describe(missing)}, but leads to ${describe(found.mount)}`,
      remedy: `${repair}, and the pods start by themselves. If the change is deliberate, run "${command}".`,
    });
  }

  /** Records the current file system of the paths at or below `root`. Returns a line for each known path. */
  async accept(root: string): Promise<readonly string[]> {
    const lines: string[] = [];
    for (const [path, { point }] of await this.#records.read()) {
      const found = (isWithin(path, root) || point === root) && (await this.#of.host.storage.fileSystemOf(path));
      if (!found) continue;
      await this.#remember(path, found, { isDeliberate: true });
      lines.push(`${path} is on ${describe(found.mount)}${(await this.#hasData(path)) ? "" : ", and is empty"}`);
    }
    return lines;
  }

  async #remember(path: string, { mount, isPersistent }: PathFileSystem, { isDeliberate = false } = {}): Promise<void> {
    const { host, directory } = this.#of;
    const isOnDataDisk = mount.point === (await host.storage.fileSystemOf(directory))?.mount.point;
    // Such a path moves together with the records.
    const isInDataDirectory = isOnDataDisk && isWithin(path, dirname(directory));
    if (isInDataDirectory) await this.#records.set(path, undefined);
    else if (isPersistent || isDeliberate)
      await this.#records.set(path, { ...mount, isEssential: isOnDataDisk || mount.point === "/" });
  }

  async #hasData(path: string): Promise<boolean> {
    const { storage } = this.#of.host;
    const file = await storage.fileIdOf(path);
    return file !== undefined && !(file.isDirectory && isEffectivelyEmptyDirectory(await storage.listHostPath(path)));
  }
}

/** Returns the file system on which `path` belongs, unless the path is on it. */
function findMissing(
  records: ReadonlyMap<string, FileSystemRecord>,
  path: string,
  { realPath, mount }: PathFileSystem,
): FileSystemRecord | undefined {
  const own = records.get(path);
  if (own) return isSame(own, mount) ? undefined : own;
  // A new path must not be created below the mount point of a known disk either.
  return records
    .values()
    .find(({ point, isEssential }) => !isEssential && isWithin(realPath, point) && !isWithin(mount.point, point));
}

function isSame(a: FileSystemMount, b: FileSystemMount): boolean {
  if (a.id === undefined || b.id === undefined) return a.point === b.point && a.type === b.type;
  // A bind mount or subvolume can have the same UUID as the directory below it.
  return a.id === b.id && (a.point === b.point || a.root === b.root);
}

const describe = ({ point, type, id }: FileSystemMount): string =>
  `the mount ${point} (${id ? `${type}, ${id}` : type})`;
