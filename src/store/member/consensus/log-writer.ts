/** Serializes operations on the log and reserves disk space for them. */
import { assert } from "#lib/base/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import type { Entry } from "#store/raft/index.ts";
import { isDiskFullError } from "../log/disk.ts";
import type { SpaceReserve } from "../log/space-reserve.ts";
import { encodeConfiguration, entryOverheadBytes } from "../log/wal.ts";
import type { Wal } from "../log/wal.ts";
import { spaceReserveRefillMs, diskFullRetryMs } from "./timing.ts";

/**
 * Which writes a single member accepts. On a full disk it uses its reserve, at first for updates and deletions, and
 * finally for deletions only.
 */
export type AcceptedWrites = "all" | "changes" | "deletions";

export interface LogWriterOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly wal: Wal;
  readonly reserve: SpaceReserve | undefined;
  readonly isClosed: () => boolean;
  /** Called after each operation. */
  readonly onDone: () => void;
  /** Called when an operation fails. After that, it is unknown what is durable. */
  readonly onFailed: (error: unknown) => void;
}

export class LogWriter {
  readonly #options: LogWriterOptions;
  #isBusy = false;
  /** A Raft write that is waiting for the log to grow or drop segments. */
  #next: (() => Promise<void>) | undefined;
  #isOutOfSpace = false;
  #cancelFill: Cancel | undefined;

  constructor(options: LogWriterOptions) {
    this.#options = options;
    this.#fillReserveLater();
  }

  get acceptedWrites(): AcceptedWrites {
    const { reserve, wal } = this.#options;
    if (!this.#isOutOfSpace || reserve === undefined) return "all";
    return wal.availableBytes * 4 < reserve.sizeBytes ? "deletions" : "changes";
  }

  /** Cancels the background refill of the reserve. */
  stop(): void {
    this.#cancelFill?.();
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Whether a space reservation has failed and the reserve has not been refilled since. */
  get isOutOfSpace(): boolean {
    return this.#isOutOfSpace;
  }

  /** Runs an operation on the log after the current one. */
  run(operation: () => Promise<void>): void {
    if (this.#isBusy) {
      assert(this.#next === undefined, "consensus: one write at a time");
      this.#next = operation;
      return;
    }
    this.#isBusy = true;
    operation().then(() => {
      this.#isBusy = false;
      const next = this.#next;
      this.#next = undefined;
      if (next !== undefined) this.run(next);
      this.#options.onDone();
    }, this.#options.onFailed);
  }

  /** Rejects with DiskError `NoSpace` when the disk is full. */
  async reserve(bytes: number): Promise<void> {
    const { wal, reserve, world } = this.#options;
    for (;;) {
      try {
        await wal.reserve(bytes);
        this.#isOutOfSpace &&= reserve !== undefined;
        return;
      } catch (error) {
        if (!isDiskFullError(error)) throw error;
        if (!this.#isOutOfSpace) world.log.warn("the disk is full; the log is using its reserved space");
        let isExtended: boolean | undefined;
        try {
          isExtended = await reserve?.take((path) => wal.continueIn(path));
        } finally {
          // Set the flag only now, because from here on the log's free space decides which writes are accepted.
          this.#isOutOfSpace = true;
          this.#fillReserveLater();
        }
        if (!isExtended) throw error;
      }
    }
  }

  #fillReserveLater(): void {
    const { reserve, world, isClosed } = this.#options;
    if (reserve === undefined || this.#cancelFill !== undefined) return;
    const fill = async () => {
      const isFull = await reserve.fill().catch((error: unknown) => {
        world.log.warn("failed to allocate the log's disk reserve", { error });
        return false;
      });
      if (isFull) this.#isOutOfSpace = false;
      this.#cancelFill = undefined;
      if (!isFull && !isClosed()) this.#fillReserveLater();
    };
    this.#cancelFill = world.clock.after(spaceReserveRefillMs, () => void fill());
  }

  /**
   * Waits until the entries fit on disk. A follower cannot reject the leader's entries, so with a full disk it responds
   * to heartbeats but acknowledges nothing.
   */
  async waitForSpace(entries: readonly Entry[]): Promise<void> {
    const { wal, world, isClosed } = this.#options;
    let bytes = 0;
    for (const { data, configuration } of entries) {
      bytes += data.length + entryOverheadBytes;
      if (configuration !== undefined) bytes += encodeConfiguration(configuration).length;
    }
    for (let isWaiting = false; !wal.hasSpaceFor(bytes) && !isClosed(); isWaiting = true) {
      try {
        await this.reserve(bytes);
      } catch (error) {
        if (!isDiskFullError(error)) throw error;
        if (entries.length === 0 && wal.hasSpareSpace) return;
        if (!isWaiting) world.log.warn("no disk space for the log; waiting for free space");
        await new Promise<void>((resolve) => world.clock.after(diskFullRetryMs, resolve));
      }
    }
  }

  /** Starts a new segment, unless the disk is full. */
  async rotate(): Promise<void> {
    try {
      await this.#options.wal.rotate();
    } catch (error) {
      if (!isDiskFullError(error)) throw error;
    }
  }

  /** Drops segments that a snapshot covers. On a full disk, their space goes to the reserve instead of new segments. */
  async dropUpTo(index: number): Promise<void> {
    try {
      await this.#options.wal.dropUpTo(index, { recycles: !this.#isOutOfSpace });
    } catch (error) {
      // With no space for a new segment, the current one stays in use. The next snapshot retries.
      if (!isDiskFullError(error)) throw error;
    }
  }
}
