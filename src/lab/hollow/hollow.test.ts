import { describe, expect, test } from "bun:test";
import { isConditionTrue } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { heartbeatPeriodMs } from "./node.ts";
import { podLifecyclesWithFailures } from "./pod-failures.ts";
import {
  transitionDelayMs,
  finishedStatus,
  nextPodTransition,
  podAddress,
  type HollowPodLifecycle,
  runningStatus,
} from "./pod.ts";
import { TimingWheel } from "./wheel.ts";

describe("timing wheel", () => {
  test("delivers the items of each tick together, using one timer", async () => {
    const world = createFakeWorld();
    const seen: [number, readonly string[]][] = [];
    const wheel = new TimingWheel<string>({
      clock: world.clock,
      tickMs: 10,
      onDue: (items) => void seen.push([world.clock.monotonicMs(), items]),
    });
    wheel.add("late", 95);
    wheel.add("a", 11);
    wheel.add("b", 19);
    wheel.add("now", 0);
    expect(world.pendingTimers).toBe(1);
    await world.advance(50);
    wheel.add("c", 1);
    await world.advance(1000);
    expect(seen).toEqual([
      [0, ["now"]],
      [20, ["a", "b"]],
      [60, ["c"]],
      [100, ["late"]],
    ]);
    expect(world.pendingTimers).toBe(0);
  });

  test("an item added by a callback is delivered when it is due", async () => {
    const world = createFakeWorld();
    let beats = 0;
    const wheel: TimingWheel<string> = new TimingWheel({
      clock: world.clock,
      tickMs: 10,
      onDue: (items) =>
        items.forEach((item) => {
          beats++;
          wheel.add(item, 100);
        }),
    });
    wheel.add("x", 100);
    await world.advance(1000);
    expect(beats).toBe(10);
    wheel.stop();
    expect(world.pendingTimers).toBe(0);
  });
});

test("heartbeats never exceed 500 per second", () => {
  expect([1, 200, 500, 5_000, 15_000].map(heartbeatPeriodMs)).toEqual([1_000, 1_000, 1_000, 10_000, 30_000]);
});

describe("a hollow pod's next lifecycle step", () => {
  const life = { startMs: 0, stopMs: 0 };
  const pod = (phase: string, spec: object = {}, meta: object = {}) =>
    ({
      metadata: meta,
      spec: { containers: [], ...spec },
      status: { phase, conditions: [{ type: "Ready", status: "True" }] },
    }) as unknown as Pod;
  test.each([
    ["bound", pod("Pending"), life, "start"],
    ["running", pod("Running"), life, undefined],
    ["running, with an end", pod("Running"), { ...life, runMs: 5 }, "finish"],
    ["finished", pod("Failed"), { ...life, runMs: 5 }, undefined],
    ["deleted", pod("Running", {}, { deletionTimestamp: "2026-01-01T00:00:00Z" }), life, "stop"],
  ] as const)("is computed for: %s", (_, given, itsLife, step) => expect(nextPodTransition(given, itsLife)).toBe(step));
});

describe("pod lifecycle", () => {
  /** Lists up to `stepsMax` kubelet steps, each with its time and the resulting pod status. */
  function lived(life: HollowPodLifecycle, restartPolicy: string, stepsMax = 7): readonly string[] {
    const spec = { restartPolicy, containers: [{ name: "c", image: "i" }] };
    let pod = { metadata: { uid: "u" }, spec, status: { phase: "Pending" } } as Pod;
    let nowMs = 0;
    const seen: string[] = [];
    for (let step = nextPodTransition(pod, life); step && seen.length < stepsMax; step = nextPodTransition(pod, life)) {
      const delayMs = transitionDelayMs(step, pod, life);
      if (!Number.isFinite(delayMs)) break;
      nowMs += delayMs;
      const isReady = step === "ready" || !life.readyMs;
      const status =
        step === "finish" ? finishedStatus(pod, life.exitCode ?? 0, nowMs) : runningStatus(pod, nowMs, { isReady });
      pod = { ...pod, status };
      const [container] = status.containerStatuses!;
      const ready = isConditionTrue(status.conditions, "Ready") ? "ready" : "not ready";
      seen.push(`${nowMs} ${step}: ${status.phase}, ${ready}, ${container!.restartCount} restarts`);
    }
    return seen;
  }

  test("has a single step if nothing fails", () =>
    expect(lived({ startMs: 7, stopMs: 0 }, "Always")).toEqual(["7 start: Running, ready, 0 restarts"]));

  test("ends if the pod is not restarted", () =>
    expect(lived({ startMs: 0, readyMs: 3, runMs: 10, exitCode: 1, stopMs: 0 }, "Never")).toEqual([
      "0 start: Running, not ready, 0 restarts",
      "3 ready: Running, ready, 0 restarts",
      "10 finish: Failed, not ready, 0 restarts",
    ]));

  test("restarts a crashing pod with increasing backoff", () =>
    expect(lived({ startMs: 0, readyMs: 9, runMs: 5, exitCode: 1, stopMs: 0 }, "Always")).toEqual([
      "0 start: Running, not ready, 0 restarts",
      "5 finish: Running, not ready, 1 restarts",
      "10005 restart: Running, not ready, 1 restarts",
      "10010 finish: Running, not ready, 2 restarts",
      "30010 restart: Running, not ready, 2 restarts",
      "30015 finish: Running, not ready, 3 restarts",
      "70015 restart: Running, not ready, 3 restarts",
    ]));

  test("may never reach Ready", () =>
    expect(lived({ startMs: 0, readyMs: Number.POSITIVE_INFINITY, stopMs: 0 }, "Always")).toHaveLength(1));
});

test("failures affect about the configured fraction of pods, and always the same pods", () => {
  const lifeOf = podLifecyclesWithFailures({ startMs: 50, crashing: 0.2, unready: 0.1 });
  const pods = Array.from({ length: 5_000 }, (_, index) => ({ metadata: { uid: `pod-${index}` } }) as Pod);
  const lives = pods.map(lifeOf);
  expect(pods.map(lifeOf)).toEqual(lives);
  const share = (of: (life: HollowPodLifecycle) => boolean) => lives.filter(of).length / lives.length;
  expect(share(({ runMs }) => runMs !== undefined)).toBeCloseTo(0.2, 1);
  expect(share(({ readyMs }) => readyMs === Number.POSITIVE_INFINITY)).toBeCloseTo(0.1, 1);
  expect(share(({ startMs }) => startMs < 50)).toBeCloseTo(0.5, 1);
});

test("pod addresses are unique and in 10.128.0.0/9", () => {
  expect([0, 1, 254, 255, 65_535, 2 ** 23 - 3, 2 ** 23 - 2].map(podAddress)).toEqual([
    "10.128.0.1",
    "10.128.0.2",
    "10.128.0.255",
    "10.128.1.0",
    "10.129.0.0",
    "10.255.255.254",
    "10.128.0.1",
  ]);
});
