/**
 * Shares permits between owners, such as namespaces. An owner gets no more permits than remain free for the others.
 * Every owner can run one task even if none is free, so an owner never waits for another's tasks.
 */
export class FairSemaphore {
  readonly #owners = new Map<string, { running: number; readonly waiting: (() => void)[] }>();
  #freeCount: number;

  constructor(permits: number) {
    this.#freeCount = permits;
  }

  async run<T>(name: string, work: () => Promise<T>): Promise<T> {
    const owner = this.#owners.getOrInsert(name, { running: 0, waiting: [] });
    await new Promise<void>((start) => {
      owner.waiting.push(start);
      this.#dispatch();
    });
    try {
      return await work();
    } finally {
      this.#freeCount++;
      if (--owner.running === 0 && owner.waiting.length === 0) this.#owners.delete(name);
      this.#dispatch();
    }
  }

  #dispatch(): void {
    for (const owner of this.#owners.values()) {
      while (owner.waiting.length > 0 && owner.running < Math.max(1, this.#freeCount)) {
        owner.running++;
        this.#freeCount--;
        owner.waiting.shift()!();
      }
    }
  }
}
