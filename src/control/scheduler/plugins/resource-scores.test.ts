import { expect, test } from "bun:test";
import type { ScoringStrategy } from "../configuration/profile.ts";
import { allocationScore, balanceScore } from "./resource-scores.ts";
import { testNode, testState, testPod } from "../test-objects.ts";

const foo = "intel.com/foo";

/** A node with `used` resources, and a pod that requests others. */
function scene(has: Record<string, string>, used: Record<string, string>, asked: Record<string, string>) {
  const { cpu = "8", memory = "1Gi", ...extended } = has;
  const { cluster } = testState(
    [testNode("n", { cpu, memory, extended })],
    [testPod("o", { on: "n", requests: used })],
  );
  return [cluster.node("n")!, cluster.podInfo(testPod("p", { requests: asked })).template] as const;
}

test("scores upstream's bin packing example as 60 on the first node and 69 on the second", () => {
  const strategy: ScoringStrategy = {
    type: "RequestedToCapacityRatio",
    resources: [
      { name: foo, weight: 5 },
      { name: "memory", weight: 1 },
      { name: "cpu", weight: 3 },
    ],
    requestedToCapacityRatio: {
      shape: [
        { utilization: 0, score: 0 },
        { utilization: 100, score: 10 },
      ],
    },
  };
  const asked = { [foo]: "2", memory: "256Mi", cpu: "2" };
  // (75·5 + 50·1 + 37·3) / 9
  expect(allocationScore(strategy, ...scene({ [foo]: "4" }, { [foo]: "1", memory: "256Mi", cpu: "1" }, asked))).toBe(
    60,
  );
  // (50·5 + 75·1 + 100·3) / 9
  expect(allocationScore(strategy, ...scene({ [foo]: "8" }, { [foo]: "2", memory: "512Mi", cpu: "6" }, asked))).toBe(
    69,
  );
});

test("LeastAllocated and MostAllocated are opposites; pods without requests count with a default", () => {
  const resources = [
    { name: "cpu", weight: 1 },
    { name: "memory", weight: 1 },
  ];
  const score = (type: ScoringStrategy["type"], asked: Record<string, string>) =>
    allocationScore({ type, resources }, ...scene({ memory: "8Gi" }, { cpu: "2", memory: "2Gi" }, asked));
  expect([
    score("LeastAllocated", { cpu: "2", memory: "2Gi" }),
    score("MostAllocated", { cpu: "2", memory: "2Gi" }),
  ]).toEqual([50, 50]);
  expect([score("LeastAllocated", {}), score("MostAllocated", {})]).toEqual([72, 26]);
});

test("the BalancedAllocation score is 75 if the balance is unchanged, and higher if the pod improves it", () => {
  const resources = [
    { name: "cpu", weight: 1 },
    { name: "memory", weight: 1 },
  ];
  const score = (used: Record<string, string>, asked: Record<string, string>) =>
    balanceScore(resources, ...scene({ memory: "8Gi" }, used, asked));
  expect(score({}, { cpu: "4", memory: "4Gi" })).toBe(75);
  expect(score({ cpu: "8" }, { memory: "8Gi" })).toBe(100);
  expect(score({}, { cpu: "8" })).toBe(50);
});
