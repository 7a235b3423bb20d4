/**
 * A list that stays in sync with the API server. Unlike an informer, it publishes each page as it arrives and reports
 * errors, because a user is waiting.
 */
import { ApiError, keyOf, type KubeList, type KubeObject, type WatchEventType } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { backoffMs, type Cancel, type Clock, type Random, sleep } from "#lib/base/index.ts";

export interface ListState<T> {
  readonly items: readonly T[];
  /** False until the last page has arrived. */
  readonly isComplete: boolean;
  /** Why the items are missing or stale. */
  readonly error?: unknown;
}

export const loadingListState: ListState<never> = { items: [], isComplete: false };

export interface ListEvent<T> {
  readonly type: WatchEventType;
  readonly object: T | Status;
}

export type ListQueryParams = Readonly<Record<string, string>>;

export interface ListSource<T extends KubeObject> {
  list(query: ListQueryParams, signal: AbortSignal): Promise<KubeList<T>>;
  /** Resolves when the server closes the watch, and rejects if it cannot be opened. Absent for historical lists. */
  watch?(query: ListQueryParams, signal: AbortSignal, onEvent: (event: ListEvent<T>) => void): Promise<void>;
}

/** Enough to fill a screen, and small enough to load quickly. */
const firstPageSize = 100;
const pageSize = 2_500;
/** Minimum interval between updates, so that scrolling stays smooth in a busy cluster. */
export const publishPeriodMs = 400;
interface ListWorld {
  readonly clock: Clock;
  readonly random: Pick<Random, "float">;
}

const watchSeconds = 300;
const backoff = { initialMs: 250, maxMs: 8_000 };

export class LiveList<T extends KubeObject> {
  readonly #source: ListSource<T>;
  readonly #clock: Clock;
  readonly #random: Pick<Random, "float">;
  readonly #publish: (state: ListState<T>) => void;
  readonly #stopped = new AbortController();
  #objects = new Map<string, T>();
  /** Undefined if a relist is needed. */
  #resourceVersion: string | undefined;
  #isComplete = false;
  #error: unknown;
  #cancelPause: Cancel | undefined;
  #hasChanged = false;

  constructor(source: ListSource<T>, { clock, random }: ListWorld, publish: (state: ListState<T>) => void) {
    this.#source = source;
    this.#clock = clock;
    this.#random = random;
    this.#publish = publish;
    void this.#run();
  }

  stop(): void {
    this.#stopped.abort();
    this.#cancelPause?.();
  }

  /**
   * A rejected watch is not reported: browsers hide the reason, but the next list request reveals it. If lists work and
   * watches do not, this falls back to polling every few seconds.
   */
  async #run(): Promise<void> {
    for (let failures = 0; !this.#stopped.signal.aborted;) {
      if (this.#resourceVersion === undefined) await this.#list().catch((error: unknown) => this.#fail(error));
      if (this.#source.watch === undefined) return;
      const hasWatched =
        this.#error === undefined &&
        (await this.#watch().then(
          () => true,
          () => false,
        ));
      if (!hasWatched) this.#resourceVersion = undefined;
      failures = hasWatched ? 0 : failures + 1;
      await sleep(this.#clock, isNonRetryableError(this.#error) ? 60_000 : backoffMs(backoff, failures, this.#random));
    }
  }

  #fail(error: unknown): void {
    this.#error = error;
    // Clear the items, so that the user stops seeing data after losing permission.
    if (isNonRetryableError(error)) this.#objects = new Map();
    this.#changed();
  }

  /** The first list is shown page by page. A relist replaces the old list only when it is complete. */
  async #list(): Promise<void> {
    const objects = new Map<string, T>();
    if (!this.#isComplete) this.#objects = objects;
    let query: ListQueryParams = { limit: String(firstPageSize) };
    for (;;) {
      const { items, metadata } = await this.#source.list(query, this.#stopped.signal);
      for (const item of items) objects.set(keyOf(item), slim(item));
      this.#resourceVersion = metadata.resourceVersion ?? "";
      if (!metadata.continue) break;
      if (!this.#isComplete) this.#changed();
      query = { limit: String(pageSize), continue: metadata.continue };
    }
    this.#objects = objects;
    this.#isComplete = true;
    this.#error = undefined;
    this.#changed();
  }

  async #watch(): Promise<void> {
    const query = {
      watch: "true",
      allowWatchBookmarks: "true",
      resourceVersion: this.#resourceVersion ?? "",
      timeoutSeconds: String(watchSeconds),
    };
    // A connection that outlives its timeout is dead, for example after the computer was suspended.
    const overdue = new AbortController();
    const cancel = this.#clock.after((watchSeconds + 15) * 1000, () => overdue.abort());
    const signal = AbortSignal.any([this.#stopped.signal, overdue.signal]);
    await this.#source.watch!(query, signal, (event) => this.#apply(event)).finally(cancel);
  }

  #apply({ type, object }: ListEvent<T>): void {
    if (type === "ERROR") {
      this.#resourceVersion = undefined;
      return;
    }
    const item = object as T;
    this.#resourceVersion = item.metadata.resourceVersion;
    if (type === "BOOKMARK") return;
    if (type === "DELETED") this.#objects.delete(keyOf(item));
    else this.#objects.set(keyOf(item), slim(item));
    this.#changed();
  }

  #changed(): void {
    this.#hasChanged = this.#cancelPause !== undefined;
    if (this.#hasChanged || this.#stopped.signal.aborted) return;
    this.#publish({ items: [...this.#objects.values()], isComplete: this.#isComplete, error: this.#error });
    this.#cancelPause = this.#clock.after(publishPeriodMs, () => {
      this.#cancelPause = undefined;
      if (this.#hasChanged) this.#changed();
    });
  }
}

/** Returns true for errors that a retry would not fix. */
export const isNonRetryableError = (error: unknown): boolean =>
  error instanceof ApiError && [400, 403, 404].includes(error.code);

/** Drops managedFields, which make up half of a typical object and are never shown in lists. */
function slim<T extends KubeObject>(object: T): T {
  if (object.metadata.managedFields) object.metadata.managedFields = undefined;
  return object;
}
