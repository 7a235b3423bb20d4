/** Opens the btrfs pool of replicated volumes on first use, and grows it before it is full. */
import { basename } from "node:path/posix";
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Cancel, errorMessage, formatBytes, repeat, Semaphore, type World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import { poolPathsOf } from "./local-directories.ts";
import type { PoolPaths } from "./storage-host.ts";

export interface VolumePoolOptions {
  readonly world: World;
  readonly host: KubeletHost;
  /** The kubelet's state directory. */
  readonly directory: string;
}

const checkMs = 250;
const retryMs = 15_000;
/** More than pods write to the page cache while the pool grows, and enough for btrfs to allocate a chunk. */
const freeBytesMin = 2 ** 30;
/** Copies leave this much to the volumes that are in use. */
const volumeReserveBytes = 2 ** 29;

export class PoolFullError extends Error {
  override readonly name = "PoolFullError";
}

export class VolumePool {
  readonly paths: PoolPaths;
  readonly #options: VolumePoolOptions;
  #opened: Promise<void> | undefined;
  #cancel: Cancel | undefined;
  readonly #turn = new Semaphore(1);
  #hasImage = false;
  #isStopped = false;
  #mountFailure: string | undefined;
  #failure: { readonly detail: string; readonly retryAtMs: number } | undefined;

  constructor(options: VolumePoolOptions) {
    this.#options = options;
    this.paths = poolPathsOf(options.directory);
  }

  get problems(): readonly ComponentProblem[] {
    if (this.#mountFailure !== undefined) return [{ code: "VolumePoolNotMounted", detail: this.#mountFailure }];
    return this.#failure ? [{ code: "VolumePoolFull", detail: this.#failure.detail }] : [];
  }

  /** Call this before any access to the pool. A rejection says why this node can have no pool. */
  open(): Promise<void> {
    const { world, host } = this.#options;
    return (this.#opened ??= host.storage.openPool(this.paths).then(
      (hasImage) => {
        this.#hasImage = hasImage;
        this.#mountFailure = undefined;
        this.#cancel?.();
        if (hasImage && !this.#isStopped) this.#cancel = repeat(world.clock, checkMs, () => this.#growFor(0));
      },
      (error: unknown) => {
        this.#opened = undefined;
        throw error;
      },
    ));
  }

  /** Makes room for `bytes` of a copy, or rejects. Cheap while the pool has enough free space. */
  async reserve(bytes: number): Promise<void> {
    await this.open();
    if (this.#hasImage) await this.#growFor(bytes);
    const freeBytes = Math.max(0, this.#options.host.storage.poolFreeBytes(this.paths));
    if (freeBytes - bytes < volumeReserveBytes)
      throw new PoolFullError(
        `the pool of replicated volumes has only ${formatBytes(freeBytes)} free; free up space on its disk`,
      );
  }

  /** Mounts an existing pool, so that its volumes do not count as missing. Never rejects, and retries until it succeeds. */
  async reopen(): Promise<void> {
    const { world, host, directory } = this.#options;
    if (!(await host.list(directory)).includes(basename(this.paths.image))) return;
    const mount = (): Promise<void> =>
      this.open().catch((error: unknown) => {
        this.#mountFailure = errorMessage(error);
        if (!this.#isStopped) this.#cancel = world.clock.after(retryMs, () => void mount());
      });
    await mount();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  /** Never rejects. A failure is a problem only if the volumes that are in use run short of space. */
  #growFor(bytes: number): Promise<void> {
    const { world, host } = this.#options;
    return this.#turn.run(async () => {
      try {
        const missingBytes = bytes + freeBytesMin - host.storage.poolFreeBytes(this.paths);
        if (missingBytes > 0) {
          if (this.#failure && world.clock.monotonicMs() < this.#failure.retryAtMs) return;
          await host.storage.growPool(this.paths, Math.ceil(missingBytes / freeBytesMin) * freeBytesMin);
        }
        this.#failure = undefined;
      } catch (error) {
        // The first message is kept, because its figures would change the Node's status on each attempt.
        const retryAtMs = world.clock.monotonicMs() + retryMs;
        if (bytes === 0) this.#failure = { detail: this.#failure?.detail ?? errorMessage(error), retryAtMs };
      }
    });
  }
}
