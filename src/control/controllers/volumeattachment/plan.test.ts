import { expect, test } from "bun:test";
import type { Node } from "#api/types/core.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { fencedUnmountTimeoutMs, canDetachVolume, planAttachments, unmountTimeoutMs } from "./plan.ts";

test("a volume without multi-attach support is attached to only one node at a time", () => {
  const plan = (present: string[]) => planAttachments({ wanted: ["a", "b"], present, isExclusive: true });
  expect(plan([])).toEqual({ attach: ["a"], blocked: ["b"], detach: [] });
  expect(plan(["b"])).toEqual({ attach: [], blocked: ["a"], detach: [] });
  expect(plan(["c"])).toEqual({ attach: [], blocked: ["a", "b"], detach: ["c"] });
});

test.each([
  { ready: "True", unwantedForMs: 10 * unmountTimeoutMs, taint: "", may: false },
  { ready: "Unknown", unwantedForMs: unmountTimeoutMs - 1, taint: "", may: false },
  { ready: "Unknown", unwantedForMs: unmountTimeoutMs, taint: "", may: true },
  { ready: "Unknown", unwantedForMs: 0, taint: "node.kubernetes.io/out-of-service", may: true },
] as const)("decides whether a mounted volume may be detached: %j", ({ ready, unwantedForMs, taint, may }) => {
  const node: Node = {
    metadata: liveMeta(),
    spec: { taints: [{ key: taint, effect: "NoExecute" }] },
    status: { volumesInUse: ["v"], conditions: [{ type: "Ready", status: ready }] },
  };
  expect(canDetachVolume({ node, volume: "v", unwantedForMs })).toBe(may);
});

test.each([
  { ready: "Unknown", unwantedForMs: fencedUnmountTimeoutMs, may: true },
  { ready: "Unknown", unwantedForMs: fencedUnmountTimeoutMs - 1, may: false },
  { ready: "False", unwantedForMs: fencedUnmountTimeoutMs, may: false },
])("pod fencing shortens the force-detach timeout only on an unreachable node: %j", ({ ready, unwantedForMs, may }) => {
  const node = {
    metadata: liveMeta(),
    status: { volumesInUse: ["v"], conditions: [{ type: "Ready", status: ready }] },
  };
  expect(canDetachVolume({ node, volume: "v", unwantedForMs, isFenced: true })).toBe(may);
});

test.each([
  { ready: "Unknown", unwantedForMs: 0, may: false },
  { ready: "Unknown", unwantedForMs: unmountTimeoutMs, may: true },
  { ready: "True", unwantedForMs: 0, may: false },
  { ready: "True", unwantedForMs: unmountTimeoutMs, may: true },
])("decides whether a volume may be detached from a deleted node: %j", ({ ready, unwantedForMs, may }) => {
  const deletedNode = {
    metadata: liveMeta(),
    status: { volumesInUse: ["v"], conditions: [{ type: "Ready", status: ready }] },
  };
  expect(canDetachVolume({ node: undefined, deletedNode, volume: "v", unwantedForMs })).toBe(may);
});
