import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { isProposalResolved, ProposalSessions } from "./sessions.ts";
import type { ProposalOrigin } from "./sessions.ts";

const has = (sessions: ProposalSessions, proposal: Omit<ProposalOrigin, "floor">) =>
  isProposalResolved(sessions.get(proposal.member), proposal);
const origin = (sequence: number, floor = 1, run = 1, member = 1) => ({ member, run, sequence, floor });

test("duplicate proposals are admitted only once, in any arrival order", () => {
  const sessions = new ProposalSessions();
  expect([2, 1, 2, 3, 1].map((sequence) => sessions.admit(origin(sequence)))).toEqual([true, true, false, true, false]);
  expect(sessions.export()).toEqual([{ member: 1, run: 1, upTo: 3, above: [] }]);
});

test("an abandoned proposal is not admitted later", () => {
  const sessions = new ProposalSessions();
  expect(sessions.admit(origin(5, 4))).toBe(true);
  expect([sessions.admit(origin(3)), sessions.admit(origin(4))]).toEqual([false, true]);
  expect(sessions.export()).toEqual([{ member: 1, run: 1, upTo: 5, above: [] }]);
});

test("a member restart closes its previous proposal session", () => {
  const sessions = new ProposalSessions();
  expect(sessions.admit(origin(1, 1, 7))).toBe(true);
  expect(sessions.admit(origin(1, 1, 8))).toBe(true);
  expect(sessions.admit(origin(2, 1, 7))).toBe(false);
  expect(has(sessions, { member: 1, run: 7, sequence: 9 })).toBe(true);
  expect(has(sessions, { member: 1, run: 9, sequence: 1 })).toBe(false);
  expect(() => sessions.admit(origin(1, 2))).toThrow("below its own floor");
});

test("with lost, duplicated and reordered copies, each proposal is admitted at most once, even after sessions are restored", async () => {
  const copies = fc.array(
    fc.record({ sequence: fc.integer({ min: 1, max: 9 }), run: fc.integer({ min: 1, max: 2 }) }),
    {
      maxLength: 40,
    },
  );
  await fc.assert(
    fc.property(copies, fc.nat(40), (sent, saveAt) => {
      let sessions = new ProposalSessions();
      const admitted = new Set<string>();
      for (const [i, { sequence, run }] of sent.entries()) {
        if (i === saveAt) sessions = ProposalSessions.restore(structuredClone(sessions.export()));
        const id = `${run}.${sequence}`;
        const isKnown = has(sessions, { member: 1, run, sequence });
        const isAdmitted = sessions.admit(origin(sequence, 1, run));
        expect(isAdmitted).toBe(!isKnown);
        expect(isAdmitted && admitted.has(id)).toBe(false);
        if (isAdmitted) admitted.add(id);
      }
    }),
  );
});
