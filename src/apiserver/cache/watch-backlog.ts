/**
 * Bounds the events that all lagging watches of a server hold together. Watches share the bytes of an event, so each event
 * counts once. Pure.
 */
export interface LaggingWatch {
  /** Ends the watch. It must call `delete`. */
  shed(): void;
}

export class WatchBacklog {
  readonly #bytesMax: number;
  /** The map has the value of `#addedBytes` at which each watch began to lag. The earliest comes first. */
  readonly #lagging = new Map<LaggingWatch, number>();
  #addedBytes = 0;
  /** All watches get an event in the same turn, each in one of a few encodings. */
  #recent: readonly Uint8Array[] = [];

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** A watch that lags has put the event into its buffer. */
  add(watch: LaggingWatch, event: Uint8Array): void {
    if (!this.#lagging.has(watch)) this.#lagging.set(watch, this.#addedBytes);
    if (this.#recent.includes(event)) return;
    this.#recent = [event, ...this.#recent.slice(0, 3)];
    this.#addedBytes += event.length;
    for (const [each, since] of this.#lagging) {
      if (this.#addedBytes - since <= this.#bytesMax) return;
      each.shed();
    }
  }

  /** The watch has caught up, or has ended. */
  delete(watch: LaggingWatch): void {
    if (this.#lagging.delete(watch) && this.#lagging.size === 0) this.#recent = [];
  }
}
