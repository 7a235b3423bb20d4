/** Opens the btrfs pool of replicated volumes on first use, keeps it at the right size, and watches its health. */
import { basename } from "node:path/posix";
import pLimit from "p-limit";
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Cancel, errorMessage, formatBytes, raceTimeout, repeat, type World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import { isVolumeDirectoryName, localDirectories, poolPathsOf } from "./local-directories.ts";
import type { VolumeConsumer } from "./pod-storage.ts";
import {
  damageProblemsOf,
  describeDamage,
  describePoolFault,
  type PoolFault,
  poolProblemsOf,
  type PoolVolume,
} from "./pool-problems.ts";
import { PoolScrubber } from "./pool-scrubber.ts";
import {
  extendSparePeriod,
  hasRoomForScrub,
  isShrinking,
  planPoolShrink,
  planPoolSize,
  poolBytesMin,
  poolRoomOf,
  type SparePeriod,
} from "./pool-size.ts";
import type { PoolPaths, PoolResize, PoolState } from "./storage-host.ts";
import { VolumeLabels } from "./volume-labels.ts";

export interface VolumePoolOptions {
  readonly world: World;
  readonly host: KubeletHost;
  /** The kubelet's state directory. */
  readonly directory: string;
  /** Returns the pods for which a directory is set up. */
  readonly usersOf: (path: string) => readonly VolumeConsumer[];
  readonly onDamage?: () => void;
  /** Frees space below `path` for a copy, and returns whether it has freed any. */
  readonly makeRoom?: (path: string, missingBytes: number, purpose: string) => Promise<boolean>;
}

export interface PoolCheck {
  readonly problems: readonly ComponentProblem[];
  /** False if the scrub has not finished in time. It continues. */
  readonly isComplete: boolean;
}

/** What the kubelet's extensions may do with the pool. */
export type SharedVolumePool = Pick<
  VolumePool,
  "open" | "paths" | "reserve" | "fault" | "isReadable" | "damaged" | "findDamaged" | "scrub"
>;

/** An image must grow faster than pods write. */
const checkMs = { image: 250, directory: 2_000 };
const listMs = 15_000;
const retryMs = 15_000;
/** Space that was freed may be needed again soon, so the pool keeps it this long. */
const shrinkDelayMs = 60_000;
const shrinkRetryMs = 10 * 60_000;
/** Copies leave this much to the volumes that are in use. */
const volumeReserveBytes = 2 ** 29;
/** A volume that is over its claim leaves this much, so that it stops no copies. */
const claimReserveBytes = volumeReserveBytes + 2 ** 27;
const fullBytes = 2 ** 28;
/** Writes fail for good, and not in passing, if they have failed this long without a pause. */
const failing = { msMin: 5_000, pauseMsMax: 60_000 };

export class PoolFullError extends Error {
  override readonly name = "PoolFullError";
}

export class VolumePool {
  readonly paths: PoolPaths;
  readonly #options: VolumePoolOptions;
  readonly #scrubber: PoolScrubber;
  readonly #turn = pLimit(1);
  readonly #mounted = pLimit(1);
  #opened: Promise<void> | undefined;
  #cancels: readonly Cancel[] = [];
  #isStopped = false;
  #state: PoolState | undefined;
  #volumes: readonly PoolVolume[] = [];
  /** A disk that compresses does not allocate what it is asked to. */
  #backedBytes = 0;
  #failedWrites: { readonly firstMs: number; readonly lastMs: number } | undefined;
  #mountFailure: string | undefined;
  #stateFailure: string | undefined;
  #growthFailure: { readonly message: string; readonly retryAtMs: number } | undefined;
  #remountFailure: { readonly message: string; readonly retryAtMs: number } | undefined;
  #spare: SparePeriod | undefined;
  #shrinkRetryAtMs = 0;
  #resizedAtMs = -Infinity;
  #isShrinking = false;
  #isAdjusting = false;

  constructor(options: VolumePoolOptions) {
    this.#options = options;
    this.paths = poolPathsOf(options.directory);
    this.#scrubber = new PoolScrubber({
      ...options,
      paths: this.paths,
      hasRoom: () => hasRoomForScrub(this.#state?.image, this.#roomBytes),
    });
  }

  /** Why the volumes in the pool cannot be written now. */
  get fault(): string | undefined {
    const fault = this.#fault;
    return fault && describePoolFault(fault);
  }

  /** False if the pool's files may be missing, outdated or slow to read. */
  get isReadable(): boolean {
    return (this.#fault?.type ?? "full") === "full";
  }

  /** The subvolumes that have unreadable files. It takes a few seconds to notice new and deleted ones. */
  get damaged(): readonly string[] {
    return [...this.#scrubber.damage.keys()];
  }

  get problems(): readonly ComponentProblem[] {
    const { usersOf } = this.#options;
    const isNearlyFull = this.#roomBytes < volumeReserveBytes;
    return poolProblemsOf({
      paths: this.paths,
      hasImage: this.#state?.image !== undefined,
      fault: this.#fault ?? (isNearlyFull ? { type: "full", cause: this.#growthFailure?.message } : undefined),
      volumes: this.#volumes.map((volume) => ({ ...volume, pods: usersOf(volume.path).map(({ pod }) => pod) })),
    });
  }

  /** Call this before any access to the pool. A rejection says why this node can have no pool. */
  open(): Promise<void> {
    return (this.#opened ??= this.#open().catch((error: unknown) => {
      this.#opened = undefined;
      throw error;
    }));
  }

  /** Mounts an existing pool, so that its volumes do not count as missing. Never rejects, and retries until it succeeds. */
  async reopen(): Promise<void> {
    const { world, host, directory } = this.#options;
    const hasImage = (await host.list(directory)).includes(basename(this.paths.image));
    if (!hasImage && (await host.list(this.paths.root)).length === 0) return;
    const mount = (): Promise<void> =>
      this.open().catch((error: unknown) => {
        if (hasImage) this.#mountFailure = errorMessage(error);
        if (!this.#isStopped) this.#cancels = [world.clock.after(retryMs, () => void mount())];
      });
    await mount();
  }

  /** Makes room for `bytes` of a copy, or rejects. Cheap while the pool has enough free space. */
  async reserve(bytes: number): Promise<void> {
    await this.open();
    await this.#turn(() => this.#resizeFor(bytes));
    const missingBytes = bytes + volumeReserveBytes - this.#roomBytes;
    if (missingBytes > 0 && (await this.#options.makeRoom?.(this.paths.root, missingBytes, "a copy of a volume")))
      await this.#turn(() => this.#resizeFor(bytes));
    if (this.#roomBytes - bytes < volumeReserveBytes)
      throw new PoolFullError(
        `the pool of replicated volumes has only ${formatBytes(Math.max(0, this.#roomBytes))} free; free up space on its disk`,
      );
  }

  /**
   * Lets each claim use its whole size at once, as far as the disk has room. Call it after a volume's label has got its
   * size, and before a pod starts. Rejects while the pool is read-only, because a pod would keep it from recovering.
   */
  async fit(): Promise<void> {
    await this.open();
    await this.#listVolumes();
    await this.#turn(() => this.#resizeFor(0));
    if (this.#state?.isReadOnly) throw new Error(`${this.fault}; run "agent status" for next steps`);
  }

  /** Returns what volumes may still write beyond their claims. Infinite without a pool. */
  measureSpareBytes(): number {
    if (this.#state) this.#observe();
    return this.#roomBytes - claimReserveBytes;
  }

  /** On the monotonic clock. Infinite during a resize. */
  get resizedAtMs(): number {
    return this.#resizedAtMs;
  }

  /** A directory on the disk that the pool takes its space from. */
  get diskPath(): string {
    return this.#state?.image ? this.#options.directory : this.paths.root;
  }

  /** Whether freeing files in the pool can return space to its disk. */
  get canShrink(): boolean {
    return (this.#state?.image?.backedBytes ?? Infinity) > poolBytesMin;
  }

  /** Returns the unused space to the disk without the usual delay. Never rejects. */
  async shrinkNow(): Promise<void> {
    if (!this.#state?.image) return;
    while (await this.#turn(() => this.#shrink(0)));
  }

  /** Verifies all data in the pool, and updates `damaged`. Rejects if the pool is read-only. */
  async scrub(): Promise<void> {
    await this.open();
    await this.#scrubber.scrub();
    await this.#listVolumes();
  }

  /** Scrubs the pool for `agent check`. Returns undefined if this node has none. */
  async check(timeMsMax: number): Promise<PoolCheck | undefined> {
    if (this.#state) this.#observe();
    else if (this.#mountFailure === undefined) return undefined;
    const canScrub = this.#state !== undefined && !this.#state.isReadOnly && this.#stateFailure === undefined;
    const isComplete =
      !canScrub ||
      (await raceTimeout(this.#options.world.clock, timeMsMax, { result: this.scrub().then(() => true), late: false }));
    return { problems: [...this.problems, ...damageProblemsOf(this.#volumes, this.#scrubber.damage)], isComplete };
  }

  /** Names the unreadable files in a subvolume. */
  damageOf(path: string): string | undefined {
    const files = this.#scrubber.damage.get(path);
    return files && describeDamage(files);
  }

  /** The pool is not mounted again during `action`, which would find it empty. */
  whileMounted<T>(action: () => Promise<T>): Promise<T> {
    return this.#mounted(action);
  }

  /** Like `damaged`, but exact for the subvolumes that exist at the call. Free while no damage is known. */
  async findDamaged(): Promise<readonly string[]> {
    await this.#scrubber.follow();
    return this.damaged;
  }

  stop(): void {
    this.#isStopped = true;
    this.#scrubber.stop();
    for (const cancel of this.#cancels) cancel();
  }

  get #fault(): PoolFault | undefined {
    if (this.#mountFailure !== undefined) return { type: "unmounted", cause: this.#mountFailure };
    if (this.#stateFailure !== undefined) return { type: "failing", cause: this.#stateFailure };
    if (this.#state?.isReadOnly) return { type: "readOnly", cause: this.#remountFailure?.message };
    const { firstMs = 0, lastMs = 0 } = this.#failedWrites ?? {};
    if (lastMs - firstMs >= failing.msMin) return { type: "failing", cause: "its disk keeps refusing writes" };
    return this.#roomBytes < fullBytes ? { type: "full", cause: this.#growthFailure?.message } : undefined;
  }

  get #roomBytes(): number {
    const { image, freeBytes = Infinity } = this.#state ?? {};
    if (image === undefined) return freeBytes;
    return Math.min(poolRoomOf(image, freeBytes), this.#growthFailure ? freeBytes : Infinity);
  }

  async #open(): Promise<void> {
    const { world, host } = this.#options;
    const hasImage = await host.storage.openPool(this.paths);
    this.#mountFailure = undefined;
    await this.#scrubber.load();
    await this.#listVolumes();
    this.#observe();
    for (const cancel of this.#cancels) cancel();
    if (this.#isStopped) return;
    this.#cancels = [
      repeat(world.clock, hasImage ? checkMs.image : checkMs.directory, () => this.#check()),
      repeat(world.clock, listMs, () => this.#listVolumes()),
    ];
  }

  /** A resize can hang with its disk, so the next check does not wait for it. */
  #check(): void {
    const state = this.#observe();
    if (state && !state.isReadOnly) this.#scrubber.poll(state.errors);
    if (!state?.image || this.#isAdjusting) return;
    this.#isAdjusting = true;
    const adjust = async (): Promise<void> => {
      if (state.isReadOnly) return this.#remount();
      if (!(await this.#resizeFor(0))) await this.#shrink(shrinkDelayMs);
    };
    void this.#turn(adjust).finally(() => (this.#isAdjusting = false));
  }

  #observe(): PoolState | undefined {
    const { world, host } = this.#options;
    const nowMs = world.clock.monotonicMs();
    try {
      const latest = host.storage.poolState(this.paths);
      // While btrfs shrinks, it counts all that it gives up as used.
      const { image, freeBytes } = this.#isShrinking ? this.#state! : latest;
      const state = { ...latest, freeBytes };
      if (state.writeErrors > (this.#state?.writeErrors ?? Infinity))
        this.#failedWrites = { firstMs: this.#failedWrites?.firstMs ?? nowMs, lastMs: nowMs };
      else if (nowMs - (this.#failedWrites?.lastMs ?? 0) > failing.pauseMsMax) this.#failedWrites = undefined;
      this.#stateFailure = undefined;
      const backedBytes = Math.max(image?.backedBytes ?? 0, this.#backedBytes);
      return (this.#state = { ...state, image: image && { ...image, backedBytes } });
    } catch (error) {
      this.#stateFailure = errorMessage(error);
      return undefined;
    }
  }

  /** Never rejects. Keeps the previous list while the pool cannot be read. */
  async #listVolumes(): Promise<void> {
    const { world, host } = this.#options;
    const labels = new VolumeLabels(this.#options);
    const parent = `${this.paths.root}/${localDirectories.localVolumes}`;
    try {
      const paths = (await host.list(parent)).filter(isVolumeDirectoryName).map((name) => `${parent}/${name}`);
      this.#volumes = await Promise.all(
        paths.toSorted().map(async (path) => ({ path, label: await labels.read(path) })),
      );
    } catch (error) {
      world.log.debug("failed to list the volumes in the pool", { error });
    }
  }

  #demandOf({ freeBytes }: PoolState, wantedBytes: number) {
    const promised = this.#volumes.filter(({ label }) => label.deletedAt === undefined);
    const promisedBytes = promised.reduce((sum, { label }) => sum + (label.capacityBytes ?? 0), 0);
    return { freeBytes, wantedBytes, promisedBytes };
  }

  /** Never rejects. Returns whether the pool needed another size. */
  async #resizeFor(bytes: number): Promise<boolean> {
    const { clock } = this.#options.world;
    const state = this.#observe();
    const size = state?.image && !state.isReadOnly && planPoolSize(state.image, this.#demandOf(state, bytes));
    if (size && clock.monotonicMs() < (this.#growthFailure?.retryAtMs ?? 0)) return true;
    try {
      if (size) await this.#resize(size);
      this.#growthFailure = undefined;
    } catch (error) {
      // The first message is kept, because its figures would change the Node's status on each attempt.
      const message = this.#growthFailure?.message ?? errorMessage(error);
      this.#growthFailure = { message, retryAtMs: clock.monotonicMs() + retryMs };
    }
    if (size && size.backedBytes > state.image.backedBytes) this.#spare = undefined;
    return Boolean(size);
  }

  /** Never rejects. Returns whether the image has become smaller. */
  async #shrink(delayMs: number): Promise<boolean> {
    const { clock, log } = this.#options.world;
    const nowMs = clock.monotonicMs();
    const state = this.#observe();
    if (!state?.image || state.isReadOnly || nowMs < this.#shrinkRetryAtMs) return false;
    const size = planPoolShrink(state.image, this.#demandOf(state, 0));
    this.#spare = size && extendSparePeriod(this.#spare, state.image.sizeBytes - state.freeBytes, nowMs);
    if (!size || nowMs - this.#spare!.sinceMs < delayMs) return false;
    await this.#resize(size).catch((error: unknown) => {
      log.warn("failed to return the pool's free space to the disk", { error });
    });
    const hasShrunk = this.#state!.image!.backedBytes < state.image.backedBytes;
    if (!hasShrunk) this.#shrinkRetryAtMs = clock.monotonicMs() + shrinkRetryMs;
    return hasShrunk;
  }

  async #resize(size: PoolResize): Promise<void> {
    this.#isShrinking = isShrinking(this.#state!.image!, size);
    this.#backedBytes = 0;
    this.#resizedAtMs = Infinity;
    try {
      await this.#options.host.storage.resizePool(this.paths, size);
      this.#backedBytes = size.backedBytes;
    } finally {
      this.#isShrinking = false;
      this.#resizedAtMs = this.#options.world.clock.monotonicMs();
      this.#observe();
    }
  }

  /** Never rejects. `open` waits meanwhile, so that nothing is written to the empty mount point. */
  async #remount(): Promise<void> {
    const { world, host, usersOf } = this.#options;
    if (this.#volumes.some(({ path }) => usersOf(path).length > 0)) {
      this.#remountFailure = undefined;
      return;
    }
    if (world.clock.monotonicMs() < (this.#remountFailure?.retryAtMs ?? 0)) return;
    await (this.#opened = this.whileMounted(() => host.storage.remountPool(this.paths)).then(
      () => {
        world.log.info("mounted the pool again after an error");
        this.#remountFailure = this.#failedWrites = undefined;
      },
      (error: unknown) => {
        this.#remountFailure = { message: errorMessage(error), retryAtMs: world.clock.monotonicMs() + retryMs };
      },
    ));
    if (this.#observe()) return;
    // Nothing is mounted any more.
    for (const cancel of this.#cancels) cancel();
    this.#opened = undefined;
    await this.reopen();
  }
}
