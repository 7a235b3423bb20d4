import { expect, test } from "bun:test";
import type { NodeCondition } from "../types/core.v1.ts";
import { planComponentConditions, probeComponent } from "./node-health.ts";

test("a Node is updated only when component health changes, and problem start times are preserved", () => {
  const healthy = [{ name: probeComponent }, { name: "http-proxy" }];
  const failing = (detail: string) => [
    { name: probeComponent },
    { name: "http-proxy", problems: [{ code: "PortUnavailable", detail } as const] },
  ];
  const type = "component.kubun.dev/http-proxy";
  const present = [
    { type: "Ready", status: "True" },
    ...planComponentConditions([], failing("a"), 0),
  ] as NodeCondition[];
  expect(planComponentConditions(present, failing("a"), 60_000)).toEqual([]);
  expect(planComponentConditions(present, failing("b"), 60_000)).toMatchObject([
    {
      type,
      status: "False",
      reason: "PortUnavailable",
      message: "PortUnavailable: b",
      lastTransitionTime: "1970-01-01T00:00:00Z",
    },
  ]);
  expect(planComponentConditions(present, healthy, 60_000)).toEqual([{ type, $patch: "delete" }]);
});
