import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { schedulerPlugins } from "../plugins/index.ts";
import { SchedulingQueue } from "../queue/scheduling-queue.ts";
import { testState, testPod } from "../test-objects.ts";
import { SchedulingLoop } from "./scheduling-loop.ts";

/** Makes a loop over `pods` pods. Each pod starts a write that ends when the test says so. */
function loopOver(pods: number, writesMax: number) {
  const { clock, settle, advance } = createFakeWorld();
  const { cluster } = testState([]);
  const queue = new SchedulingQueue(schedulerPlugins);
  const loop = new SchedulingLoop({ clock, queue, writesMax });
  const scheduled: string[] = [];
  const ends: (() => void)[] = [];
  for (let at = 0; at < pods; at++) queue.add(cluster.podInfo(testPod(`p${at}`)));
  const start = () =>
    loop.start(({ info }) => {
      scheduled.push(info.uid);
      const { promise, resolve } = Promise.withResolvers<void>();
      ends.push(resolve);
      loop.track(promise);
    });
  return { loop, queue, cluster, scheduled, ends, start, settle, advance };
}

test("no pod is scheduled before the loop starts or after it stops", async () => {
  const { loop, scheduled, ends, start, settle } = loopOver(2, 1);
  loop.wake();
  await settle();
  expect(scheduled).toEqual([]);
  start();
  await settle();
  const stopped = loop.stop();
  ends[0]!();
  await stopped;
  await settle();
  expect(scheduled).toEqual(["pod-p0"]);
});

test("scheduling pauses when too many writes are in flight, until half have finished", async () => {
  const { scheduled, ends, start, settle } = loopOver(20, 4);
  start();
  await settle();
  expect(scheduled.length).toBe(4);
  ends[0]!();
  await settle();
  expect(scheduled.length).toBe(4);
  ends[1]!();
  await settle();
  expect(scheduled.length).toBe(6);
});

test("the loop yields to other work while scheduling many pods, even as writes finish", async () => {
  const { scheduled, ends, start, settle, advance } = loopOver(600, 1_000);
  start();
  await settle();
  expect(scheduled.length).toBe(500);
  ends[0]!();
  await settle();
  expect(scheduled.length).toBe(500);
  await advance(0);
  expect(scheduled.length).toBe(600);
});

test("a pod is scheduled when its backoff expires", async () => {
  const { loop, queue, cluster, scheduled, start, settle, advance } = loopOver(0, 4);
  start();
  await settle();
  queue.putFailed(
    { info: cluster.podInfo(testPod("late")), attempts: 1, sequence: 0, attemptAtMs: 0, firstAttemptAtMs: 0 },
    0,
  );
  loop.wake();
  await settle();
  expect(scheduled).toEqual([]);
  await advance(1_000);
  expect(scheduled).toEqual(["pod-late"]);
});
