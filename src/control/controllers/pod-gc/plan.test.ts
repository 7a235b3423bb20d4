import { expect, test } from "bun:test";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { startMs, testPod } from "../shared/test-objects.ts";
import { isOutOfService, planPodGc } from "./plan.ts";

test("a node is out of service when it has the out-of-service taint and is not ready", () => {
  const node = (status: "True" | "False" | "Unknown", key: string) => ({
    metadata: liveMeta({ name: "n" }),
    spec: { taints: [{ key, effect: "NoExecute" as const }] },
    status: { conditions: [{ type: "Ready", status }] },
  });
  const taint = "node.kubernetes.io/out-of-service";
  expect(isOutOfService(node("Unknown", taint))).toBe(true);
  expect(isOutOfService(node("True", taint))).toBe(false);
  expect(isOutOfService(node("False", "other"))).toBe(false);
  const metadata = { labels: { "kubun.dev/keep-pods": "true" } };
  expect(isOutOfService({ ...node("Unknown", taint), metadata: liveMeta(metadata) })).toBe(false);
  expect(isOutOfService(undefined)).toBe(false);
});

test("deletes orphaned pods after a delay, unscheduled terminating pods, and the oldest terminated pods", () => {
  const pods = [
    testPod("fine", { nodeName: "here" }),
    testPod("orphan", { nodeName: "lost" }),
    testPod("fresh-orphan", { nodeName: "just-lost" }),
    testPod("never-placed", { nodeName: "", deleting: true }),
    testPod("waiting", { nodeName: "" }),
    testPod("abandoned", { nodeName: "broken", deleting: true }),
    testPod("not-yet-told", { nodeName: "broken" }),
    testPod("ending", { nodeName: "here", deleting: true }),
    testPod("done-2", { nodeName: "here", phase: "Failed", createdMs: startMs + 2000 }),
    testPod("done-1", { nodeName: "here", phase: "Succeeded", createdMs: startMs + 1000 }),
    testPod("done-3", { nodeName: "here", phase: "Succeeded", createdMs: startMs + 3000 }),
  ];
  const plan = (terminatedMax: number) => {
    const missing: Record<string, number> = { lost: 60_000, "just-lost": 1000 };
    const { orphaned, abandoned, unscheduled, surplus } = planPodGc({
      pods,
      hasNode: (name) => name === "here" || name === "broken",
      isOutOfService: (name) => name === "broken",
      missingForMs: (name) => missing[name] ?? 0,
      quarantineMs: 40_000,
      terminatedMax,
    });
    return [orphaned, abandoned, unscheduled, surplus].map((each) => each.map((pod) => pod.metadata.name));
  };
  expect(plan(1)).toEqual([["orphan"], ["abandoned"], ["never-placed"], ["done-1", "done-2"]]);
  expect(plan(0)).toEqual([["orphan"], ["abandoned"], ["never-placed"], []]);
});

test("excess terminated pods are chosen by age, then name, excluding orphaned and terminating pods", () => {
  const done = (name: string, createdMs: number, more: object = {}) =>
    testPod(name, { nodeName: "here", phase: "Succeeded", createdMs: startMs + createdMs, ...more });
  const { orphaned, surplus } = planPodGc({
    pods: [
      done("c", 1000),
      done("a", 2000),
      done("b", 1000),
      done("d", 1000, { nodeName: "" }),
      done("z", 0),
      done("orphan", 0, { nodeName: "lost" }),
      done("ending", 0, { deleting: true }),
      { metadata: namespacedMeta({ name: "unscheduled" }), spec: { containers: [] } },
    ],
    hasNode: (name) => name === "here",
    isOutOfService: () => false,
    missingForMs: () => 0,
    quarantineMs: 0,
    terminatedMax: 1,
  });
  expect([orphaned, surplus].map((pods) => pods.map(({ metadata }) => metadata.name))).toEqual([
    ["orphan"],
    ["z", "b", "c", "d"],
  ]);
});
