/** The parts of `Platform` that use only standard web APIs, shared by all platforms. */
import type { Platform } from "../platform.ts";

// Capture the real timers now, because a test may install fake timers later.
const { setTimeout, clearTimeout } = globalThis;

export const webPlatformDefaults: Pick<Platform, "realClock" | "randomSeed" | "warn"> = {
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
