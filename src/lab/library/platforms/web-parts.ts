/** All platforms have these parts of the web's standards. */
import type { Platform } from "../platform.ts";

// A test may replace the timers with fake ones later.
const { setTimeout, clearTimeout } = globalThis;

export const webParts: Pick<Platform, "realClock" | "randomSeed" | "warn"> = {
  realClock: {
    now: Date.now,
    monotonicMs: performance.now.bind(performance),
    after(delayMs, callback) {
      const timer = setTimeout(callback, delayMs);
      return () => clearTimeout(timer);
    },
  },
  randomSeed: () => crypto.getRandomValues(new Uint32Array(1))[0]!,
  warn: (message) => console.warn(`kubun: ${message}`),
};
