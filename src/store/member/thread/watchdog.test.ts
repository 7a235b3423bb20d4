import { expect, test } from "bun:test";
import { Watchdog, type WatchdogAction, watchdogTickMs } from "./watchdog.ts";

/** Returns when each action first occurs, in seconds after a hung member's last ping. */
function hangAfter(healthySeconds: number, isLeader: boolean): Partial<Record<WatchdogAction, number>> {
  const watchdog = new Watchdog();
  for (let ms = 0; ms < healthySeconds * 1000; ms += watchdogTickMs) {
    expect(watchdog.tick(isLeader)).toBe("ping");
    watchdog.answered();
  }
  const first: Partial<Record<WatchdogAction, number>> = {};
  for (let ms = 0; ms <= 600_000; ms += watchdogTickMs) first[watchdog.tick(isLeader)] ??= ms / 1000;
  return first;
}

test("a hung leader transfers leadership, and later exits", () => {
  expect(hangAfter(600, true)).toEqual({ ping: 0, wait: 2, handOver: 8, abort: 120 });
});

test("a hung follower, or a leader that hangs right after its election, exits without a transfer", () => {
  expect(hangAfter(600, false)).toEqual({ ping: 0, wait: 2, abort: 120 });
  expect(hangAfter(6, true)).toEqual({ ping: 0, wait: 2, abort: 120 });
});

test("a late response resets the watchdog", () => {
  const watchdog = new Watchdog();
  for (let round = 0; round < 100; round++) {
    expect([1, 2, 3, 4].map(() => watchdog.tick(true))).toEqual(["ping", "wait", "wait", "wait"]);
    watchdog.answered();
  }
});
