import { expect, test } from "bun:test";
import { SeededRandom } from "#lab/sim/index.ts";
import { chooseFaults, faults, faultScheduleOf } from "./faults.ts";

const namesOf = (seed: number) =>
  faultScheduleOf(faults, new SeededRandom(seed))
    .take(faults.length)
    .map(({ name }) => name)
    .toArray();

test("the seed determines the fault order, and no fault repeats before all have run", () => {
  expect(namesOf(1)).toEqual(namesOf(1));
  expect(namesOf(1)).not.toEqual(namesOf(2));
  expect(new Set(namesOf(1)).size).toBe(faults.length);
});

test("a fault is skipped with a reason if a tool or a node is missing", () => {
  const only = ["kill", "isolate", "flush rules", "docker"];
  const { chosen, leftOut } = chooseFaults({ only, nodes: 1, hasProgram: (name) => name === "iptables" });
  expect(chosen.map(({ name }) => name)).toEqual(["kill", "docker"]);
  expect(leftOut).toEqual([
    { name: "isolate", why: "it needs 2 nodes" },
    { name: "flush rules", why: "nft is not installed on this machine" },
  ]);
});
