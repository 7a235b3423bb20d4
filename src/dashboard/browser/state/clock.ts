/** The time of the cluster. Ages would be wrong on a computer whose clock is. */
import { signal } from "@preact/signals";
import type { Clock } from "#lib/base/index.ts";

let offsetMs = 0;

export const clock: Clock = {
  now: () => Date.now() + offsetMs,
  monotonicMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};

/** A Date header has whole seconds and has been on its way, so small differences are ignored. */
export function followServerTime(date: string | null): void {
  const differenceMs = Date.parse(date ?? "") - Date.now();
  if (!Number.isNaN(differenceMs)) offsetMs = Math.abs(differenceMs) > 10_000 ? differenceMs : 0;
}

/** Components that read it are drawn again every second. */
export const tick = signal(0);
setInterval(() => (tick.value += 1), 1000);
