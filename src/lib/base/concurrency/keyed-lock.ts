/** A mutex per key. Waiters on the same key are served in FIFO order, and different keys do not block each other. */
export class KeyedLock {
  /** For each key, a promise that resolves when its last waiter releases the lock. */
  readonly #last = new Map<string, Promise<void>>();

  /** Acquires the lock and returns a function that releases it. The caller must always call that function. */
  async acquire(key: string): Promise<() => void> {
    const before = this.#last.get(key);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#last.set(key, promise);
    await before;
    return () => {
      if (this.#last.get(key) === promise) this.#last.delete(key);
      resolve();
    };
  }

  /** Runs `work` under the lock. The lock is released even if `work` rejects. */
  async run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const release = await this.acquire(key);
    try {
      return await work();
    } finally {
      release();
    }
  }
}
