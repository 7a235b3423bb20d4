import { expect, test } from "bun:test";
import type { FlowSchema } from "#api/types/flowcontrol.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { planFlowSchemaStatus } from "./plan.ts";

const schema: FlowSchema = { metadata: liveMeta({ name: "s" }), spec: { priorityLevelConfiguration: { name: "l" } } };
const nowMs = Date.UTC(2026, 0, 1);

test("the Dangling condition reports a missing priority level, with its transition time", () => {
  const missing = planFlowSchemaStatus(schema, false, nowMs)!;
  expect(missing.conditions).toEqual([
    {
      type: "Dangling",
      status: "True",
      reason: "NotFound",
      message: 'This FlowSchema references the PriorityLevelConfiguration object named "l" but there is no such object',
      lastTransitionTime: "2026-01-01T00:00:00Z",
    },
  ]);
  expect(planFlowSchemaStatus({ ...schema, status: missing }, false, nowMs + 1000)).toBeUndefined();
  const found = planFlowSchemaStatus({ ...schema, status: missing }, true, nowMs + 1000)!;
  expect(found.conditions).toMatchObject([
    { status: "False", reason: "Found", lastTransitionTime: "2026-01-01T00:00:01Z" },
  ]);
});

test("the transition time is unchanged if only the priority level changes", () => {
  const status = planFlowSchemaStatus(schema, true, nowMs)!;
  const moved: FlowSchema = { ...schema, spec: { priorityLevelConfiguration: { name: "m" } }, status };
  expect(planFlowSchemaStatus(moved, true, nowMs + 1000)!.conditions![0]!.lastTransitionTime).toBe(
    "2026-01-01T00:00:00Z",
  );
});
