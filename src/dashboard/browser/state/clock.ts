/** The cluster's clock, so that ages are correct even if the local clock is wrong. */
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

/** Ignores small differences, because the Date header has one-second resolution and includes network latency. */
export function syncServerTime(date: string | null): void {
  const differenceMs = Date.parse(date ?? "") - Date.now();
  if (!Number.isNaN(differenceMs)) offsetMs = Math.abs(differenceMs) > 10_000 ? differenceMs : 0;
}

/** Components that read this signal re-render every second. */
export const clockTick = signal(0);
setInterval(() => (clockTick.value += 1), 1000);
