import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { isJoint, isMembershipOf, isValidMembership, leaveJoint, planConfChange } from "./membership.ts";
import type { Configuration } from "./messages.ts";
import { memberIdsOf, voteResult } from "./quorum.ts";

const ids = fc.uniqueArray(fc.integer({ min: 1, max: 7 }), { minLength: 1, maxLength: 5 });
const membership = fc.tuple(ids, ids).map(([voters, others]) => ({
  voters,
  learners: others.filter((id) => !voters.includes(id)),
}));
const simple = membership.map(({ voters, learners }) => ({ voters: [voters], learners }));
const chosen = fc.uniqueArray(fc.integer({ min: 1, max: 7 }));

test("quorums of consecutive configurations always overlap", async () => {
  await fc.assert(
    fc.property(simple, membership, chosen, (current, target, some) => {
      const next = planConfChange(current, target);
      const steps = [current, next, ...(isJoint(next) ? [leaveJoint(next)] : [])];
      const decides = ({ voters }: Configuration, of: readonly number[]) =>
        voteResult(voters, (id) => of.includes(id)) === "won";
      const rest = [1, 2, 3, 4, 5, 6, 7].filter((id) => !some.includes(id));
      for (let i = 1; i < steps.length; i++) {
        expect(decides(steps[i - 1]!, some) && decides(steps[i]!, rest)).toBe(false);
      }
    }),
  );
});

test("every membership change reaches its target configuration in at most two steps", async () => {
  await fc.assert(
    fc.property(simple, membership, (current, target) => {
      const next = planConfChange(current, target);
      expect(isMembershipOf(isJoint(next) ? leaveJoint(next) : next, target)).toBe(true);
      // A joint configuration includes all members of both.
      expect(memberIdsOf(next)).toEqual(
        memberIdsOf({ voters: [...next.voters, target.voters], learners: [...target.learners] }),
      );
    }),
  );
});

test("addresses are added and removed with their members", () => {
  const current = { voters: [[1, 2, 3]], learners: [], addresses: { 1: "a", 2: "b", 3: "c" } };
  const next = planConfChange(current, {
    voters: [1, 4, 5],
    learners: [2],
    addresses: { 4: "d", 5: "e", 9: "no member" },
  });
  expect(next.addresses).toEqual({ 1: "a", 2: "b", 3: "c", 4: "d", 5: "e" });
  expect(leaveJoint(next).addresses).toEqual({ 1: "a", 2: "b", 4: "d", 5: "e" });
  // A new address alone is a change, too.
  const target = { voters: [1, 2, 3], learners: [], addresses: { 2: "elsewhere" } };
  expect(isMembershipOf(current, target)).toBe(false);
  expect(planConfChange(current, target)).toEqual({ ...current, addresses: { 1: "a", 2: "elsewhere", 3: "c" } });
});

test("a membership has at least one voter, and no duplicate IDs", () => {
  const no = [
    { voters: [], learners: [1] },
    { voters: [1, 1], learners: [] },
    { voters: [1], learners: [1] },
    { voters: [0], learners: [] },
    { voters: [1.5], learners: [] },
  ];
  expect(no.map(isValidMembership)).toEqual(no.map(() => false));
  expect(isValidMembership({ voters: [1], learners: [2] })).toBe(true);
});
