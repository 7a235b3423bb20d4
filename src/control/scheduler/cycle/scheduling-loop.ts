/**
 * Schedules the pods of the queue one after the other. Writes to the API run meanwhile; if there are too many of them,
 * scheduling pauses. Other work of the thread gets its turn after a few milliseconds.
 */
import type { Cancel, Clock } from "#lib/base/index.ts";
import type { QueuedPod, SchedulingQueue } from "../queue/scheduling-queue.ts";

const turnMs = 5;
const podsPerTurn = 500;

export class SchedulingLoop {
  readonly #clock: Clock;
  readonly #queue: SchedulingQueue;
  readonly #writesMax: number;
  readonly #writes = new Set<Promise<void>>();
  #schedulePod: ((pod: QueuedPod) => void) | undefined;
  /** A turn is due: in the next microtask, or after other work if the last one took its full time. */
  #isAwake = false;
  /** `#writesMax` was reached, and more than half of these writes are still under way. */
  #isFull = false;
  #isStopped = false;
  #cancelTimer: Cancel = () => undefined;

  constructor(options: { readonly clock: Clock; readonly queue: SchedulingQueue; readonly writesMax: number }) {
    this.#clock = options.clock;
    this.#queue = options.queue;
    this.#writesMax = options.writesMax;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  start(schedulePod: (pod: QueuedPod) => void): void {
    this.#schedulePod = schedulePod;
    this.wake();
  }

  /** Resolves when the writes under way are done. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTimer();
    await Promise.all(this.#writes);
  }

  /**
   * The caller must call this method after pods were added to the queue. The turn begins after the events that are
   * being delivered now.
   */
  wake(): void {
    if (this.#isAwake || this.#isStopped || !this.#schedulePod) return;
    this.#isAwake = true;
    queueMicrotask(() => this.#turn());
  }

  /** Counts a write as under way until it ends. It must not reject. */
  track(write: Promise<void>): void {
    const done = write.finally(() => {
      this.#writes.delete(done);
      this.wake();
    });
    this.#writes.add(done);
  }

  #turn(): void {
    this.#isAwake = false;
    if (this.#isStopped) return;
    // After a pause many pods are scheduled in a row, which is faster than one pod for each finished write.
    if (this.#isFull && this.#writes.size > this.#writesMax / 2) return;
    this.#isFull = false;
    const untilMs = this.#clock.monotonicMs() + turnMs;
    for (let count = 0; this.#writes.size < this.#writesMax; count++) {
      const nowMs = this.#clock.monotonicMs();
      if (count === podsPerTurn || nowMs > untilMs) return this.#letOthersWork();
      const next = this.#queue.pop(nowMs);
      if (!next) break;
      this.#schedulePod!(next);
    }
    this.#isFull = this.#writes.size >= this.#writesMax;
    this.#cancelTimer();
    const dueMs = this.#queue.nextDueMs;
    // The end of a write wakes a full loop.
    if (Number.isFinite(dueMs) && !this.#isFull) this.#wakeAfter(Math.max(1, dueMs - this.#clock.monotonicMs()));
  }

  /** Writes that end meanwhile do not wake the loop, or each would begin another turn at once. */
  #letOthersWork(): void {
    this.#isAwake = true;
    this.#cancelTimer();
    this.#cancelTimer = this.#clock.after(0, () => this.#turn());
  }

  #wakeAfter(delayMs: number): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#clock.after(delayMs, () => this.wake());
  }
}
