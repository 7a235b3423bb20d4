/** The interface that a store must implement for the storage suite, and test helpers. */
import type { Cancel, Clock, Logger, World } from "#lib/base/index.ts";
import { mulberry32 } from "#lib/base/fake-world.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type {
  KeyValue,
  Op,
  Storage,
  StorageErrorType,
  StorageEvent,
  TxnResponse,
  WatchHandle,
  WatchRequest,
} from "#store/mvcc/index.ts";

export interface StorageHarness extends AsyncDisposable {
  readonly storage: Storage;
  /** Advances the time of the storage. An implementation with a real clock waits. */
  readonly clock: { advance(ms: number): void | Promise<void> };
  /** Stops and starts a durable storage. */
  readonly restart?: () => Promise<Storage>;
  /** etcd reads an event's `prevKv` at send time, so a compaction can remove it first. */
  readonly compactsPrevKv?: true;
}

/** A clock that only a test advances. Timers without delay fire in the next turn of the event loop. */
export class ManualClock implements Clock {
  #nowMs = 1_000_000;
  readonly #timers = new Set<{ readonly atMs: number; readonly callback: () => void }>();

  now(): number {
    return this.#nowMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, callback: () => void): Cancel {
    const timer = { atMs: this.#nowMs + Math.max(0, delayMs), callback };
    this.#timers.add(timer);
    if (delayMs <= 0) setImmediate(() => this.#fire(timer));
    return () => void this.#timers.delete(timer);
  }

  /** Number of timers that have not fired. */
  get pending(): number {
    return this.#timers.size;
  }

  advance(ms: number): void {
    const end = this.#nowMs + ms;
    for (;;) {
      const due = [...this.#timers].filter(({ atMs }) => atMs <= end).sort((left, right) => left.atMs - right.atMs)[0];
      if (due === undefined) break;
      this.#nowMs = Math.max(this.#nowMs, due.atMs);
      this.#fire(due);
    }
    this.#nowMs = end;
  }

  #fire(timer: { readonly atMs: number; readonly callback: () => void }): void {
    if (this.#timers.delete(timer)) timer.callback();
  }
}

export interface RecordedLog {
  readonly level: keyof Omit<Logger, "with">;
  readonly message: string;
}

/** Returns a world with seeded random numbers and a recorded log. */
export function createTestWorld(
  seed = 1,
): Pick<World, "clock" | "random" | "log"> & { readonly clock: ManualClock; readonly records: RecordedLog[] } {
  const float = mulberry32(seed);
  const records: RecordedLog[] = [];
  const record = (level: RecordedLog["level"]) => (message: string) => void records.push({ level, message });
  const log: Logger = {
    debug: record("debug"),
    info: record("info"),
    warn: record("warn"),
    error: record("error"),
    with: () => log,
  };
  return {
    clock: new ManualClock(),
    random: {
      float,
      bytes: (length) => Uint8Array.from({ length }, () => Math.floor(float() * 256)),
      uuid: () =>
        `00000000-0000-4000-8000-${Math.floor(float() * 2 ** 48)
          .toString(16)
          .padStart(12, "0")}`,
    },
    log,
    records,
  };
}

export { mulberry32 as seededRandom };

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
export const text = (value: Uint8Array): string => new TextDecoder().decode(value);

type Put = Op & { readonly type: "put" };

export const put = (key: string, value = "", options: Partial<Omit<Put, "type" | "key" | "value">> = {}): Put => ({
  type: "put",
  key,
  value: bytes(value),
  ...options,
});

export const remove = (key: string, rangeEnd?: string): Op =>
  rangeEnd === undefined ? { type: "delete", key, prevKv: true } : { type: "delete", key, rangeEnd, prevKv: true };

/** Runs `ops` in one unconditional transaction. */
export function write(storage: Storage, ...ops: readonly Op[]): Promise<TxnResponse> {
  return storage.txn({ compare: [], success: ops, failure: [] });
}

/** Formats `kv` as `key=value` with revisions, version and lease. */
export function formatKeyValue(kv: KeyValue): string {
  const lease = kv.lease === 0 ? "" : ` lease ${kv.lease}`;
  return `${kv.key}=${text(kv.value)} create ${kv.createRevision} mod ${kv.modRevision} version ${kv.version}${lease}`;
}

export function formatStorageEvent(event: StorageEvent): string {
  const { type, kv, prevKv } = event;
  const what = type === "put" ? `put ${kv.key}=${text(kv.value)}` : `delete ${kv.key}`;
  return `${kv.modRevision} ${what}${prevKv === undefined ? "" : ` (was ${text(prevKv.value)})`}`;
}

/** Returns all key-values in the store, as lines. */
export async function dumpStorage(storage: Storage, revision = 0): Promise<string[]> {
  const { kvs } = await storage.range({ key: "\0", rangeEnd: "\0", revision });
  return kvs.map(formatKeyValue);
}

export async function rejectedErrorType(promise: Promise<unknown>): Promise<StorageErrorType | undefined> {
  try {
    await promise;
  } catch (error) {
    if (error instanceof StorageError) return error.type;
    throw error;
  }
  return undefined;
}

/** Records the events of a watch, and lets a test wait for them. */
export class WatchRecorder {
  readonly events: StorageEvent[] = [];
  readonly batches: { readonly events: readonly StorageEvent[]; readonly revision: number }[] = [];
  readonly progress: number[] = [];
  closed: StorageError | "without reason" | undefined;
  readonly handle: WatchHandle;
  #waiting: (() => void)[] = [];

  constructor(storage: Storage, request: WatchRequest) {
    this.handle = storage.watch(request, {
      onEvents: (events, revision) => {
        this.events.push(...events);
        this.batches.push({ events, revision });
        this.#wake();
      },
      onProgress: (revision) => {
        this.progress.push(revision);
        this.#wake();
      },
      onClosed: (reason) => {
        this.closed = reason ?? "without reason";
        this.#wake();
      },
    });
  }

  get lines(): string[] {
    return this.events.map(formatStorageEvent);
  }

  async until(condition: (recorder: this) => boolean): Promise<void> {
    while (!condition(this)) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }
}
