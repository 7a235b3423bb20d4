/**
 * Implements the audit backend modes. In `batch`, requests never wait: events are buffered, and dropped if the buffer
 * is full. In `blocking`, each response waits until its event is written. In `blocking-strict`, a request also fails if
 * its first event cannot be written.
 */
import { type Cancel, type Rate, sleep, TokenBucket, type World } from "#lib/base/index.ts";
import type { AuditBackend } from "./audit-log.ts";
import type { AuditEvent } from "./event.ts";

/** The destination of events: a file or a webhook. */
export interface AuditOutput {
  readonly name: string;
  /** Each event is one line of JSON. Rejects if they are not stored. */
  write(events: readonly string[]): Promise<void>;
  close(): Promise<void>;
}

export const auditModes = ["batch", "blocking", "blocking-strict"] as const;

export interface AuditBackendOptions {
  readonly mode: (typeof auditModes)[number];
  readonly batch: {
    /** Maximum buffered events. */
    readonly bufferSize: number;
    readonly sizeMax: number;
    /** Maximum time to wait for a batch to fill. */
    readonly waitMs: number;
    /** Rate limit, in batches. */
    readonly throttle?: Rate | undefined;
    /** Maximum concurrent batch writes. */
    readonly parallelMax: number;
  };
  /** Delay before retrying a failed batch. If unset, the batch is dropped. */
  readonly retryMs?: number;
  readonly truncate?: { readonly eventSizeMax: number; readonly batchSizeMax: number } | undefined;
}

/** Maximum total size of buffered events, in characters. */
const bufferedSizeMax = 64 * 1024 * 1024;
const warningIntervalMs = 60_000;
const closeMs = 2_000;

export class BufferedBackend implements AuditBackend {
  readonly #world: World;
  readonly #output: AuditOutput;
  readonly #options: AuditBackendOptions;
  readonly #throttle: TokenBucket | undefined;
  #waiting: string[] = [];
  /** Includes the events that are being written. */
  #waitingSize = 0;
  /** Arrival time of the oldest buffered event. */
  #oldestMs = 0;
  /** In-flight batch writes. */
  readonly #writes = new Set<Promise<void>>();
  #cancelTimer: Cancel | undefined;
  #isClosing = false;
  #lost = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(world: World, output: AuditOutput, options: AuditBackendOptions) {
    this.#world = world;
    this.#output = output;
    this.#options = options;
    const { throttle } = options.batch;
    this.#throttle = throttle && new TokenBucket(throttle, world.clock.monotonicMs());
  }

  get name(): string {
    return this.#output.name;
  }

  get lost(): number {
    return this.#lost;
  }

  process(event: AuditEvent): Promise<boolean> | undefined {
    const text = this.#fitting(event);
    if (text === undefined) this.#lose(1, "an event is larger than the limit");
    else if (this.#options.mode !== "batch") return this.#writeNow(text);
    else if (this.#waiting.length >= this.#options.batch.bufferSize || this.#waitingSize > bufferedSizeMax) {
      this.#lose(1, "the buffer is full, because events cannot be written fast enough");
    } else {
      if (this.#waiting.length === 0) this.#oldestMs = this.#world.clock.monotonicMs();
      this.#waiting.push(text);
      this.#waitingSize += text.length;
      // The batch's first event starts a timer, so later events only matter once the batch is full.
      if (this.#waiting.length === 1 || this.#isFull()) this.#pump();
    }
    return undefined;
  }

  /** Returns undefined if the event is too large even without its bodies. */
  #fitting({ text, shortened }: AuditEvent): string | undefined {
    const max = this.#options.truncate?.eventSizeMax ?? Number.POSITIVE_INFINITY;
    if (text.length <= max) return text;
    const short = shortened?.() ?? text;
    return short.length <= max ? short : undefined;
  }

  async #writeNow(text: string): Promise<boolean> {
    try {
      await this.#output.write([text]);
      return true;
    } catch (error) {
      this.#lose(1, error);
      return this.#options.mode === "blocking";
    }
  }

  /** Starts as many writes as are due. */
  #pump(): void {
    const { clock } = this.#world;
    while (this.#waiting.length > 0 && this.#writes.size < this.#options.batch.parallelMax) {
      const nowMs = clock.monotonicMs();
      const dueInMs = this.#dueInMs(nowMs);
      if (dueInMs > 0) {
        this.#cancelTimer?.();
        this.#cancelTimer = clock.after(dueInMs, () => this.#pump());
        return;
      }
      this.#throttle?.take(nowMs);
      this.#startWrite();
      this.#oldestMs = nowMs;
    }
  }

  #dueInMs(nowMs: number): number {
    if (this.#isClosing) return 0;
    const { waitMs } = this.#options.batch;
    const untilFullMs = this.#isFull() ? 0 : this.#oldestMs + waitMs - nowMs;
    return Math.max(untilFullMs, this.#throttle?.waitMs(nowMs) ?? 0);
  }

  #isFull(): boolean {
    return this.#waiting.length >= this.#options.batch.sizeMax;
  }

  #startWrite(): void {
    const write = this.#write(this.#takeBatch()).finally(() => {
      this.#writes.delete(write);
      this.#pump();
    });
    this.#writes.add(write);
  }

  #takeBatch(): readonly string[] {
    const sizeMax = this.#options.truncate?.batchSizeMax ?? Number.POSITIVE_INFINITY;
    let count = 0;
    let size = 0;
    while (count < Math.min(this.#waiting.length, this.#options.batch.sizeMax)) {
      size += this.#waiting[count]!.length;
      if (count > 0 && size > sizeMax) break;
      count++;
    }
    const batch = this.#waiting.slice(0, count);
    this.#waiting = this.#waiting.slice(count);
    return batch;
  }

  async #write(batch: readonly string[]): Promise<void> {
    const { retryMs } = this.#options;
    for (;;) {
      try {
        await this.#output.write(batch);
        break;
      } catch (error) {
        if (retryMs === undefined || this.#isClosing) {
          this.#lose(batch.length, error);
          break;
        }
        this.#warn("failed to write audit events, retrying", error);
        await sleep(this.#world.clock, retryMs);
      }
    }
    for (const text of batch) this.#waitingSize -= text.length;
  }

  #lose(count: number, why: unknown): void {
    this.#lost += count;
    this.#warn("dropped audit events", why);
  }

  #warn(message: string, error: unknown): void {
    const { clock, log } = this.#world;
    if (clock.monotonicMs() - this.#warnedAtMs < warningIntervalMs) return;
    this.#warnedAtMs = clock.monotonicMs();
    log.error(message, { backend: this.name, lost: this.#lost, error });
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    this.#cancelTimer?.();
    this.#pump();
    const written = async (): Promise<void> => {
      while (this.#writes.size > 0) await Promise.all(this.#writes);
      await this.#output.close();
    };
    await Promise.race([written(), sleep(this.#world.clock, closeMs)]);
  }
}
