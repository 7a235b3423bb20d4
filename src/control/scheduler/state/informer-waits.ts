/** Waits until the objects of an informer reach some state. */
import type { Clock } from "#lib/base/index.ts";

export class InformerWaits {
  readonly #clock: Clock;
  readonly #rejects = new Set<(reason: Error) => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when `check` returns true. Rejects if `check` throws, after the time, and when all waits are stopped. */
  async until(
    informer: { readonly subscribe: (onChange: () => void) => () => void },
    { check, timeoutMs, timeout }: WaitOptions,
  ): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const onChange = () => {
      try {
        if (check()) resolve();
      } catch (error) {
        reject(error);
      }
    };
    const cancel = this.#clock.after(timeoutMs, () => reject(new Error(timeout)));
    const unsubscribe = informer.subscribe(onChange);
    this.#rejects.add(reject);
    onChange();
    try {
      await promise;
    } finally {
      this.#rejects.delete(reject);
      cancel();
      unsubscribe();
    }
  }

  stop(): void {
    for (const reject of this.#rejects) reject(new Error("the scheduler has been stopped"));
  }
}

interface WaitOptions {
  readonly check: () => boolean;
  readonly timeoutMs: number;
  /** `timeout` is the message of the error when `timeoutMs` has passed. */
  readonly timeout: string;
}
