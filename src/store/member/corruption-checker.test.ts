import { expect, test } from "bun:test";
import { CorruptionChecker } from "./corruption-checker.ts";

/** Creates three members, of which the first is the leader. Messages are delivered synchronously. */
function group(everyEntries = 10) {
  const diverged: string[] = [];
  const checks = new Map<number, CorruptionChecker>();
  for (const memberId of [1, 2, 3]) {
    checks.set(
      memberId,
      new CorruptionChecker({
        memberId,
        everyEntries,
        voters: () => [1, 2, 3],
        leader: () => 1,
        send: (to, said) => checks.get(to)!.receive(memberId, said),
        onDivergence: (index) => diverged.push(`${memberId} at ${index}`),
      }),
    );
  }
  const applied = (index: number, ...digests: readonly number[]): void => {
    for (const [i, digest] of digests.entries()) checks.get(i + 1)!.applied(index, digest);
  };
  return { checks, diverged, applied };
}

test("all members compare their state digests at the same log indexes", () => {
  const { checks } = group();
  expect([9, 10, 11, 20].map((index) => checks.get(2)!.isDue(index))).toEqual([false, true, false, true]);
});

test("members with matching state digests keep running", () => {
  const { diverged, applied } = group();
  applied(10, 7, 7, 7);
  applied(20, 8, 8);
  expect(diverged).toEqual([]);
});

test("a follower stops if its state digest differs from the majority's", () => {
  const { diverged, applied } = group();
  applied(10, 7, 7, 6);
  expect(diverged).toEqual(["3 at 10"]);
});

test("a leader stops if its state digest differs from the majority's", () => {
  const { diverged, applied } = group();
  applied(10, 6, 7, 7);
  expect(diverged).toEqual(["1 at 10"]);
});

test("no member stops unless a majority of members agree on a state digest", () => {
  const { diverged, applied } = group();
  applied(10, 6, 7, 8);
  applied(20, 6, 7);
  expect(diverged).toEqual([]);
});

test("a member ignores the digest of an entry that it has not applied", () => {
  const { checks, diverged } = group();
  checks.get(3)!.receive(1, { type: "diverged", index: 10, digest: 7 });
  checks.get(3)!.applied(20, 8);
  checks.get(3)!.receive(1, { type: "diverged", index: 20, digest: 8 });
  expect(diverged).toEqual([]);
});
