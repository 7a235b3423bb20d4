import { untilAborted } from "./sleep.ts";

interface Call<T> {
  readonly result: Promise<T>;
  readonly controller: AbortController;
  waiting: number;
}

/** Lets concurrent callers with the same key share one call, which is aborted when the last of them has given up. */
export class SharedCalls<T> {
  readonly #calls = new Map<string, Call<T>>();

  /** Rejects with the reason of `signal` as soon as it aborts. */
  async run(key: string, signal: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    signal?.throwIfAborted();
    const call = this.#calls.getOrInsertComputed(key, () => {
      const controller = new AbortController();
      return { result: work(controller.signal), controller, waiting: 0 };
    });
    call.waiting++;
    try {
      return await (signal ? untilAborted(call.result, signal) : call.result);
    } finally {
      if (--call.waiting === 0) {
        this.#calls.delete(key);
        if (signal?.aborted) call.controller.abort(signal.reason);
      }
    }
  }
}
