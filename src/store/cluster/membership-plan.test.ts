import { describe, expect, test } from "bun:test";
import { mulberry32 } from "#lib/base/fake-world.ts";
import { planMembership, desiredVoterCount, type MembershipInput, type ServerState } from "./membership-plan.ts";

const server = (memberId: number, more: Partial<ServerState> = {}): ServerState => ({
  memberId,
  address: `10.0.0.${memberId}:2380`,
  zone: "",
  requestedRole: "auto",
  silentMs: 0,
  isCaughtUp: true,
  ...more,
});

const input = (
  servers: readonly ServerState[],
  voters: readonly number[],
  learners: readonly number[] = [],
  more: Partial<MembershipInput> = {},
): MembershipInput => ({
  servers,
  voters,
  learners,
  addresses: Object.fromEntries(servers.map(({ memberId, address }) => [memberId, address])),
  self: voters[0]!,
  maxVoters: 5,
  replaceAfterMs: 60_000,
  ...more,
});

/** Formats the next step as `voters|learners: why`. */
function next(from: MembershipInput): string {
  const step = planMembership(from);
  if (step === undefined) return "nothing";
  const sorted = (ids: readonly number[]) => [...ids].sort((left, right) => left - right).join(",");
  return `${sorted(step.voters)}|${sorted(step.learners)}: ${step.why}`;
}

test("the number of voters is derived from the number of servers", () => {
  expect([1, 2, 3, 4, 5, 6, 7, 8].map((servers) => desiredVoterCount(servers, 5))).toEqual([1, 1, 3, 3, 5, 5, 5, 5]);
  expect([1, 3, 7, 9].map((servers) => desiredVoterCount(servers, 7))).toEqual([1, 3, 7, 7]);
  expect([3, 9].map((servers) => desiredVoterCount(servers, 1))).toEqual([1, 1]);
});

describe("adding servers", () => {
  test("a second server stays a learner", () => {
    expect(next(input([server(1), server(2)], [1]))).toBe("1|2: adding member 2 as a learner");
    expect(next(input([server(1), server(2)], [1], [2]))).toBe("nothing");
  });
  test("with three servers, two learners become voters in one step, when both have caught up", () => {
    const three = [server(1), server(2), server(3)];
    expect(next(input(three, [1], [2, 3]))).toBe("1,2,3|: promoting members 2, 3 to voter");
    const behind = [server(1), server(2), server(3, { isCaughtUp: false })];
    expect(next(input(behind, [1], [2, 3]))).toBe("nothing");
    const silent = [server(1), server(2), server(3, { silentMs: 5_000 })];
    expect(next(input(silent, [1], [2, 3]))).toBe("nothing");
  });
  test("the fourth server stays a learner until there is a fifth", () => {
    const four = [1, 2, 3, 4].map((id) => server(id));
    expect(next(input(four, [1, 2, 3], [4]))).toBe("nothing");
    expect(next(input([...four, server(5)], [1, 2, 3], [4, 5]))).toBe("1,2,3,4,5|: promoting members 4, 5 to voter");
  });
  test("voters are spread over zones; servers that request the voter role are preferred", () => {
    const zoned = [
      server(1, { zone: "a" }),
      server(2, { zone: "a" }),
      server(3, { zone: "b" }),
      server(4, { zone: "c" }),
    ];
    expect(next(input(zoned, [1], [2, 3, 4]))).toBe("1,3,4|2: promoting members 3, 4 to voter");
    const eager = [server(1), server(2), server(3), server(4, { requestedRole: "voter" })];
    expect(next(input(eager, [1], [2, 3, 4]))).toBe("1,2,4|3: promoting members 4, 2 to voter");
    expect(next(input(eager, [1, 2, 3], [4]))).toBe("1,3,4|2: member 4 asked to vote");
  });
  test("a server that requests the learner role is not promoted", () => {
    const shy = [server(1), server(2), server(3, { requestedRole: "learner" })];
    expect(next(input(shy, [1], [2, 3]))).toBe("nothing");
    expect(next(input(shy, [1, 2, 3]))).toBe("1|2,3: member 3 is configured as a learner");
    expect(next(input([...shy, server(4)], [1, 2, 3], [4]))).toBe("1,2,4|3: member 3 is configured as a learner");
  });
});

describe("removing servers", () => {
  test("a member without a node record is removed; a learner replaces a voter in the same step", () => {
    expect(next(input([server(1), server(2)], [1], [2, 3]))).toBe("1|2: member 3 has left");
    expect(next(input([server(1), server(2)], [1, 2, 3]))).toBe("1|2: member 3 has left");
    const four = [server(1), server(2), server(4)];
    expect(next(input(four, [1, 2, 3], [4]))).toBe("1,2,4|: member 3 has left, member 4 replaces it as a voter");
  });
  test("when two voters remain, the leader stays a voter", () => {
    expect(next(input([server(1), server(2)], [2, 1], [], { self: 2 }))).toBe("2|1: 1 voter is enough");
  });
  test("the only voter is kept, even without a node record", () => {
    expect(next(input([], [1]))).toBe("nothing");
  });
});

test("when a server rejoins as a new member, the old member is removed first", () => {
  const step = planMembership(input([server(1), server(3)], [1], [2]));
  expect(step).toEqual({ voters: [1], learners: [], addresses: { 1: "10.0.0.1:2380" }, why: "member 2 has left" });
});

describe("a dead voter", () => {
  const silent = (ms: number) => [server(1), server(2), server(3, { silentMs: ms }), server(4)];
  test("is replaced by a learner after a while, and becomes a learner itself", () => {
    expect(next(input(silent(59_000), [1, 2, 3], [4]))).toBe("nothing");
    expect(next(input(silent(61_000), [1, 2, 3], [4]))).toBe(
      "1,2,4|3: member 3 has been unreachable for 61 s, member 4 replaces it as a voter",
    );
  });
  test("stays a voter when no learner can replace it", () => {
    expect(next(input(silent(61_000).slice(0, 3), [1, 2, 3]))).toBe("nothing");
    const behind = [...silent(61_000).slice(0, 3), server(4, { isCaughtUp: false })];
    expect(next(input(behind, [1, 2, 3], [4]))).toBe("nothing");
  });
});

test("a new peer address is added to the Raft configuration", () => {
  const moved = [server(1), server(2, { address: "10.9.9.9:2380" })];
  const from = input(moved, [1], [2], { addresses: { 1: "10.0.0.1:2380", 2: "10.0.0.2:2380" } });
  expect(planMembership(from)).toEqual({
    voters: [1],
    learners: [2],
    addresses: { 1: "10.0.0.1:2380", 2: "10.9.9.9:2380" },
    why: "member 2 is at 10.9.9.9:2380",
  });
});

test("random changes: each step keeps a quorum of live voters, and planning terminates", () => {
  for (let seed = 1; seed <= 400; seed++) {
    const random = mulberry32(seed);
    const pick = <T>(...of: readonly T[]): T => of[Math.floor(random() * of.length)]!;
    let servers = [server(1)];
    let voters: readonly number[] = [1];
    let learners: readonly number[] = [];
    let nextId = 2;
    for (let round = 0; round < 30; round++) {
      const isJoining = random() < 0.5 || servers.length < 2;
      if (isJoining)
        servers.push(
          server(nextId++, { zone: pick("a", "b", "c"), requestedRole: pick("auto", "voter", "promoted", "learner") }),
        );
      else if (random() < 0.4)
        servers = servers.filter(({ memberId }) => memberId === 1 || memberId !== pick(...servers).memberId);
      else servers = servers.map((each) => ({ ...each, silentMs: each.memberId === 1 ? 0 : pick(0, 0, 0, 100_000) }));
      const alive = (ids: readonly number[]) =>
        ids.filter((id) => servers.some((each) => each.memberId === id && each.silentMs === 0)).length;
      for (let steps = 0; ; steps++) {
        expect(steps).toBeLessThan(60);
        const step = planMembership(input(servers, voters, learners, { self: voters[0]! }));
        if (step === undefined) break;
        const before = new Set(voters);
        const after = new Set(step.voters);
        // New voters are alive and were learners; no member is both voter and learner.
        for (const id of after.difference(before)) expect([learners.includes(id), alive([id])]).toEqual([true, 1]);
        expect(step.voters.filter((id) => step.learners.includes(id))).toEqual([]);
        if (after.symmetricDifference(before).size > 0) expect(alive(step.voters) * 2).toBeGreaterThan(after.size);
        // Replacing an unresponsive voter adds a live one.
        const wasQuorate = alive(voters) * 2 > voters.length;
        if (wasQuorate && step.why.includes("unreachable")) expect(alive(step.voters)).toBeGreaterThan(alive(voters));
        voters = step.voters;
        learners = step.learners;
      }
    }
  }
});

describe("with at most three voters", () => {
  const dead = { silentMs: 60_000 };
  const silent = { silentMs: 4_000 };
  const voter = { requestedRole: "voter" } as const;
  const promoted = { requestedRole: "promoted" } as const;
  const learner = { requestedRole: "learner" } as const;

  // Each row has the states of the servers 1, 2 and so on, the voters, the learners, and the next step.
  test.each<[string, Partial<ServerState>[], number[], number[], string]>([
    [
      "the voter that is silent longest is replaced first",
      [{}, dead, { silentMs: 70_000 }, {}],
      [1, 2, 3],
      [4],
      "1,2,4|3",
    ],
    ["the leader does not replace itself", [dead, {}, {}, {}], [1, 2, 3], [4], "nothing"],
    [
      "a briefly silent learner is promoted",
      [{}, {}, { silentMs: 3_000 }],
      [1, 2],
      [3],
      "1,2,3|: promoting member 3 to",
    ],
    ["a server that opted out of voting replaces no voter", [{}, {}, dead, learner], [1, 2, 3], [4], "nothing"],
    ["a surplus voter that left is not replaced", [{}, {}, {}, {}], [1, 2, 3, 9], [4], "1,2,3|4"],
    ["a surplus voter that opted out is not replaced", [{}, {}, {}, learner, {}], [1, 2, 3, 4], [5], "1,2,3|4,5"],
    ["the only server keeps its vote", [learner], [1], [], "nothing"],
    ["servers that opted out of voting do not count", [{}, {}, learner], [1, 2], [3], "1|2,3"],
    [
      "a silent voter is demoted first",
      [{}, {}, { silentMs: 3_000 }, { silentMs: 3_001 }],
      [1, 2, 3, 4],
      [],
      "1,2,3|4: 3 voters are enough",
    ],
    ["servers that asked to vote are demoted last", [{}, voter, {}, voter, {}], [1, 2, 3, 4, 5], [], "1,2,4|3,5"],
    [
      "a server that asked to vote replaces neither the leader nor another server that asked",
      [{}, voter, voter, voter],
      [1, 2, 3],
      [4],
      "nothing",
    ],
    ["a promoted server replaces the leader last", [{}, promoted, promoted, promoted], [1, 2, 3], [4], "2,3,4|1"],
    ["a server that asked to vote replaces a silent voter first", [{}, {}, silent, voter], [1, 2, 3], [4], "1,2,4|3"],
    ["a server that asked to vote does not replace the only voter", [{}, voter], [1], [2], "nothing"],
    ["a promoted server replaces the only voter", [voter, promoted], [1], [2], "2|1"],
    ["the only voter hands its vote over", [learner, {}], [1], [2], "2|1"],
    ["the only voter hands its vote over if it has left", [{}], [9], [1], "1|:"],
    ["the only voter waits for a silent learner", [learner, silent], [1], [2], "nothing"],
    ["a voter that the quorum needs is not demoted", [{}, learner, silent], [1, 2, 3], [], "nothing"],
    ["a voter that the quorum needs is not removed", [{}, silent], [1, 2, 9], [], "nothing"],
    ["a learner stands in for a voter that the quorum needs", [{}, learner, silent, {}], [1, 2, 3], [4], "1,3,4|2"],
    ["the last vote goes to the most responsive server", [learner, {}, { silentMs: 500 }], [1, 2, 3], [], "2|1,3"],
    ["several voters that have left are removed together", [{}], [1, 8, 9], [], "1|:"],
    ["a new learner joins the others", [{}, {}, {}], [1], [2], "1|2,3"],
  ])("%s", (_title, states, voters, learners, step) => {
    const servers = states.map((state, at) => server(at + 1, state));
    expect(next(input(servers, voters, learners, { maxVoters: 3 }))).toStartWith(step);
  });
});

test("an unknown address does not replace a known address", () => {
  expect(next(input([server(1, { address: "" })], [1], [], { addresses: { 1: "10.0.0.1:2380" } }))).toBe("nothing");
});
