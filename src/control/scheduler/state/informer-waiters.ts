/** Waits until the objects of an informer reach some state. */
import type { Clock } from "#lib/base/index.ts";

export class InformerWaiters {
  readonly #clock: Clock;
  readonly #rejects = new Set<(reason: Error) => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when `check` returns true. Rejects if `check` throws, on timeout, or when `stop` is called. */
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
  /** The error message to use on timeout. */
  readonly timeout: string;
}
