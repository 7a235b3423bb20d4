import { expect, test } from "bun:test";
import { type Backoff, decideRestart } from "./restart-backoff.ts";

/** The delays before the restarts of a container that runs for `ranMs` each time. */
function delays(restarts: number, ranMs: number, firstAttempt = 0): readonly number[] {
  let backoff: Backoff | undefined;
  let nowMs = 0;
  return Array.from({ length: restarts }, (_, index) => {
    const run = { attempt: firstAttempt + index, startedAtMs: nowMs, finishedAtMs: nowMs + ranMs };
    nowMs = run.finishedAtMs;
    let decision = decideRestart(run, backoff, nowMs);
    if (decision.type === "wait") {
      nowMs = decision.untilMs;
      decision = decideRestart(run, backoff, nowMs);
    }
    if (decision.type === "restart") backoff = decision.backoff;
    return (nowMs - run.finishedAtMs) / 1000;
  });
}

test("the first restart is immediate, and later ones wait from 10 s up to 5 minutes", () => {
  expect(delays(8, 1000)).toEqual([0, 10, 20, 40, 80, 160, 300, 300]);
});

test("the backoff ends if the clock was set back", () => {
  const run = { attempt: 3, startedAtMs: 1_000_000, finishedAtMs: 1_001_000 };
  expect(decideRestart(run, undefined, 1_002_000).type).toBe("wait");
  expect(decideRestart(run, undefined, 5_000).type).toBe("restart");
});

test("a container that ran for more than 10 minutes is restarted at once", () => {
  expect(delays(4, 601_000)).toEqual([0, 0, 0, 0]);
});

test("time in backoff does not count toward the 10-minute backoff reset", () => {
  expect(delays(3, 400_000, 7)).toEqual([300, 300, 300]);
});

test("after a kubelet restart, the backoff is derived from the restart count", () => {
  expect(delays(2, 1000, 4)).toEqual([80, 160]);
});

test("a configured maximum caps the delay, even below the initial delay", () => {
  const run = { attempt: 3, startedAtMs: 0, finishedAtMs: 1_000 };
  expect(decideRestart(run, undefined, 1_000, 2_000)).toEqual({ type: "wait", delayMs: 2_000, untilMs: 3_000 });
  expect(decideRestart(run, undefined, 3_000, 2_000).type).toBe("restart");
});
