/**
 * Backoff before failed daemon pods are replaced. Each failure on a node doubles the delay, from 1 second to 15
 * minutes. A daemon pod cannot move to another node, so a pod that always fails would otherwise be recreated in a tight
 * loop.
 */
import { type Clock, exactBackoffMs } from "#lib/base/index.ts";

const backoff = { initialMs: 1_000, maxMs: 15 * 60_000 };

interface Pause {
  readonly retries: number;
  readonly untilMs: number;
}

export class FailedPodBackoff {
  readonly #clock: Clock;
  /** Keyed by DaemonSet key, then by node name. */
  readonly #pauses = new Map<string, Map<string, Pause>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  failed(key: string, nodeName: string): void {
    const pauses = this.#pauses.get(key) ?? new Map<string, Pause>();
    this.#pauses.set(key, pauses);
    const last = pauses.get(nodeName);
    const nowMs = this.#clock.monotonicMs();
    // Reset the backoff after a long period without failures.
    const isFresh = !last || nowMs > last.untilMs + backoff.maxMs;
    const retries = isFresh ? 0 : last.retries + 1;
    pauses.set(nodeName, { retries, untilMs: nowMs + exactBackoffMs(backoff, retries) });
  }

  isOver(key: string, nodeName: string): boolean {
    return (this.#pauses.get(key)?.get(nodeName)?.untilMs ?? 0) <= this.#clock.monotonicMs();
  }

  /** Returns the time until the next backoff expires, or undefined if none is active. */
  nextMs(key: string): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const left = [...(this.#pauses.get(key)?.values() ?? [])].map(({ untilMs }) => untilMs - nowMs);
    const open = left.filter((each) => each > 0);
    return open.length > 0 ? Math.min(...open) : undefined;
  }

  forget(key: string): void {
    this.#pauses.delete(key);
  }
}
