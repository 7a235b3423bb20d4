/** Counts concurrent usage per client. Idle clients use no memory. */
export class PerClientCounter {
  readonly #counts = new Map<string, number>();

  /** Increments the client's count and returns true, or returns false if it is already at `max`. */
  take(client: string, max: number): boolean {
    const count = this.#counts.get(client) ?? 0;
    if (count < max) this.#counts.set(client, count + 1);
    return count < max;
  }

  giveBack(client: string): void {
    const count = this.#counts.get(client)! - 1;
    if (count === 0) this.#counts.delete(client);
    else this.#counts.set(client, count);
  }
}

/**
 * Shares a number of slots between owners, such as namespaces. An owner gets no more slots than remain free for the
 * others, so a single owner gets half of them.
 */
export class SharedSlots {
  readonly #byOwner = new PerClientCounter();
  #freeCount: number;

  constructor(count: number) {
    this.#freeCount = count;
  }

  /** Returns false if the owner has its share. */
  take(owner: string): boolean {
    const isTaken = this.#byOwner.take(owner, this.#freeCount);
    if (isTaken) this.#freeCount--;
    return isTaken;
  }

  giveBack(owner: string): void {
    this.#byOwner.giveBack(owner);
    this.#freeCount++;
  }
}
