import { expect, test } from "bun:test";
import { RepositoryHostMonitor } from "./repository-host-monitor.ts";

test("a host is lost only after a minute of silence, and can be used again when it returns", () => {
  let nowMs = 0;
  const monitor = new RepositoryHostMonitor({ monotonicMs: () => nowMs });
  const { lost } = monitor;
  nowMs = 50_000;
  monitor.recordSuccess();
  nowMs += 60_000;
  monitor.recordFailure("connection refused");
  expect(lost.aborted).toBe(false);
  nowMs += 1;
  monitor.recordFailure("connection refused");
  expect([lost.aborted, monitor.removed.aborted]).toEqual([true, false]);
  monitor.recordSuccess();
  expect(monitor.lost.aborted).toBe(false);
});

test("a removed host stays lost, even if a new node takes its name", () => {
  const monitor = new RepositoryHostMonitor({ monotonicMs: () => 0 });
  monitor.recordRemoval("m2");
  monitor.recordSuccess();
  expect(monitor.lost.aborted).toBe(true);
});
