import { describe, expect, test } from "bun:test";
import { formatTime } from "#api/index.ts";
import type { HorizontalPodAutoscalerSpec, MetricSpec } from "#api/types/autoscaling.v2.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { type ScalingHistory, recordScalingHistory } from "./behavior.ts";
import { planAutoscaler, planWithoutMetrics } from "./plan.ts";
import { metricFailure, type MetricReading } from "./proposal.ts";

const nowMs = Date.parse("2027-01-01T12:00:00Z");
const cpu: MetricSpec = {
  type: "Resource",
  resource: { name: "cpu", target: { type: "Utilization", averageUtilization: 50 } },
};
const queue: MetricSpec = {
  type: "External",
  external: { metric: { name: "queue" }, target: { type: "AverageValue", averageValue: "10" } },
};

/** Millicores used by a ready pod that requests 100, or the state of a pod without a usable sample. */
type Use = number | "missing" | "pending" | "starting";

function podOf(use: Use, at: number): Pod {
  const since = formatTime(nowMs - (use === "starting" ? 10_000 : 600_000));
  const conditions = [{ type: "Ready", status: use === "starting" ? "False" : "True", lastTransitionTime: since }];
  return {
    metadata: namespacedMeta({ name: `p${at}` }),
    spec: { containers: [{ name: "c", resources: { requests: { cpu: "100m" } } }] },
    status: { phase: use === "pending" ? "Pending" : "Running", startTime: since, conditions },
  };
}

const usage = (uses: readonly Use[]): MetricReading => ({
  type: "pods",
  byName: new Map(
    uses.flatMap((use, at) => {
      const milli = use === "starting" ? 1000 : use;
      return typeof milli === "number" ? [[`p${at}`, { milli, sinceMs: nowMs - 15_000 }] as const] : [];
    }),
  ),
});

const specOf = (more: Partial<HorizontalPodAutoscalerSpec>): HorizontalPodAutoscalerSpec => ({
  scaleTargetRef: { kind: "Deployment", name: "web" },
  minReplicas: 1,
  maxReplicas: 100,
  metrics: [cpu],
  ...more,
});

const noHistory: ScalingHistory = { recommendations: [], changes: [] };

function plan(uses: readonly Use[], spec: Partial<HorizontalPodAutoscalerSpec> = {}, readings = [usage(uses)]) {
  const autoscaler = { metadata: namespacedMeta(), spec: specOf(spec) };
  const counts = { replicas: uses.length, presentReplicas: uses.length };
  return planAutoscaler({ autoscaler, ...counts, pods: uses.map(podOf), readings, history: noHistory, atMs: 0, nowMs });
}

test.each<readonly [string, readonly Use[], number]>([
  ["twice the target doubles the replicas", [100, 100], 4],
  ["a fifth of the target scales down", [10, 10, 10, 10, 10], 1],
  ["usage within the 10 percent tolerance changes nothing", [54, 54], 2],
  ["a missing pod counts as idle before a scale-up", [120, "missing"], 3],
  ["a missing pod can prevent a scale-up", [80, "missing"], 2],
  ["a missing pod counts as busy before a scale-down", [10, 10, 10, "missing"], 3],
  ["pending pods count as capacity that is already being added", [100, 100, "pending", "pending"], 4],
  ["CPU that a pod uses for its start does not count", [50, "starting"], 2],
])("the HPA scales on CPU usage: %s", (_, uses, replicas) => expect(plan(uses).recommended).toBe(replicas));

test("the autoscaler's status reports the metric values and the reasons", () => {
  expect(plan([100, 100], { maxReplicas: 3 })).toMatchObject({
    replicas: 3,
    reason: "cpu resource utilization (percentage of request) above target",
    metrics: [
      { type: "Resource", resource: { name: "cpu", current: { averageUtilization: 100, averageValue: "100m" } } },
    ],
    conditions: [{ 2: "ReadyForNewScale" }, { 2: "ValidMetricFound" }, { 1: true, 2: "TooManyReplicas" }],
  });
});

test("scaleUp and scaleDown have separate tolerances", () => {
  expect(plan([54, 54], { behavior: { scaleUp: { tolerance: "0.05" } } }).replicas).toBe(3);
});

test("a container without a resource request is reported by name", () => {
  const memory: MetricSpec = { type: "Resource", resource: { ...cpu.resource!, name: "memory" } };
  expect(plan([1], { metrics: [memory] }).warnings).toEqual([
    {
      reason: "FailedGetResourceMetric",
      message: expect.stringContaining("missing request for memory in container c of Pod p0"),
    },
  ]);
});

test("the HPA uses the highest recommendation, and does not scale down while a metric fails", () => {
  const both = (uses: readonly Use[], other: MetricReading) =>
    plan(uses, { metrics: [cpu, queue] }, [usage(uses), other]).replicas;
  expect(both([50, 50], { type: "total", milli: 45_000 })).toBe(5);
  expect(both([100, 100], metricFailure("down"))).toBe(4);
  expect(both([10, 10], metricFailure("down"))).toBeUndefined();
});

test("missing pod metrics are not an error at zero replicas", () => {
  const from = (milli: number) =>
    plan([], { minReplicas: 0, metrics: [cpu, queue] }, [metricFailure("no pods"), { type: "total", milli }]);
  expect([from(0), from(1)]).toMatchObject([
    { replicas: 0, warnings: [] },
    { replicas: 1, warnings: [] },
  ]);
});

test("zero replicas disable autoscaling, unless the autoscaler itself scaled to zero", () => {
  const conditions = [{ type: "ScaledToZero", status: "True" }];
  const own = (minReplicas: number) => ({
    metadata: namespacedMeta(),
    spec: specOf({ minReplicas }),
    status: { desiredReplicas: 0, conditions },
  });
  expect(planWithoutMetrics({ metadata: namespacedMeta(), spec: specOf({}) }, 0)).toMatchObject({
    replicas: 0,
    conditions: [{ 2: "ScalingDisabled" }],
  });
  expect(planWithoutMetrics(own(0), 0)).toBeUndefined();
  expect(planWithoutMetrics(own(2), 0)?.replicas).toBe(2);
});

describe("scaling behavior", () => {
  /** Returns the replica count after each recommendation, at 15-second intervals. */
  function follow(
    from: number,
    wishes: readonly number[],
    behavior?: HorizontalPodAutoscalerSpec["behavior"],
  ): number[] {
    const spec = specOf({ metrics: [queue], ...(behavior && { behavior }) });
    let replicas = from;
    let history = { ...noHistory, recommendations: [{ atMs: 0, replicas: from }] } as ScalingHistory;
    return wishes.map((wish, at) => {
      const step = { spec, history, replicas, atMs: at * 15_000 };
      const readings: MetricReading[] = [{ type: "total", milli: wish * 10_000 }];
      const autoscaler = { metadata: namespacedMeta(), spec };
      const next = planAutoscaler({ ...step, autoscaler, presentReplicas: replicas, pods: [], readings, nowMs });
      history = recordScalingHistory(step, { recommended: next.recommended!, change: next.replicas! - replicas });
      return (replicas = next.replicas!);
    });
  }

  test("by default, scale-up adds four pods or doubles the replicas every 15 seconds", () => {
    expect(follow(1, [50, 50, 50, 50, 50])).toEqual([5, 10, 20, 40, 50]);
  });

  test("by default, scale-down waits five minutes", () => {
    expect(follow(10, Array<number>(21).fill(2)).slice(-2)).toEqual([10, 2]);
  });

  test("a short spike within the stabilization window causes no scale-up", () => {
    expect(follow(2, [9, 2, 4, 4, 4], { scaleUp: { stabilizationWindowSeconds: 40 } })).toEqual([2, 2, 2, 2, 4]);
  });

  test("scaling policies are relative to the replica count at the start of their period", () => {
    const policies = [
      { type: "Percent", value: 50, periodSeconds: 30 },
      { type: "Pods", value: 3, periodSeconds: 30 },
    ];
    const down = (selectPolicy: string) =>
      follow(20, [1, 1, 1, 1], { scaleDown: { stabilizationWindowSeconds: 0, selectPolicy, policies } });
    expect([down("Max"), down("Min"), down("Disabled")]).toEqual([
      [10, 10, 5, 5],
      [17, 17, 14, 14],
      [20, 20, 20, 20],
    ]);
  });
});
