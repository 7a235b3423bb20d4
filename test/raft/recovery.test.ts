/**
 * Tests how long a recovering member waits for peers that could know its earlier promises.
 * test/testdata/raft/recovery.txt tests the protocol.
 */
import { expect, test } from "bun:test";
import { Cluster } from "./cluster.ts";

/** Returns the output of the last command. */
function play(...commands: readonly string[]): readonly string[] {
  const cluster = new Cluster();
  return commands.map((command) => cluster.run(command)).at(-1)!;
}

const replicated = ["led 3", "propose 1 a", "stabilize"];
const election = ["tick 3 14", "stabilize", "tick 3 14", "stabilize"];

test("a recovering member with an intact log eventually votes, even if a voter is permanently down", () => {
  const restarted = [...replicated, "forget 2 3", "partition 1 | 2 3", "tick 2 1", "stabilize"];
  expect(play(...restarted, "tick 2 49", ...election, "status 2")).toEqual([expect.stringContaining("recovering")]);
  const later = [...restarted, "tick 2 50", "tick 2 50", ...election];
  expect(play(...later, "status 3")[0]).toStartWith("3: leader");
});

test("a member with known log loss never votes for a candidate that lacks the lost entries", () => {
  const lost = ["led 3", "partition 1 2 | 3", "propose 1 a", "stabilize", "forget 2 2", "stabilize"];
  const later = [...lost, "partition 1 | 2 3", "tick 2 1", "stabilize", "tick 2 50", "tick 2 500", ...election];
  expect(play(...later, "status 2 3")).toEqual([
    expect.stringMatching(/^2: .* last 1\/1 recovering$/),
    expect.stringContaining("3: preCandidate"),
  ]);
  const healed = [...later, "heal", "tick 1 1", "stabilize", "tick 1 1", "stabilize", "tick 2 1"];
  expect(play(...healed, "status 2")).toEqual(["2: follower term 1 leader 1 committed 2 last 2/1"]);
});

test("a member recovers even if all its known voters left while it was offline", () => {
  const off = ["led 3", "change 1 1 + 2 3", "stabilize", "partition 1 2 | 3"];
  const replaced = [...off, "change 1 2 + 3", "stabilize", "partition 1 | 2 3", "forget 3 99"];
  const heartbeat = ["tick 2 1", "stabilize"];
  const later = [...replaced, ...heartbeat, "tick 3 50", ...heartbeat, ...heartbeat, "tick 3 1"];
  expect(play(...later, "status 3")[0]).toMatch(/^3: follower term 2 leader 2 committed (\d) last \1\/2$/);
});
