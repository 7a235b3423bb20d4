/** Remembers which pods are frozen for the copy of a volume, and which were a moment ago. Their probes need to know. */
import type { Clock } from "#lib/base/index.ts";

/** A probe that began before a freeze has ended within this time, unless its own time limit is absurd. */
const rememberedMs = 10 * 60_000;

export class Freezes {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #freezes = new Set<{ readonly podUids: readonly string[]; endedMs: number }>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Returns the function that ends the freeze. That returns the length of the freeze in milliseconds. */
  begin(podUids: readonly string[]): () => number {
    const beganMs = this.#clock.monotonicMs();
    for (const each of this.#freezes) if (each.endedMs < beganMs - rememberedMs) this.#freezes.delete(each);
    const freeze = { podUids, endedMs: Infinity };
    this.#freezes.add(freeze);
    return () => (freeze.endedMs = this.#clock.monotonicMs()) - beganMs;
  }

  /** Returns true if the pod was frozen at some moment since `sinceMs` on the monotonic clock. */
  wasFrozen(podUid: string, sinceMs: number): boolean {
    return this.#freezes.values().some(({ podUids, endedMs }) => endedMs >= sinceMs && podUids.includes(podUid));
  }
}
