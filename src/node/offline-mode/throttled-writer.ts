/** Writes data shortly after it changes. The larger the data, the longer the pause before the next write. */
import pLimit from "p-limit";
import { type Cancel, type Clock, errorMessage } from "#lib/base/index.ts";

/** Changes come in bursts, as when a pod starts. */
const delayMs = 1_000;
/** The maximum average length encoded per millisecond. About a tenth of that length is written to disk. */
const lengthPerMs = 100;
const retryMs = 30_000;

export class ThrottledWriter {
  readonly #clock: Clock;
  readonly #write: () => Promise<number>;
  readonly #turn = pLimit(1);
  #cancel: Cancel | undefined;
  #pauseEndMs = 0;
  #isStopped = false;
  /** Why the last write failed. */
  failure: string | undefined;

  /** `write` returns the length that it wrote. */
  constructor(clock: Clock, write: () => Promise<number>) {
    this.#clock = clock;
    this.#write = write;
  }

  get isDue(): boolean {
    return this.#cancel !== undefined;
  }

  request(): void {
    if (!this.isDue && !this.#isStopped) this.#wait(delayMs);
  }

  /** Performs a pending write now. Never throws. */
  flush(): Promise<void> {
    return this.#turn(async () => {
      if (!this.isDue) return;
      this.#cancel!();
      this.#cancel = undefined;
      try {
        const length = await this.#write();
        this.#pauseEndMs = this.#clock.monotonicMs() + length / lengthPerMs;
        this.failure = undefined;
      } catch (error) {
        this.#pauseEndMs = this.#clock.monotonicMs() + retryMs;
        this.failure = errorMessage(error);
        this.request();
      }
    });
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.flush();
  }

  #wait(ms: number): void {
    this.#cancel = this.#clock.after(ms, () => {
      const leftMs = Math.ceil(this.#pauseEndMs - this.#clock.monotonicMs());
      if (leftMs > 0) this.#wait(leftMs);
      else void this.flush();
    });
  }
}
