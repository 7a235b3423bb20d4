import { expect, test } from "bun:test";
import { adviseRecovery, compareReplicas, describeReplicas, type ReplicaState } from "./replica-comparison.ts";

const servers = ["m1", "m2", "m3"];
const intact = (name: string, revision: number): ReplicaState => ({ name, isDamaged: false, revision });
const damaged = (name: string, revision: number): ReplicaState => ({ name, isDamaged: true, revision });

test.each<[string, ReplicaState[], RegExp]>([
  [
    "a damaged one that reads further",
    [damaged("m1", 9100), intact("m2", 8907), damaged("m3", 9130)],
    /^If no quorum can form, m3 loses least: run "agent recover" there/,
  ],
  [
    "an intact one that is ahead",
    [damaged("m1", 5), intact("m2", 9), damaged("m3", 0)],
    /m2 loses least: stop its agent, and run/,
  ],
  [
    "this one at a tie",
    [damaged("m1", 9), intact("m2", 9), damaged("m3", 1)],
    /m1 loses least: run "agent recover" here/,
  ],
  [
    "the unknown one first",
    [damaged("m1", 5), intact("m2", 9)],
    /^First run "agent status" on m3\. .* m2 loses least of the known ones/,
  ],
  [
    "none while a majority is intact",
    [damaged("m1", 99), intact("m2", 9), intact("m3", 9)],
    /^Do not recover: m2 and m3 can/,
  ],
  ["a backup if none can read", servers.map((name) => damaged(name, 0)), /^If no server can read .*backup restore/],
])("the advice names %s", (_, states, advice) => {
  expect(adviseRecovery(compareReplicas(servers, states), "m1")).toMatch(advice);
});

test("each server is listed once, with its newest revision, and a former server not at all", () => {
  const states = [intact("m2", 7), damaged("m1", 0), intact("m2", 9), intact("old", 99)];
  expect(describeReplicas(compareReplicas(servers, states))).toBe(
    "m2 is intact, at revision 9; m1 is damaged, and can read nothing; the state of m3 is unknown",
  );
});
