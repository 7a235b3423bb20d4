/** Tracks which pods are, or recently were, frozen for a volume copy, so that their probe failures can be ignored. */
import type { Clock } from "#lib/base/index.ts";

/** Long enough for any probe with a reasonable timeout to finish. */
const rememberedMs = 10 * 60_000;

export class PodFreezeTracker {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #freezes = new Set<{ readonly podUids: readonly string[]; endedMs: number }>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Records the start of a freeze. The returned function records its end, and returns its duration in milliseconds. */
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
