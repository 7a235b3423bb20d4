import { describe, expect, test } from "bun:test";
import { namespacedMeta } from "#test/support/live-objects.ts";
import type { PluginName } from "../configuration/profile.ts";
import * as fc from "fast-check";
import type { ClusterEventType } from "../state/cluster-state.ts";
import { schedulerPlugins } from "../plugins/index.ts";
import { PodTemplates } from "../state/pod-template.ts";
import { defaultBackoff, SchedulingQueue, unschedulableMaxMs, type QueuedPod } from "./scheduling-queue.ts";

const templates = new PodTemplates();
const info = (name: string, priority = 0) =>
  templates.podInfo({ metadata: namespacedMeta({ name, uid: name }), spec: { containers: [], priority } });
const { initialMs } = defaultBackoff;
const fit = new Set<PluginName>(["NodeResourcesFit"]);
const event = (type: ClusterEventType) => ({ type });

function drain(queue: SchedulingQueue, nowMs = 0): string[] {
  const names: string[] = [];
  for (let next = queue.pop(nowMs); next; next = queue.pop(nowMs)) names.push(next.info.uid);
  return names;
}

function pop(queue: SchedulingQueue, nowMs = 0): QueuedPod {
  const next = queue.pop(nowMs);
  if (!next) throw new Error("the queue has nothing to give");
  return next;
}

describe("SchedulingQueue", () => {
  test("orders pods by priority, then by arrival", () => {
    const queue = new SchedulingQueue(schedulerPlugins);
    for (const [name, priority] of [
      ["a", 0],
      ["b", 5],
      ["c", 0],
      ["d", 5],
    ] as const)
      queue.add(info(name, priority));
    expect(drain(queue)).toEqual(["b", "d", "a", "c"]);
  });

  test("an unschedulable pod waits for a cluster event registered by the rejecting plugin", () => {
    const queue = new SchedulingQueue(schedulerPlugins);
    queue.add(info("a"));
    queue.putUnschedulable(pop(queue), fit, 0);
    queue.onEvent(event("nodeLabels"), 10);
    expect(drain(queue, 10)).toEqual([]);
    queue.onEvent(event("assignedPodDeleted"), 20);
    expect(drain(queue, 20)).toEqual(["a"]);
  });

  test("a requeued pod backs off first while the active queue is not empty", () => {
    const queue = new SchedulingQueue(schedulerPlugins);
    queue.add(info("a", 9));
    queue.putUnschedulable(pop(queue), fit, 0);
    queue.add(info("b"));
    queue.onEvent(event("nodeAdded"), 10);
    expect(pop(queue, 10).info.uid).toBe("b");
    queue.add(info("c"));
    expect(pop(queue, initialMs).info.uid).toBe("a");
  });

  test("after errors the backoff is always honored, and doubles", () => {
    const queue = new SchedulingQueue(schedulerPlugins);
    queue.add(info("a"));
    queue.putFailed(pop(queue), 0);
    expect([drain(queue, initialMs - 1), queue.nextDueMs]).toEqual([[], initialMs]);
    queue.putFailed(pop(queue, initialMs), initialMs);
    expect(queue.nextDueMs).toBe(3 * initialMs);
    expect(drain(queue, 3 * initialMs)).toEqual(["a"]);
  });

  test("an unschedulable pod is retried after five minutes without a cluster event", () => {
    const queue = new SchedulingQueue(schedulerPlugins);
    queue.add(info("a"));
    queue.putUnschedulable(pop(queue), new Set(), 0);
    expect(queue.nextDueMs).toBe(unschedulableMaxMs);
    expect(drain(queue, unschedulableMaxMs)).toEqual(["a"]);
  });

  test("an updated pod is activated immediately and keeps its position, and a deleted pod is dropped", () => {
    const queue = new SchedulingQueue(schedulerPlugins);
    for (const name of ["a", "b", "c"]) queue.add(info(name));
    queue.putUnschedulable(pop(queue), fit, 0);
    queue.add(info("a"));
    queue.delete("b");
    expect(drain(queue)).toEqual(["a", "c"]);
    expect(queue.size).toBe(0);
  });

  test("the queue has the same pods as a simple model after random operations", async () => {
    const step = fc.record({
      type: fc.constantFrom("add", "delete", "refuse", "fail", "bind", "event", "refresh"),
      name: fc.constantFrom("a", "b", "c", "d"),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const queue = new SchedulingQueue(schedulerPlugins);
        const model = new Set<string>();
        let nowMs = 0;
        for (const { type, name } of steps) {
          nowMs += 300;
          if (type === "add") {
            queue.add(info(name));
            model.add(name);
          } else if (type === "refresh") queue.refresh(info(name));
          else if (type === "delete") {
            queue.delete(name);
            model.delete(name);
          } else if (type === "event") queue.onEvent(event("nodeAdded"), nowMs);
          else {
            const next = queue.pop(nowMs);
            if (!next) continue;
            expect(model.has(next.info.uid)).toBe(true);
            if (type === "bind") model.delete(next.info.uid);
            else if (type === "refuse") queue.putUnschedulable(next, fit, nowMs);
            else queue.putFailed(next, nowMs);
          }
          expect(queue.size).toBe(model.size);
        }
        expect(drain(queue, nowMs + unschedulableMaxMs).sort()).toEqual([...model].sort());
      }),
    );
  });
});
