/**
 * Volumes of the built-in storage class, and their snapshots. A new volume's directory is created when its first pod
 * starts, and is never recreated. Controllers request copies, transfers and deletions through the kubelet API.
 */
import { dirname } from "node:path/posix";
import {
  isLocalVolume,
  isLocalVolumeUsed,
  isMountOnlyPod,
  isReplicatedDirectory,
  localDirectoryOf,
  type LocalStorageKind,
  localVolumeAnnotations,
  localVolumeNodeOf,
  mountRestrictionsOf,
  storageBytes,
  type VolumeCopyRequest,
  type VolumeTransferRequest,
} from "#api/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { parseDuration, repeat, Semaphore, untilAborted, type World } from "#lib/base/index.ts";
import { podsDirectoryOf, temporaryMountsDirectoryOf } from "../base.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import { DirectoryUsage } from "./directory-usage.ts";
import type { PodFreezeTracker } from "./freezes.ts";
import type { VolumePathGuard } from "./identity/path-guard.ts";
import type { VolumeInventory } from "./inventory.ts";
import { VolumeCopyTasks } from "./volume-copy-tasks.ts";
import {
  isStaleVolumeDirectory,
  localParentsOf,
  localStorageKinds,
  localPathOf,
  parseVolumeMetadata,
  siblingPath,
  type VolumeMetadata,
  volumeMetadataBytesMax,
} from "./local-directories.ts";
import type { PodStorage, VolumeConsumer } from "./pod-storage.ts";
import type { LocalCopyPaths, LocalVolumeRestore, ResolvePeer, VolumeArchiveRequest } from "./storage-host.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";
import type { VolumePool } from "./volume-pool.ts";

export interface LocalVolumesOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly nodeName: string;
  /** The kubelet's state directory. */
  readonly directory: string;
  readonly inventory: Pick<VolumeInventory, "publish" | "refresh">;
  readonly freezes: PodFreezeTracker;
  readonly pool: Pick<VolumePool, "open" | "reserve">;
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

const freezeMsDefault = 10_000;
const freezeMsMax = 10 * 60_000;
/**
 * How long another node's permission to read a volume lasts. The controller that moves the volume renews the permission
 * every few seconds.
 */
const readerMs = 60_000;
const poolCheckMs = 250;
/** Names no pod, because the pod may belong to another tenant. */
const unknownUsersMessage =
  'a pod from before the kubelet\'s restart may still use the volume; try again later, or run "agent status"';

export class LocalVolumes implements VolumePlugin {
  readonly #options: LocalVolumesOptions;
  readonly #copies: VolumeCopyTasks;
  readonly #countingTurn = new Semaphore(1);
  /** The one node that may fetch each volume, by directory name. */
  readonly #readers = new Map<string, { readonly nodeName: string; readonly untilMs: number }>();
  /** The paths of the volumes that are being imported or exported. */
  readonly #locks = new Map<string, VolumeArchiveRequest["direction"]>();
  #recovered: Promise<void> = Promise.resolve();

  constructor(options: LocalVolumesOptions) {
    this.#options = options;
    this.#copies = new VolumeCopyTasks(options.world);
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
    return request.persistent && isLocalVolume(request.persistent) ? this.#setUp(request) : undefined;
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
    return this.#published(await this.#copies.ask(to, { id: source, queue: "snapshots", sources: [source], run }));
  }

  /**
   * Makes one pass of a transfer from another node. Returns false if the pass has not finished yet and the caller
   * should poll again.
   */
  async receive(name: string, { from, sizeBytes, pass }: VolumeTransferRequest): Promise<boolean> {
    const { host, reachPeer } = this.#options;
    if (reachPeer === undefined) throw new Error("this node cannot fetch volumes from other nodes");
    const to = this.pathOf("localVolumes", name);
    const transfer = { to, sizeBytes, isLast: pass === "last" };
    const run = async (signal: AbortSignal): Promise<void> => {
      await this.#recovered;
      await this.#openPoolFor(name);
      await this.#options.paths.check(to);
      const full = new AbortController();
      using _guard = this.guardPool(name, full);
      const until = AbortSignal.any([signal, full.signal]);
      await host.storage.receiveLocal({ ...transfer, ...(await reachPeer(from)) }, until).catch((error: unknown) => {
        full.signal.throwIfAborted();
        throw error;
      });
    };
    return this.#published(await this.#copies.ask(to, { id: `pass ${pass}`, queue: "moves", run }));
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
      const parent = await host.storage.beginFill(fill);
      if (parent === undefined) return;
      try {
        await write(`${parent}/${fill.inner}`, until);
        if (label) await host.writeFile(siblingPath(path, "label"), JSON.stringify(label), 0o600);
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
    this.#throwIfLocked(path);
    if (direction === "import" && this.#copies.isRead(path))
      throw new Error("a backup, snapshot or clone of the volume is being made; try again later");
    this.#locks.set(path, direction);
    return { [Symbol.dispose]: () => void this.#locks.delete(path) };
  }

  /** Aborts a transfer of unknown size into the pool before it takes the space that the volumes in use need. */
  guardPool(name: string, transfer: AbortController): Disposable {
    const { world, pool } = this.#options;
    const check = () => pool.reserve(0).catch((error: unknown) => transfer.abort(error));
    const cancel = isReplicatedDirectory(name) ? repeat(world.clock, poolCheckMs, check) : undefined;
    return { [Symbol.dispose]: () => cancel?.() };
  }

  async #openPoolFor(name: string): Promise<void> {
    if (isReplicatedDirectory(name)) await this.#options.pool.open();
  }

  #throwIfLocked(path: string): void {
    if (this.#locks.has(path)) throw new Error(`an ${this.#locks.get(path)} of the volume is in progress`);
  }

  /**
   * Lets another node fetch the volume for the next minute. The result reports whether a local pod still uses the
   * volume. Rejects if that is not known, so that a move fails before it stops any pod.
   */
  async allowReader(name: string, nodeName: string): Promise<{ readonly isInUse: boolean }> {
    const path = this.pathOf("localVolumes", name);
    const isInUse =
      (await this.#hasUntrackedUser(path)) || this.#options.usersOf(path).length > 0 || this.#locks.has(path);
    const nowMs = this.#options.world.clock.monotonicMs();
    for (const [directory, { untilMs }] of this.#readers) if (untilMs < nowMs) this.#readers.delete(directory);
    this.#readers.set(name, { nodeName, untilMs: nowMs + readerMs });
    return { isInUse };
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

  mayRead(name: string, nodeName: string): boolean {
    const reader = this.#readers.get(name);
    return reader?.nodeName === nodeName && this.#options.world.clock.monotonicMs() <= reader.untilMs;
  }

  /** Serves a transfer request from the node that is fetching the volume. */
  send(name: string, request: Uint8Array, signal: AbortSignal): ReadableStream<Uint8Array> {
    return this.#options.host.storage.sendLocal(this.pathOf("localVolumes", name), request, signal);
  }

  /**
   * Removes a directory if it exists, after canceling any copy into it. Rejects while a pod or a copy is using the
   * directory.
   */
  async remove(kind: LocalStorageKind, name: string): Promise<void> {
    const { host, usersOf, inventory } = this.#options;
    const path = this.pathOf(kind, name);
    if (kind === "localVolumes") await this.throwIfUsersAreUnknown(path);
    const [user] = usersOf(path);
    if (user !== undefined)
      throw new Error(`the pod ${user.pod.metadata.namespace}/${user.pod.metadata.name} still uses ${name}`);
    if (this.#copies.isRead(path)) throw new Error(`a snapshot or clone of ${name} is still being made`);
    this.#throwIfLocked(path);
    await this.#copies.cancel(path);
    await this.#openPoolFor(name);
    await host.storage.removeLocal(path);
    await inventory.publish();
  }

  /** Call this before deleting or replacing a volume's files, because `usersOf` is incomplete after a restart. */
  async throwIfUsersAreUnknown(path: string): Promise<void> {
    if (await this.#hasUntrackedUser(path)) throw new Error(unknownUsersMessage);
  }

  /** Reports whether a pod that is in the API uses the volume without `usersOf` showing it. Rejects if that is not known. */
  async #hasUntrackedUser(path: string): Promise<boolean> {
    const untracked = await this.#options.untrackedClaims();
    if (untracked === undefined) throw new Error(unknownUsersMessage);
    if (untracked.length === 0) return false;
    const [claim] = await this.#claimsOf([path]);
    // Without a label, the files may belong to any claim.
    return claim === undefined ? (await this.#options.host.list(path)).length > 0 : untracked.includes(claim);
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

  /** Publishes the inventory before reporting completion, because the controller acts on the inventory immediately. */
  async #published(isComplete: boolean): Promise<boolean> {
    if (isComplete) await this.#options.inventory.publish();
    return isComplete;
  }

  async #copy(
    directories: readonly LocalCopyPaths[],
    signal: AbortSignal,
    { writers = [], isSnapshotOnly }: { readonly writers?: readonly Pod[]; readonly isSnapshotOnly?: true } = {},
  ): Promise<void> {
    const { host, events, freezes, usersOf, pendingUsersOf } = this.#options;
    const pending = await untilAborted(
      pendingUsersOf(await this.#claimsOf(directories.map(({ from }) => from))),
      signal,
    );
    await this.#recovered;
    const resolved = await this.resolveSources(directories, { allowsImport: isSnapshotOnly });
    const mounting = [...resolved.flatMap(({ from }) => usersOf(from)), ...pending];
    const others = writers.filter(({ metadata }) => !mounting.some(({ pod }) => pod.metadata.uid === metadata.uid));
    const users = [
      ...mounting.filter(({ pod, readOnly }) => !readOnly && !isMountOnlyPod(pod)),
      ...others.map((pod): VolumeConsumer => ({ pod, claim: undefined, readOnly: false })),
    ];
    const podUids = [...new Set(users.map(({ pod }) => pod.metadata.uid))];
    let endFreeze: (() => number) | undefined;
    const onFreeze = (isFrozen: boolean): void => {
      const frozenMs = endFreeze?.();
      endFreeze = isFrozen ? freezes.begin(podUids) : undefined;
      if (frozenMs === undefined || isSnapshotOnly) return;
      for (const { pod, claim } of users) {
        const what = claim ? `the claim ${claim.metadata.name}` : "a volume";
        const message = `The pod was frozen for ${Math.round(frozenMs)} ms, for a copy of ${what}`;
        events.pod(pod, "Normal", "Frozen", message);
      }
    };
    try {
      await host.storage.copyLocal(
        {
          directories: resolved,
          writers: { podUids, freezeMsMax: freezeLimitOf(users) },
          ...(isSnapshotOnly && { isSnapshotOnly }),
        },
        { signal, onFreeze },
      );
    } finally {
      onFreeze(false);
    }
  }

  /** Returns the claims that the directories were last mounted for, as `namespace/name`. */
  async #claimsOf(paths: readonly string[]): Promise<readonly string[]> {
    const { host, directory } = this.#options;
    const volumes = paths.filter((path) => localParentsOf(directory, "localVolumes").includes(dirname(path)));
    const labels = volumes.map((path) => host.readFile(siblingPath(path, "label"), volumeMetadataBytesMax));
    return (await Promise.all(labels)).flatMap((label) => parseVolumeMetadata(label).claim ?? []);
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
      if (!allowsImport && this.#locks.get(directory.from) === "import") this.#throwIfLocked(directory.from);
      await paths.check(directory.from);
      const { path: from, isResolved } = await paths.resolve(directory.from);
      await paths.distrust(from);
      resolved.push({ ...directory, from, isResolved });
    }
    return resolved;
  }

  async #setUp({ pod, persistent, readOnly }: VolumeRequest): Promise<ReadyVolume> {
    const { world, host, events, nodeName, inventory } = this.#options;
    const volume = persistent!;
    const name = JSON.stringify(volume.metadata.name);
    if (volume.spec.volumeMode === "Block") throw new Error("local volumes cannot have volumeMode Block");
    const [restriction] = mountRestrictionsOf(volume.spec.mountOptions);
    if (restriction) throw new Error(`local volumes do not support the mount option ${restriction}`);
    if (volume.metadata.annotations?.[localVolumeAnnotations.moving]) throw new Error(`volume ${name} is being moved`);
    const owner = localVolumeNodeOf(volume);
    if (owner !== "" && owner !== nodeName) throw new Error(`volume ${name} is on node ${owner}`);
    const path = this.pathOf("localVolumes", localDirectoryOf(volume));
    if (!isMountOnlyPod(pod)) this.#throwIfLocked(path);
    await this.#openPoolFor(localDirectoryOf(volume));
    await this.#options.paths.admit(pod, path);
    let sizeBytes = 0;
    const prepare = async (latest: PersistentVolume) => {
      sizeBytes = storageBytes(latest.spec.capacity);
      const mayCreate = !isLocalVolumeUsed(latest) && !this.#options.isOffline?.();
      const state = await host.storage.prepareLocal(path, { sizeBytes, mayCreate });
      if (state === undefined) {
        void inventory.refresh();
        throw new Error(
          `the files of volume ${name} are missing on this node (${path}); run "agent status" for next steps`,
        );
      }
      await this.#label(path, pod, latest);
      void inventory.refresh();
      return state;
    };
    const { isNew, unlimited } = await prepare(volume);
    if (isNew && unlimited !== undefined) {
      events.pod(pod, "Normal", "VolumeSizeNotEnforced", `The size of volume ${name} is not enforced: ${unlimited}`);
    }
    const expand = async (latest: PersistentVolume) => {
      await prepare(latest);
    };
    const directory = new DirectoryUsage({ world, host, path, turn: this.#countingTurn });
    return {
      path,
      readOnly,
      appliesFsGroup: true,
      isInDataDirectory: true,
      usage: () => directory.read(sizeBytes),
      expand,
    };
  }

  /** Ignores errors, such as a full disk, because the pod can start without the label. */
  async #label(path: string, { metadata }: Pod, { spec }: PersistentVolume): Promise<void> {
    const { host, world } = this.#options;
    const label = {
      claim: `${metadata.namespace}/${spec.claimRef!.name}`,
      capacityBytes: storageBytes(spec.capacity),
    };
    const file = siblingPath(path, "label");
    const text = JSON.stringify(label);
    try {
      if (new TextDecoder().decode(await host.readFile(file)) !== text) await host.writeFile(file, text, 0o600);
    } catch (error) {
      world.log.debug("failed to write a volume label", { path, error });
    }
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

/**
 * Reads the freeze timeout from the claim's annotation, or from the pod's annotation if there is no claim. Throws if
 * the timeout is invalid or too long.
 */
function freezeLimitOf(users: readonly VolumeConsumer[]): number {
  const text = (users[0]?.claim ?? users[0]?.pod)?.metadata.annotations?.[localVolumeAnnotations.freezeTimeout];
  const limitMs = text === undefined ? freezeMsDefault : parseDuration(text);
  if (limitMs !== undefined && limitMs > 0 && limitMs <= freezeMsMax) return limitMs;
  throw new Error(
    `the annotation ${localVolumeAnnotations.freezeTimeout} must be a duration of at most 10m, such as 30s`,
  );
}
