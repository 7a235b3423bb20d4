import { expect, test } from "bun:test";
import { formatTime } from "#api/index.ts";
import type { PodDisruptionBudget, PodDisruptionBudgetSpec } from "#api/types/policy.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { startMs, testPod } from "../shared/test-objects.ts";
import { planPdbStatus } from "./plan.ts";

const budget = (spec: PodDisruptionBudgetSpec, disruptedPods: Record<string, string> = {}): PodDisruptionBudget => ({
  metadata: namespacedMeta({ name: "b", generation: 2 }),
  spec,
  status: { disruptedPods },
});

const pods = (ready: number, sick = 0) =>
  Array.from({ length: ready + sick }, (_, index) => testPod(`p${index}`, { ready: index < ready }));

test.each([
  [{ minAvailable: 2 }, 3, 0, 1],
  [{ minAvailable: 2 }, 2, 5, 0],
  [{ minAvailable: "50%" }, 5, 0, 2],
  [{ maxUnavailable: 1 }, 5, 0, 1],
  [{ maxUnavailable: 1 }, 4, 1, 0],
  [{ maxUnavailable: "30%" }, 5, 0, 2],
  [{ maxUnavailable: "100%" }, 5, 0, 5],
  [{ minAvailable: 0 }, 0, 0, 0],
])("%j with %d ready and %d unready pods allows %d disruptions", (spec, ready, sick, expected) => {
  const { status } = planPdbStatus({
    budget: budget(spec),
    pods: pods(ready, sick),
    wanted: ready + sick,
    nowMs: startMs,
  });
  expect(status.disruptionsAllowed).toBe(expected);
  expect(status.observedGeneration).toBe(2);
});

test("a pod in disruptedPods is not counted as healthy until its entry expires", () => {
  const disrupted = { p0: formatTime(startMs), elsewhere: formatTime(startMs) };
  const input = { budget: budget({ maxUnavailable: 1 }, disrupted), pods: pods(3), wanted: 3 };
  const during = planPdbStatus({ ...input, nowMs: startMs + 60_000 });
  expect(during.status).toMatchObject({ disruptionsAllowed: 0, disruptedPods: { p0: formatTime(startMs) } });
  expect(during.requeueAfterMs).toBe(60_000);
  expect(planPdbStatus({ ...input, nowMs: startMs + 120_000 }).status.disruptionsAllowed).toBe(1);
});
