import { expect, test } from "bun:test";
import { RecentFailures } from "./recent-failures.ts";

test("a failure is reported after its grace period, and cleared by a success", () => {
  let nowMs = 0;
  const failures = new RecentFailures({ monotonicMs: () => nowMs });
  const failAt = (ms: number) => {
    nowMs = ms;
    failures.note("Ingress default/shop", "The Service", { predicate: "fails", remedy: "Fix it.", graceMs: 10_000 });
    return failures.list().length;
  };
  expect([failAt(0), failAt(9_000), failAt(10_000)]).toEqual([0, 0, 1]);
  failures.end("The Service");
  expect(failAt(11_000)).toBe(0);
  // Two isolated failures an hour apart are not a persistent one.
  expect(failAt(3_600_000)).toBe(0);
});
