/**
 * Detects directories that were replaced while a container had them mounted. A bind mount follows the directory and not
 * its path, so the container keeps writing to the original, and the path leads to a copy that grows stale.
 */
import { relative, resolve } from "node:path/posix";
import * as v from "valibot";
import { type KubeObject, pathsOverlap } from "#api/index.ts";
import { isWithin, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import type { KubeletDependencies } from "../../base.ts";
import type { FileId, PathFileSystem } from "../storage-host.ts";
import { formatVolumeAcceptCommand, PathError, type PathProblem } from "./path-error.ts";
import { PathIdentityRecords } from "./path-records.ts";

export interface DirectoryMount {
  readonly containerPath: string;
  readonly path: string;
  /** Whether the container can write data here that outlives its pod. */
  readonly holdsData: boolean;
}

/** A mount of a running container. */
export interface LiveMount extends DirectoryMount {
  readonly containerId: string;
  readonly pod: KubeObject;
  /** What `path` led to when the container was created. */
  readonly file: FileId;
}

/** Paths in the kubelet's directory are stored relative to it, because that directory can move. */
const annotation = "kubun.dev/mounted-files";
const mountIdentityAnnotationSchema = v.array(
  v.object({
    containerPath: v.string(),
    path: v.string(),
    holdsData: v.boolean(),
    file: v.object({ device: v.string(), inode: v.string(), isDirectory: v.boolean() }),
  }),
);

/** A copy that lacks a container's writes. The record applies for as long as the path leads to the copy. */
const staleDirectoryCopySchema = v.object({
  id: v.string(),
  /** Where the container's directory was found. */
  original: v.optional(v.string()),
  isAccepted: v.boolean(),
});
type StaleCopy = v.InferOutput<typeof staleDirectoryCopySchema>;

type Dependencies = Pick<KubeletDependencies, "host" | "runtime" | "nodeName" | "directory">;

export class MountedDirectories {
  readonly #of: Dependencies;
  readonly #copies: PathIdentityRecords<StaleCopy>;

  constructor(of: Dependencies) {
    this.#of = of;
    this.#copies = new PathIdentityRecords(of.host, `${of.directory}/stale-copies.json`, staleDirectoryCopySchema);
  }

  /** Returns the annotations for a container that is about to be created with these mounts. */
  async annotationsOf(mounts: readonly DirectoryMount[]): Promise<Record<string, string>> {
    const { host, directory } = this.#of;
    const entries = [];
    for (const { containerPath, path, holdsData } of mounts) {
      const file = await host.storage.fileIdOf(path);
      if (file)
        entries.push({
          containerPath,
          path: isWithin(path, directory) ? relative(directory, path) : path,
          holdsData,
          file,
        });
    }
    return entries.length === 0 ? {} : { [annotation]: JSON.stringify(entries) };
  }

  async list(): Promise<readonly LiveMount[]> {
    const { runtime, directory } = this.#of;
    const running = (await runtime.listContainers()).filter(({ state }) => state === "running");
    return running.flatMap(({ id: containerId, labels, annotations }) => {
      const pod = {
        metadata: {
          namespace: labels["io.kubernetes.pod.namespace"],
          name: labels["io.kubernetes.pod.name"],
          uid: labels["io.kubernetes.pod.uid"],
        },
      };
      const entries = tryDecodeJson(mountIdentityAnnotationSchema, annotations[annotation]) ?? [];
      return entries.map((entry) => ({ ...entry, containerId, pod, path: resolve(directory, entry.path) }));
    });
  }

  /**
   * Compares a mount with its path. Records a stale copy durably, so that a reboot does not switch the pod to it
   * unnoticed.
   */
  async compare(mount: LiveMount): Promise<"same" | "missing" | PathProblem> {
    const current = await this.#of.host.storage.fileIdOf(mount.path);
    if (current === undefined) return "missing";
    if (isSameFile(mount.file, current)) return "same";
    const copy = mount.holdsData ? await this.#recordCopy(mount, current) : undefined;
    return copy?.isAccepted === false ? this.#staleCopyProblem(mount.path, copy) : outdatedMountProblem(mount.path);
  }

  /** @throws PathError if `path` is, contains or is part of a stale copy */
  async refuseStaleCopy(path: string): Promise<void> {
    for (const [recorded, copy] of await this.#copies.read()) {
      if (copy.isAccepted || !pathsOverlap(recorded, path)) continue;
      const { storage } = this.#of.host;
      const current = await storage.fileIdOf(recorded);
      // While the path is missing, the user is probably about to copy the original there.
      const isStale = !current || lastingIdOf(await storage.fileSystemOf(recorded), current) === copy.id;
      if (isStale) throw new PathError(this.#staleCopyProblem(recorded, copy));
      await this.#copies.set(recorded, undefined);
    }
  }

  /** Lets pods use the copies at or below `root`. Returns a line for each. */
  async accept(root: string): Promise<readonly string[]> {
    const copies = [...(await this.#copies.read())].filter(([path]) => isWithin(path, root));
    for (const [path, copy] of copies) await this.#copies.set(path, { ...copy, isAccepted: true });
    return copies.map(([path]) => `new containers use the files in ${path}`);
  }

  async #recordCopy({ containerId, containerPath, path, file }: LiveMount, current: FileId): Promise<StaleCopy> {
    const { storage } = this.#of.host;
    const fileSystem = await storage.fileSystemOf(path);
    const id = lastingIdOf(fileSystem, current);
    const known = (await this.#copies.read()).get(path);
    if (known?.id === id) return known;
    const { isDeleted, candidates } = await storage.findMountSource(containerId, containerPath);
    const files = await Promise.all(candidates.map((each) => storage.fileIdOf(each)));
    const original = candidates.find((_, index) => files[index] && isSameFile(file, files[index]));
    // A share gets a new device number whenever it is mounted again.
    const isRemounted = fileSystem?.isRemote === true && candidates.length === 0;
    // In both cases, there are no newer files to wait for.
    const copy = { id, original, isAccepted: isDeleted || isRemounted };
    await this.#copies.set(path, copy);
    return copy;
  }

  #staleCopyProblem(path: string, { original }: StaleCopy): PathProblem {
    const repair = original
      ? `run "mv -T ${shellQuoteIfNeeded(path)} ${shellQuoteIfNeeded(`${path}_stale`)} && cp -aT ${shellQuoteIfNeeded(original)} ${shellQuoteIfNeeded(path)}"`
      : "undo the mount or move that has replaced the directory";
    return {
      code: "VolumeReplaced",
      detail: `${path} was replaced while it was mounted, and lacks what was written to ${original ?? "the original"} since`,
      remedy:
        `Do not delete the original. Run "agent stop" on the node, ${repair}, and start the node again. ` +
        `To use the files as they are instead, run "${formatVolumeAcceptCommand(this.#of.nodeName, path)}".`,
    };
  }
}

const outdatedMountProblem = (path: string): PathProblem => ({
  code: "VolumeReplaced",
  detail: `${path} was replaced, and running containers still use the former directory`,
  remedy: 'Delete the pods so that they are recreated, or run "agent stop" on the node and start it again.',
});

/** Unlike a `FileId`, this ID stays the same across reboots. */
const lastingIdOf = (fileSystem: PathFileSystem | undefined, { inode }: FileId): string =>
  `${fileSystem?.mount.id ?? ""} ${inode}`;

/** Editors replace a file whenever they save it, so a single file counts as replaced only if its file system differs. */
const isSameFile = (mounted: FileId, current: FileId): boolean =>
  mounted.device === current.device && (!mounted.isDirectory || mounted.inode === current.inode);
