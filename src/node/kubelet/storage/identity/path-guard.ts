/**
 * Keeps pods, backups and volume copies away from a path that hangs or no longer leads to its data, and reports why.
 *
 * @see docs/internals/volumes.md#a-path-is-not-an-identity
 */
import { dirname } from "node:path/posix";
import { isNodeAgentPath, isSystemPath, pathsOverlap } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type Cancel, repeat } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../../base.ts";
import { localParentsOf, localStorageKinds } from "../local-directories.ts";
import { describePods, type MountMonitor } from "../mount-monitor.ts";
import { type ResolvedPath, UnresponsiveError } from "../storage-host.ts";
import { FileSystemTracker } from "./file-system-tracker.ts";
import { type DirectoryMount, type LiveMount, MountedDirectories } from "./mounted-directories.ts";
import { PathError, type PathProblem } from "./path-error.ts";
import { UntrustedDirectories } from "./untrusted-directories.ts";

export interface VolumePathGuardOptions extends Pick<
  KubeletDependencies,
  "world" | "host" | "runtime" | "nodeName" | "directory"
> {
  readonly monitor: MountMonitor;
  /** Called when the path that a pod has been waiting for is usable. */
  readonly onUsable: (podUid: string) => void;
}

interface PodPaths {
  readonly pod: Pod;
  /** The paths that the pod is waiting for. The monitor reports those that hang, so they have no problem here. */
  readonly awaited: Map<string, PathProblem | undefined>;
}

/** Paths are polled only while one of them is unusable. */
const recheckMs = 3_000;

export class VolumePathGuard {
  readonly #options: VolumePathGuardOptions;
  readonly #fileSystems: FileSystemTracker;
  readonly #directories: MountedDirectories;
  readonly #untrusted: UntrustedDirectories;
  /** Keyed by pod UID. */
  readonly #pods = new Map<string, PodPaths>();
  /** The mounts that differ from their paths, or could not be compared yet. Keyed by `keyOfMount`. */
  readonly #unverified = new Map<string, { readonly mount: LiveMount; problem?: PathProblem | undefined }>();
  #cancel: Cancel | undefined;
  #isStopped = false;

  constructor(options: VolumePathGuardOptions) {
    this.#options = options;
    this.#fileSystems = new FileSystemTracker(options);
    this.#directories = new MountedDirectories(options);
    this.#untrusted = new UntrustedDirectories(options);
  }

  get problems(): readonly ComponentProblem[] {
    const mismatches = [...this.#unverified.values()].flatMap(({ mount, problem }) =>
      problem ? { ...mount, problem } : [],
    );
    const ofData = mismatches.filter(({ holdsData }) => holdsData);
    // The remedy for a data volume restarts its container, which also renews the container's other mounts.
    const others = mismatches.filter(({ containerId }) => !ofData.some((each) => each.containerId === containerId));
    const waiting = [...this.#pods.values()].flatMap(({ pod, awaited }) =>
      [...awaited.values()].flatMap((problem) => (problem ? { pod, problem } : [])),
    );
    const all = [...waiting, ...ofData, ...others];
    return Array.from(
      Map.groupBy(all, ({ problem }) => problem.detail),
      ([detail, alike]) => ({
        ...alike[0].problem,
        detail: `${detail}; it is used by ${describePods(alike)}`,
      }),
    );
  }

  /** Returns false for host state such as sockets and logs. Desktop systems mount removable disks in /run/media. */
  tracks(path: string): boolean {
    return !isSystemPath(path) || this.#isLocalVolume(path);
  }

  /** Rejects if the pod must wait before it creates or mounts `path`. */
  async admit(pod: Pod, path: string): Promise<void> {
    const entry = this.#entryOf(pod);
    const watch = (point: string, timeout?: Error): void => {
      if (this.#pods.get(pod.metadata.uid) !== entry) return;
      this.#options.monitor.add(
        { pod, path: point, volume: `the mount ${point}`, hostPath: path, timeoutCode: "VolumeUnresponsive" },
        timeout,
      );
    };
    try {
      const found = await this.#verify(path);
      if (found?.isRemote && found.isPersistent) watch(found.mount.point);
      entry.awaited.delete(path);
    } catch (error) {
      entry.awaited.set(path, error instanceof PathError ? error.problem : undefined);
      this.#poll();
      if (!(error instanceof UnresponsiveError)) throw error;
      watch(error.mountPoint ?? path, error);
      throw new Error(`${path}: ${error.message}`, { cause: error });
    }
  }

  /** Call this at each use of a host path, and use only the result. See `UntrustedDirectories.resolve`. */
  async resolve(path: string): Promise<ResolvedPath> {
    return this.#isLocalVolume(path) ? { path } : this.#untrusted.resolve(path, { remembers: !isNodeAgentPath(path) });
  }

  /** Call this before a container or a restore can write to a directory. Node agents' directories are exempt. */
  async distrust(path: string): Promise<void> {
    if (!isNodeAgentPath(path) && !this.#isLocalVolume(path)) await this.#untrusted.add(path);
  }

  /** Like `accept`, but also trusts a symlink at `path`, which only an administrator may do. */
  async acceptByUser(path: string): Promise<readonly string[]> {
    return [...(await this.#untrusted.accept(path)), ...(await this.accept(path))];
  }

  /** Starts verifying the mounts of a previous kubelet's containers. Does not wait, because a mount may hang. */
  async start(): Promise<void> {
    void Promise.allSettled((await this.#directories.list()).map((mount) => this.#compare(mount)));
  }

  annotationsOf(mounts: readonly DirectoryMount[]): Promise<Record<string, string>> {
    return this.#directories.annotationsOf(mounts);
  }

  /** Rejects unless `path` responds, is on its file system, and leads to the directory that its writers have mounted. */
  async check(path: string): Promise<void> {
    await this.#verify(path);
    const [problem] = await this.#compareWriters(path);
    if (problem) throw new PathError(problem);
    if (this.#isLocalVolume(path) && (await this.#options.host.storage.isStandIn(path)))
      throw new Error(`the volume's files are missing on this node: an empty directory has replaced ${path}`);
  }

  /** Accepts whatever the paths at or below `root` lead to now. Returns a line for each path that has a record. */
  async accept(root: string): Promise<readonly string[]> {
    const lines = await this.#fileSystems.accept(this.#recordedPathOf(root));
    // Record a replacement that has not been noticed yet, so that it is accepted too.
    await this.#compareWriters(root);
    return [...lines, ...(await this.#directories.accept(root))];
  }

  forget(podUid: string): void {
    this.#pods.delete(podUid);
    for (const [key, { mount }] of this.#unverified)
      if (mount.pod.metadata.uid === podUid) this.#unverified.delete(key);
  }

  stop(): void {
    this.#isStopped = true;
    this.#pods.clear();
    this.#poll();
  }

  #entryOf(pod: Pod): PodPaths {
    return this.#pods.getOrInsertComputed(pod.metadata.uid, () => ({ pod, awaited: new Map() }));
  }

  async #verify(path: string) {
    await this.resolve(path);
    if (!this.tracks(path)) return this.#options.host.storage.fileSystemOf(path);
    const found = await this.#fileSystems.verify(this.#recordedPathOf(path));
    await this.#directories.refuseStaleCopy(path);
    return found;
  }

  #isLocalVolume(path: string): boolean {
    return localStorageKinds.some((kind) => localParentsOf(this.#options.directory, kind).includes(dirname(path)));
  }

  /** Local volumes share the record of their parent directory, where a separate disk may be mounted. */
  #recordedPathOf(path: string): string {
    return this.#isLocalVolume(path) ? dirname(path) : path;
  }

  async #compareWriters(path: string): Promise<readonly PathProblem[]> {
    const mounts = (await this.#directories.list()).filter(
      (mount) => mount.holdsData && pathsOverlap(mount.path, path),
    );
    return (await Promise.all(mounts.map((mount) => this.#compare(mount)))).flatMap((problem) => problem ?? []);
  }

  async #compare(mount: LiveMount): Promise<PathProblem | undefined> {
    const entry = this.#unverified.getOrInsert(keyOfMount(mount), { mount });
    try {
      const result = await this.#directories.compare(mount);
      if (result === "same") this.#unverified.delete(keyOfMount(mount));
      return (entry.problem = typeof result === "string" ? undefined : result);
    } finally {
      this.#poll();
    }
  }

  /** Starts or stops polling, as needed. */
  #poll(): void {
    const isNeeded = this.#unverified.size > 0 || this.#pods.values().some(({ awaited }) => awaited.size > 0);
    if (isNeeded && !this.#isStopped) {
      this.#cancel ??= repeat(this.#options.world.clock, recheckMs, () => this.#recheck());
      return;
    }
    this.#cancel?.();
    this.#cancel = undefined;
  }

  async #recheck(): Promise<void> {
    const admissions = [...this.#pods].flatMap(([uid, { pod, awaited }]) =>
      [...awaited.keys()].map((path) => this.admit(pod, path).then(() => this.#options.onUsable(uid))),
    );
    await Promise.allSettled([...admissions, this.#recompare()]);
    this.#poll();
  }

  async #recompare(): Promise<void> {
    const live = new Set((await this.#directories.list()).map(keyOfMount));
    for (const key of this.#unverified.keys()) if (!live.has(key)) this.#unverified.delete(key);
    await Promise.allSettled([...this.#unverified.values()].map(({ mount }) => this.#compare(mount)));
  }
}

const keyOfMount = ({ containerId, containerPath }: LiveMount): string => `${containerId} ${containerPath}`;
