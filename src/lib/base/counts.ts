/** Counts what each client has at the moment. A client that has nothing needs no memory. */
export class Counts {
  readonly #counts = new Map<string, number>();

  /** Returns false, and counts nothing, if the client has `max` already. */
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
