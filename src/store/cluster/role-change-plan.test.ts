import { expect, test } from "bun:test";
import { type NamedServer, planRoleChange, type RaftRole } from "./role-change-plan.ts";

const down = { silentMs: 10_000 };
const demoted = { requestedRole: "learner" } as const;
const promoted = { requestedRole: "promoted" } as const;

// Each row has the states of m1, m2 and so on, the voters, the role that m1 should get, and the plan.
test.each<[string, Partial<NamedServer>[], number[], RaftRole, string]>([
  ["the only voter hands over its vote", [{}, {}], [1], "learner", "1=learner"],
  ["the only server keeps its vote", [{}], [1], "learner", "m1 is the only server"],
  ["a dead learner gets no vote", [{}, down], [1], "learner", 'run "agent member remove m2"'],
  ["a lagging learner gets no vote", [{}, { isCaughtUp: false }], [1], "learner", "m2 is still copying"],
  ["a demoted learner gets no vote", [{}, { ...demoted, ...down }, demoted], [1], "learner", "member promote m3"],
  ["one of two live voters must stay", [{}, {}, down], [2, 1, 3], "learner", "would lose quorum"],
  ["a learner can replace a voter that the quorum needs", [{}, {}, down, {}], [2, 1, 3], "learner", "1=learner"],
  ["a dead voter can be demoted", [down, {}, {}], [2, 1, 3], "learner", "1=learner"],
  ["one of four live voters can be demoted", [{}, {}, {}, {}, down], [1, 2, 3, 4, 5], "learner", "1=learner"],
  ["one of three live voters must stay", [{}, {}, {}, down, down], [1, 2, 3, 4, 5], "learner", "m4 is not responding"],
  ["a promotion takes the only vote", [{}, {}], [2], "voter", "1=promoted"],
  ["the latest promotion wins", [{}, promoted], [2], "voter", "2=auto 1=promoted"],
  ["a dead server is not promoted", [down, {}], [2], "voter", "m1 cannot vote now, because m1 is not responding"],
])("%s", (_title, states, voters, role, expected) => {
  const servers = states.map((state, at): NamedServer => {
    const identity = { name: `m${at + 1}`, memberId: at + 1, address: "", zone: "" };
    return { ...identity, requestedRole: "auto", silentMs: 0, isCaughtUp: true, ...state };
  });
  const learners = servers.map(({ memberId }) => memberId).filter((id) => !voters.includes(id));
  const live = { servers, voters, learners, addresses: {}, self: voters[0]!, maxVoters: 5, replaceAfterMs: Infinity };
  const plan = planRoleChange(live, servers[0]!, role);
  if ("refusal" in plan) expect(plan.refusal).toContain(expected);
  else expect(Array.from(plan.preferences, (entry) => entry.join("=")).join(" ")).toBe(expected);
});
