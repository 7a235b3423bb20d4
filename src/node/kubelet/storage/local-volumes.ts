/**
 * The directories of local volumes and their snapshots. Controllers request copies, fills and deletions through the
 * kubelet API.
 */
import { dirname } from "node:path/posix";
import { isLocalVolume, isReplicatedDirectory, type LocalStorageKind, type VolumeCopyRequest } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { DiskShortageError, repeat, untilAborted, type World } from "#lib/base/index.ts";
import { podsDirectoryOf, temporaryMountsDirectoryOf } from "../base.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import type { PodFreezeTracker } from "./freezes.ts";
import type { VolumePathGuard } from "./identity/path-guard.ts";
import type { VolumeInventory } from "./inventory.ts";
import { VolumeCopyTasks } from "./volume-copy-tasks.ts";
import {
  isStaleVolumeDirectory,
  localParentsOf,
  localStorageKinds,
  localPathOf,
  siblingPath,
  type VolumeMetadata,
} from "./local-directories.ts";
import { LocalVolumeMounts } from "./local-volume-mounts.ts";
import { copyAtOneInstant } from "./point-in-time-copy.ts";
import type { PodStorage, VolumeConsumer } from "./pod-storage.ts";
import type { LocalCopyPaths, LocalVolumeRestore, ResolvePeer, VolumeArchiveRequest } from "./storage-host.ts";
import { VolumeLabels } from "./volume-labels.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";
import type { VolumePool } from "./volume-pool.ts";
import type { VolumeSpace } from "./volume-space.ts";
import { VolumeTransfers } from "./volume-transfers.ts";
import { VolumeUsers } from "./volume-users.ts";

export interface LocalVolumesOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly nodeName: string;
  /** The kubelet's state directory. */
  readonly directory: string;
  readonly inventory: Pick<VolumeInventory, "publish" | "refresh">;
  readonly freezes: PodFreezeTracker;
  readonly pool: Pick<VolumePool, "open" | "fit" | "reserve">;
  readonly space: Pick<VolumeSpace, "admit" | "makeRoom" | "deletedBytesOn">;
  readonly paths: Pick<VolumePathGuard, "admit" | "check" | "accept" | "resolve" | "distrust">;
  /**
   * In offline mode, no directory is created. A PersistentVolume that looks new in the offline cache may have been used
   * since it was cached.
   */
  readonly isOffline?: () => boolean;
  /** Returns the pods for which a directory is set up. */
  readonly usersOf: (path: string) => readonly VolumeConsumer[];
  /** Returns the pods that may be running with one of the claims, although this kubelet has not set it up yet. */
  readonly pendingUsersOf: PodStorage["pendingUsersOf"];
  readonly untrackedClaims: PodStorage["untrackedClaims"];
  /** Connects to another node, to fetch volumes from it. */
  readonly reachPeer: ResolvePeer | undefined;
}

export interface VolumeRestoreRequest extends Pick<LocalVolumeRestore, "inner" | "capacityBytes" | "sizeBytes"> {
  readonly write: (path: string, signal: AbortSignal) => Promise<void>;
  /** Describes the files in the inventory, in case no volume ever uses them. */
  readonly label?: VolumeMetadata | undefined;
}

const poolCheckMs = 250;

export class LocalVolumes implements VolumePlugin {
  readonly mounts: LocalVolumeMounts;
  readonly transfers: VolumeTransfers;
  readonly #options: LocalVolumesOptions;
  readonly #copies: VolumeCopyTasks;
  readonly #labels: VolumeLabels;
  readonly #users: VolumeUsers;
  #recovered: Promise<void> = Promise.resolve();

  constructor(options: LocalVolumesOptions) {
    this.#options = options;
    const copies = (this.#copies = new VolumeCopyTasks(options.world));
    const labels = (this.#labels = new VolumeLabels(options));
    const users = (this.#users = new VolumeUsers({ ...options, labels }));
    this.mounts = new LocalVolumeMounts({ ...options, labels, users });
    this.transfers = new VolumeTransfers({ ...options, copies, users, volumes: this });
  }

  /** Starts thawing pods and removing incomplete directories that a previous kubelet left behind. */
  recover(): void {
    this.#recovered = this.#recover().catch((error: unknown) => {
      this.#options.world.log.warn("failed to remove incomplete volume copies", { error });
    });
  }

  /** Resolves once the previous kubelet's temporary mounts and directories are gone, so that new ones are safe. */
  get recovered(): Promise<void> {
    return this.#recovered;
  }

  setUp(request: VolumeRequest): Promise<ReadyVolume> | undefined {
    if (!request.persistent || !isLocalVolume(request.persistent)) return undefined;
    return this.#options.space.admit(request).then(() => this.mounts.setUp(request)!);
  }

  /**
   * Makes a point-in-time copy of a local directory. Returns false if the copy has not finished yet and the caller
   * should poll again.
   */
  async copy(
    kind: LocalStorageKind,
    name: string,
    { from, sizeBytes, mayBeMissing }: VolumeCopyRequest,
  ): Promise<boolean> {
    const to = this.pathOf(kind, name);
    const source = this.pathOf(from.kind, from.handle);
    const run = async (signal: AbortSignal): Promise<void> => {
      for (const each of [name, from.handle]) await this.#openPoolFor(each);
      await this.#options.paths.check(to);
      await this.#copy([{ from: source, to, sizeBytes, mayBeMissing }], signal);
    };
    const isComplete = await this.#copies.ask(to, { id: source, queue: "snapshots", sources: [source], run });
    // The controller acts on the inventory immediately.
    if (isComplete) await this.#options.inventory.publish();
    return isComplete;
  }

  /** Copies several directories as of one point in time. Freezes `writers` along with the pods that mount them. */
  copyTogether(
    copies: readonly LocalCopyPaths[],
    writers: readonly Pod[],
    signal: AbortSignal,
    queue: "backups" | "exports" = "backups",
  ): Promise<void> {
    const sources = copies.map(({ from }) => from);
    const run = (until: AbortSignal) => this.#copy(copies, until, { writers });
    return this.#copies.run(copies[0]!.to, { id: "group", queue, sources, run }, signal);
  }

  /**
   * Takes btrfs snapshots of volumes as of one point in time. It never copies files and records no Event, so it is cheap
   * enough to repeat every few seconds.
   */
  snapshotTogether(snapshots: readonly { readonly name: string; readonly to: string }[], signal: AbortSignal) {
    const sourceOf = (name: string) => this.pathOf("localVolumes", name);
    const copies = snapshots.map(({ name, to }) => ({ from: sourceOf(name), to, sizeBytes: 0, mayBeMissing: false }));
    return this.#copy(copies, signal, { isSnapshotOnly: true });
  }

  /**
   * Creates a volume's directory, unless it exists. `write` fills an empty directory named `inner`.
   * Pods never see a partly filled volume.
   */
  async fill(name: string, { write, label, ...layout }: VolumeRestoreRequest, signal: AbortSignal): Promise<void> {
    const { host, inventory } = this.#options;
    const path = this.pathOf("localVolumes", name);
    const fill = { path, ...layout };
    const run = async (until: AbortSignal): Promise<void> => {
      await this.#recovered;
      await this.#openPoolFor(name);
      if (isReplicatedDirectory(name) && fill.sizeBytes > 0) await this.#options.pool.reserve(fill.sizeBytes);
      await this.#options.paths.accept(path);
      const parent = await this.withRoom(path, "a restore", () => host.storage.beginFill(fill));
      if (parent === undefined) return;
      try {
        await write(`${parent}/${fill.inner}`, until);
        if (label) await this.#labels.change(path, () => label);
        await host.storage.endFill(fill);
      } catch (error) {
        await host.storage.removeLeftovers([parent], []);
        throw error;
      }
    };
    await this.#copies.run(path, { id: "fill", queue: "restores", run }, signal);
    await inventory.publish();
  }

  /** Keeps pods from starting on a volume, and during an import also keeps copies from reading it. */
  lock({ path, direction }: VolumeArchiveRequest): Disposable {
    this.#users.throwIfLocked(path);
    if (direction === "import" && this.#copies.isRead(path))
      throw new Error("a backup, snapshot or clone of the volume is being made; try again later");
    return this.#users.lock(path, direction);
  }

  /** Aborts a transfer of unknown size into the pool before it takes the space that the volumes in use need. */
  guardPool(name: string, transfer: AbortController): Disposable {
    const { world, pool } = this.#options;
    const check = () => pool.reserve(0).catch((error: unknown) => transfer.abort(error));
    const cancel = isReplicatedDirectory(name) ? repeat(world.clock, poolCheckMs, check) : undefined;
    return { [Symbol.dispose]: () => cancel?.() };
  }

  /**
   * Repeats `write` for as long as the disk of `path` is too full for it, and files of deleted claims can be freed.
   *
   * @param purpose completes "to make room for"
   */
  async withRoom<T>(path: string, purpose: string, write: () => Promise<T>): Promise<T> {
    for (let directoriesMin = 1; ; directoriesMin *= 2) {
      try {
        return await write();
      } catch (error) {
        if (!(error instanceof DiskShortageError)) throw error;
        if (!(await this.#options.space.makeRoom(path, error.missingBytes, purpose, directoriesMin))) throw error;
      }
    }
  }

  /** The space on the disk of `path` that deleted claims give up when it is needed. */
  deletedBytesOn(path: string): Promise<number> {
    return this.#options.space.deletedBytesOn(path);
  }

  async #openPoolFor(name: string): Promise<void> {
    if (isReplicatedDirectory(name)) await this.#options.pool.open();
  }

  /** Rejects unless the volume's directory holds the data that its pods have written. */
  check(name: string): Promise<void> {
    return this.#options.paths.check(this.pathOf("localVolumes", name));
  }

  /** Reports whether the volume's directory exists. Rejects if its pool cannot be opened. */
  async has(name: string): Promise<boolean> {
    await this.#openPoolFor(name);
    return (await this.#options.host.list(this.pathOf("localVolumes", name))).length > 0;
  }

  /** Changes fields of a directory's label. An empty value removes its field. Rejects if the directory is missing. */
  async label(name: string, fields: VolumeMetadata): Promise<void> {
    const { host, inventory } = this.#options;
    const path = this.pathOf("localVolumes", name);
    await this.#openPoolFor(name);
    await this.#labels.change(path, async (label) => {
      if (!(await host.list(dirname(path))).includes(name)) throw new Error(`the directory ${name} does not exist`);
      return Object.fromEntries(Object.entries({ ...label, ...fields }).filter(([, value]) => value !== ""));
    });
    await inventory.publish();
  }

  /** Removes a directory if its claim is still marked as deleted, and returns whether it was. Needs no API server to decide. */
  freeDeleted(name: string): Promise<boolean> {
    return this.#remove("localVolumes", name, ({ deletedAt }) => deletedAt !== undefined).finally(
      () => void this.#options.inventory.refresh(),
    );
  }

  /**
   * Removes a directory if it exists, after canceling any copy into it. Rejects while a pod or a copy is using the
   * directory.
   *
   * @param ifNeverMounted for an operation that is undone; a restored cluster does not know that it once succeeded
   * @param ifDeleted for files that expire; a restored cluster does not know that they were brought back
   */
  async remove(
    kind: LocalStorageKind,
    name: string,
    { ifNeverMounted = false, ifDeleted = false } = {},
  ): Promise<void> {
    const isWanted = ({ epoch, deletedAt }: VolumeMetadata): boolean =>
      (!ifNeverMounted || epoch === undefined) && (!ifDeleted || deletedAt !== undefined);
    await this.#remove(kind, name, isWanted);
    await this.#options.inventory.publish();
  }

  async #remove(kind: LocalStorageKind, name: string, isWanted: (label: VolumeMetadata) => boolean): Promise<boolean> {
    const path = this.pathOf(kind, name);
    await this.#openPoolFor(name);
    if (!isWanted(await this.#labels.read(path))) return false;
    if (kind === "localVolumes") await this.#users.throwIfUnknown(path);
    this.#users.throwIfUsed(path);
    if (this.#copies.isRead(path)) throw new Error(`a snapshot or clone of ${name} is still being made`);
    await this.#copies.cancel(path);
    return this.#labels.hold(path, async (label) => {
      if (isWanted(label)) await this.#options.host.storage.removeLocal(path);
      return isWanted(label);
    });
  }

  /** Reports whether a container or a transfer has the volume. Rejects if that is not known. */
  isInUse(name: string): Promise<boolean> {
    return this.#users.isInUse(this.pathOf("localVolumes", name));
  }

  /** Call this before deleting or replacing a volume's files, because `usersOf` is incomplete after a restart. */
  throwIfUsersAreUnknown(path: string): Promise<void> {
    return this.#users.throwIfUnknown(path);
  }

  /** Thaws pods only if there are leftovers, because a pod is frozen only while an incomplete copy exists. */
  async #recover(): Promise<void> {
    const { host, directory } = this.#options;
    const mounts = temporaryMountsDirectoryOf(directory);
    if ((await host.list(mounts)).length > 0) await host.storage.removeMountPoint(mounts, mounts);
    const leftovers: string[] = [];
    for (const parent of localStorageKinds.flatMap((kind) => localParentsOf(directory, kind))) {
      leftovers.push(...(await host.list(parent)).filter(isStaleVolumeDirectory).map((name) => `${parent}/${name}`));
    }
    if (leftovers.length > 0)
      await host.storage.removeLeftovers(leftovers, await host.list(podsDirectoryOf(directory)));
  }

  async #copy(
    directories: readonly LocalCopyPaths[],
    signal: AbortSignal,
    { writers = [], isSnapshotOnly }: { readonly writers?: readonly Pod[]; readonly isSnapshotOnly?: true } = {},
  ): Promise<void> {
    const { usersOf, pendingUsersOf } = this.#options;
    const claims = await this.#labels.claimsOf(directories.map(({ from }) => from));
    const pending = await untilAborted(pendingUsersOf(claims), signal);
    await this.#recovered;
    const resolved = await this.resolveSources(directories, { allowsImport: isSnapshotOnly });
    const mounting = [...resolved.flatMap(({ from }) => usersOf(from)), ...pending];
    await this.withRoom(directories[0]!.to, "a backup, snapshot or clone", () =>
      copyAtOneInstant(this.#options, { directories: resolved, mounting, writers, isSnapshotOnly }, signal),
    );
  }

  /**
   * Checks and resolves the sources of a copy. They hold an application's files, so they become untrusted.
   *
   * @param allowsImport for an atomic snapshot, which gets all of the files from before an import or all from after it
   */
  async resolveSources<T extends Pick<LocalCopyPaths, "from" | "isResolved">>(
    directories: readonly T[],
    { allowsImport = false } = {},
  ): Promise<T[]> {
    const { paths } = this.#options;
    const resolved: T[] = [];
    for (const directory of directories) {
      if (!allowsImport) this.#users.throwIfLocked(directory.from, "import");
      await paths.check(directory.from);
      const { path: from, isResolved } = await paths.resolve(directory.from);
      await paths.distrust(from);
      resolved.push({ ...directory, from, isResolved });
    }
    return resolved;
  }

  /** Returns a path on the file system of the volume directory `name`. It is removed at the next kubelet start. */
  temporaryPathOf(name: string, purpose: string): string {
    const parent = dirname(this.pathOf("localSnapshots", name));
    return siblingPath(`${parent}/${purpose}-${name}`, "partial");
  }

  pathOf(kind: LocalStorageKind, name: string): string {
    return localPathOf(this.#options.directory, kind, name);
  }
}
