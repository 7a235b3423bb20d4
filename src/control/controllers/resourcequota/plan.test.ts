import { describe, expect, test } from "bun:test";
import type { CountedObject } from "#api/index.ts";
import type { ResourceQuota } from "#api/types/core.v1.ts";
import { isQuotaStatusStale, quotaKindsOf, planQuotaStatus } from "./plan.ts";

const quota = (hard: Record<string, string>, status?: ResourceQuota["status"], scopes?: string[]): ResourceQuota =>
  ({
    metadata: { name: "q" },
    spec: { hard, ...(scopes ? { scopes } : {}) },
    ...(status ? { status } : {}),
  }) as ResourceQuota;
const pod = (cpu?: string, phase = "Running"): CountedObject => ({
  group: "",
  plural: "pods",
  object: {
    metadata: { name: "p" },
    spec: { containers: [{ name: "c", ...(cpu ? { resources: { requests: { cpu } } } : {}) }] },
    status: { phase },
  } as CountedObject["object"],
});
const widget: CountedObject = { group: "example.com", plural: "widgets", object: { metadata: {} } };

test("derives the kinds to count from a quota's hard limits", () => {
  const hard = { "limits.cpu": "1", "services.nodeports": "1", "count/widgets.example.com": "1", "count/secrets": "1" };
  expect(quotaKindsOf(quota(hard))).toEqual([
    { group: "", plural: "pods" },
    { group: "", plural: "secrets" },
    { group: "", plural: "services" },
    { group: "example.com", plural: "widgets" },
  ]);
});

describe("ResourceQuota status", () => {
  const hard = { pods: "5", cpu: "4", "count/widgets.example.com": "2", secrets: "1" };

  test("sums the usage of all objects, and reports 0 if there are none", () => {
    expect(planQuotaStatus(quota(hard), [pod("500m"), pod("1"), pod("9", "Failed"), widget], 0)).toEqual({
      hard,
      used: { pods: "2", cpu: "1500m", "count/widgets.example.com": "1", secrets: "0" },
    });
  });

  test("counts only objects that match the quota's scopes", () => {
    expect(planQuotaStatus(quota({ pods: "5" }, undefined, ["BestEffort"]), [pod("1"), pod()], 0)?.used).toEqual({
      pods: "1",
    });
  });

  test("is not written if it is up to date", () => {
    const used = { pods: "1", cpu: "500m", "count/widgets.example.com": "0", secrets: "0" };
    expect(planQuotaStatus(quota(hard, { hard, used }), [pod("500m")], 0)).toBeUndefined();
    expect(planQuotaStatus(quota(hard, { hard: { pods: "4" }, used }), [pod("500m")], 0)?.hard).toEqual(hard);
  });
});

test("a quota needs recalculation after it is created or changed", () => {
  const used = { pods: "1" };
  expect(isQuotaStatusStale(quota({ pods: "5" }))).toBe(true);
  expect(isQuotaStatusStale(quota({ pods: "5" }, { hard: { pods: "5" }, used }))).toBe(false);
  expect(isQuotaStatusStale(quota({ pods: "6" }, { hard: { pods: "5" }, used }))).toBe(true);
});
