import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { isVoter, memberIdsOf, quorumValue, voteResult } from "./quorum.ts";

const ids = fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { maxLength: 7 });
const voters = fc.oneof(
  ids.map((majority) => [majority]),
  fc.tuple(ids, ids),
);
const values = fc.array(fc.nat({ max: 20 }), { minLength: 10, maxLength: 10 });
const votes = fc.array(fc.option(fc.boolean(), { nil: undefined }), { minLength: 10, maxLength: 10 });

/** The definition: a majority of every list satisfies the predicate. */
function everyMajority(lists: readonly (readonly number[])[], holds: (id: number) => boolean): boolean {
  return lists.every((list) => list.length === 0 || list.filter(holds).length * 2 > list.length);
}

describe("quorumValue", () => {
  test("is the highest value reached by a majority of each voter set", async () => {
    await fc.assert(
      fc.property(voters, values, (lists, valueOf) => {
        const reached = quorumValue(lists, (id) => valueOf[id]!);
        const candidates = [...valueOf, Number.POSITIVE_INFINITY];
        const allowed = candidates.filter((value) => everyMajority(lists, (id) => valueOf[id]! >= value));
        expect(reached).toBe(Math.max(...allowed, lists.every((list) => list.length === 0) ? Infinity : 0));
      }),
    );
  });

  test("never decreases when a member's value grows", async () => {
    await fc.assert(
      fc.property(voters, values, fc.integer({ min: 1, max: 9 }), fc.nat(9), (lists, valueOf, id, more) => {
        const raised = valueOf.with(id, valueOf[id]! + more);
        const before = quorumValue(lists, (member) => valueOf[member]!);
        expect(quorumValue(lists, (member) => raised[member]!)).toBeGreaterThanOrEqual(before);
      }),
    );
  });

  test("returns the expected values for known examples", () => {
    const at = (...valueOf: readonly number[]) => quorumValue([[1, 2, 3]], (id) => valueOf[id - 1]!);
    expect([at(5, 0, 0), at(5, 4, 0), at(5, 4, 3), at(5, 5, 5)]).toEqual([0, 4, 4, 5]);
    expect(quorumValue([[1]], () => 7)).toBe(7);
    expect(quorumValue([[1, 2], [3]], (id) => id)).toBe(1);
  });
});

describe("voteResult", () => {
  test("is won or lost exactly when missing votes cannot change it", async () => {
    await fc.assert(
      fc.property(voters, votes, (lists, voteOf) => {
        const result = voteResult(lists, (id) => voteOf[id]);
        const couldWin = everyMajority(lists, (id) => voteOf[id] !== false);
        const hasWon = everyMajority(lists, (id) => voteOf[id] === true);
        expect(result).toBe(hasWon ? "won" : couldWin ? "pending" : "lost");
      }),
    );
  });

  test("any two quorums intersect", async () => {
    await fc.assert(
      fc.property(voters, votes, (lists, voteOf) => {
        fc.pre(lists.some((list) => list.length > 0));
        const one = voteResult(lists, (id) => voteOf[id] === true);
        const other = voteResult(lists, (id) => voteOf[id] === false);
        expect(one === "won" && other === "won").toBe(false);
      }),
    );
  });
});

test("the member list contains each voter and learner once", () => {
  const configuration = {
    voters: [
      [3, 1],
      [1, 2],
    ],
    learners: [5],
  };
  expect(memberIdsOf(configuration)).toEqual([1, 2, 3, 5]);
  expect([1, 2, 3, 5, 6].map((id) => isVoter(configuration, id))).toEqual([true, true, true, false, false]);
});
