import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { optimisticLockConflict, tooManyRequests } from "#api/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { QueueMetrics } from "./metrics.ts";
import { createWorkQueue, type ReconcileResult } from "./work-queue.ts";

function setUp(reconcile: (key: string, run: number) => Promise<ReconcileResult> | ReconcileResult, concurrency = 2) {
  const world = createFakeWorld();
  const runs: string[] = [];
  const queue = createWorkQueue({
    world,
    name: "test",
    concurrency,
    reconcile: async (key) => {
      runs.push(key);
      return reconcile(key, runs.filter((each) => each === key).length);
    },
  });
  return { world, queue, runs };
}

describe("createWorkQueue", () => {
  test("queued keys are deduplicated, and a key added during processing is requeued", async () => {
    const gate = Promise.withResolvers<void>();
    const { world, queue, runs } = setUp((_, run) => (run === 1 ? gate.promise : undefined));
    for (let i = 0; i < 5; i++) queue.add("a");
    await world.settle();
    expect([runs, queue.stats.queued]).toEqual([["a"], 0]);
    for (let i = 0; i < 5; i++) queue.add("a");
    gate.resolve();
    await queue.idle();
    expect(runs).toEqual(["a", "a"]);
  });

  test("a key with several delayed adds is processed once, at the earliest time", async () => {
    const { world, queue, runs } = setUp(() => undefined);
    queue.addAfter("a", 5000);
    queue.addAfter("a", 1000);
    queue.addAfter("a", 3000);
    await world.advance(999);
    expect(runs).toEqual([]);
    await world.advance(1);
    expect(runs).toEqual(["a"]);
    queue.addAfter("b", 1000);
    queue.add("b");
    await world.advance(60_000);
    expect(runs).toEqual(["a", "b"]);
  });

  test("a key runs again after requeueAfterMs", async () => {
    const { world, queue, runs } = setUp((_, run) => (run < 3 ? { requeueAfterMs: 1000 } : undefined));
    queue.add("a");
    await world.advance(10_000);
    expect(runs.length).toBe(3);
  });

  test("a failed key runs again with increasing backoff, which a success resets", async () => {
    const times: number[] = [];
    const { world, queue } = setUp((_, run) => {
      times.push(world.clock.monotonicMs());
      if (run <= 6) throw new Error("not yet");
    });
    queue.add("a");
    await world.advance(60_000);
    const pauses = times.slice(1).map((each, index) => each - times[index]!);
    expect(pauses.length).toBe(6);
    for (const [index, pause] of pauses.entries()) {
      expect(pause).toBeGreaterThanOrEqual((5 * 2 ** index) / 2);
      expect(pause).toBeLessThanOrEqual(5 * 2 ** index);
    }
    expect(queue.stats).toEqual({ queued: 0, processing: 0, delayed: 0, runs: 7, errors: 6 });
  });

  test("a conflict is not logged as a warning, and Retry-After is honored", async () => {
    const of = { group: "", resource: "pods" };
    const { world, queue, runs } = setUp((key, run) => {
      if (run > 1) return;
      if (key === "conflict") throw optimisticLockConflict(of, "x");
      throw tooManyRequests("slow down", 30);
    });
    for (const key of ["conflict", "busy"]) queue.add(key);
    await world.advance(29_000);
    expect(runs).toEqual(["conflict", "busy", "conflict"]);
    await world.advance(2000);
    expect(runs.at(-1)).toBe("busy");
    expect(world.logs.filter((each) => each.level === "warn").map((each) => each.fields["key"])).toEqual(["busy"]);
  });

  test("stop waits for running keys and starts no others", async () => {
    const gate = Promise.withResolvers<void>();
    const { world, queue, runs } = setUp(() => gate.promise, 1);
    for (const key of ["a", "b"]) queue.add(key);
    queue.addAfter("c", 10);
    await world.settle();
    const stopped = queue.stop();
    gate.resolve();
    await stopped;
    await world.advance(1000);
    expect([runs, world.pendingTimers]).toEqual([["a"], 0]);
  });

  test("a key never runs twice at once, the concurrency is respected, and no request is lost", async () => {
    const step = fc.record({
      key: fc.constantFrom("a", "b", "c", "d"),
      delayMs: fc.constantFrom(0, 0, 5, 50),
      waitMs: fc.constantFrom(0, 0, 3, 20),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), fc.integer({ min: 1, max: 3 }), async (steps, concurrency) => {
        const world = createFakeWorld();
        const busy = new Set<string>();
        const wanted = new Map<string, number>();
        const begun = new Map<string, number>();
        const queue = createWorkQueue({
          world,
          name: "test",
          concurrency,
          async reconcile(key) {
            expect(busy.has(key)).toBe(false);
            busy.add(key);
            expect(busy.size).toBeLessThanOrEqual(concurrency);
            begun.set(key, world.clock.monotonicMs());
            await new Promise<void>((resolve) => void world.clock.after(7, resolve));
            busy.delete(key);
          },
        });
        for (const { key, delayMs, waitMs } of steps) {
          wanted.set(key, world.clock.monotonicMs());
          queue.addAfter(key, delayMs);
          await world.advance(waitMs);
        }
        await world.advance(10_000);
        await queue.idle();
        // Each key has run after its last addition.
        for (const [key, atMs] of wanted) expect(begun.get(key)!).toBeGreaterThanOrEqual(atMs);
      }),
      { numRuns: 50 },
    );
  });
});

test("metrics report queue depth and queue latency", async () => {
  const world = createFakeWorld();
  const metrics = new QueueMetrics();
  const gate = Promise.withResolvers<void>();
  const queue = createWorkQueue({ world, name: "test", concurrency: 1, metrics, reconcile: () => gate.promise });
  for (const key of ["a", "b", "b", "c"]) queue.add(key);
  expect(metrics.format()).toContain('workqueue_depth{name="test"} 2\n');
  await world.advance(3000);
  gate.resolve();
  await queue.idle();
  expect(metrics.of("test")).toMatchObject({ adds: 3, depth: 0, waitSeconds: { sum: 6 }, workSeconds: { sum: 3 } });
});
