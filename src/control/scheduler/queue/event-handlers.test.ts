import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { defaultProfile } from "../configuration/default-profile.ts";
import { SchedulingLoop } from "../cycle/scheduling-loop.ts";
import { ProfileEngines } from "../engine/profile-engines.ts";
import { schedulerPlugins } from "../plugins/index.ts";
import type { ClusterEvent } from "../state/cluster-state.ts";
import { testNode, testPod, testState } from "../test-objects.ts";
import { EventHandlers } from "./event-handlers.ts";
import { SchedulingQueue } from "./scheduling-queue.ts";

function handlersOf(withExtenders: readonly string[] = []) {
  const { cluster, snapshot, index } = testState([testNode("n1")]);
  const queue = new SchedulingQueue(schedulerPlugins);
  const events: string[] = [];
  const handlers = new EventHandlers({
    cluster,
    queue,
    loop: new SchedulingLoop({ clock: createFakeWorld().clock, queue, writesMax: 1 }),
    engines: new ProfileEngines([defaultProfile], snapshot, index),
    onEvents: (added: readonly ClusterEvent[]) => void events.push(...added.map((each) => each.type)),
    isWithExtenders: (uid) => withExtenders.includes(uid),
  });
  const add = (object: Pod) => handlers.onPod({ type: "added", object });
  const update = (old: Pod, object: Pod) => handlers.onPod({ type: "updated", old, object });
  return { cluster, queue, events, handlers, add, update };
}

const withStatus = (pod: Pod, message: string): Pod => ({ ...pod, status: { ...pod.status, message } });

test("pending pods of a known scheduler are queued until they are placed, terminating or deleted", () => {
  const { queue, handlers, add, update, events } = handlersOf();
  add(testPod("other", { spec: { schedulerName: "other" } }));
  expect(queue.size).toBe(0);
  const pods = ["a", "b", "c"].map((name) => testPod(name));
  pods.forEach(add);
  expect(queue.size).toBe(3);
  update(pods[0]!, testPod("a", { on: "n1" }));
  update(pods[1]!, { ...pods[1]!, metadata: { ...pods[1]!.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" } });
  handlers.onPod({ type: "deleted", object: pods[2]! });
  expect([queue.size, events]).toEqual([0, ["assignedPodAdded"]]);
});

test("an update requeues an unschedulable pod only if it may now be schedulable", () => {
  const { cluster, queue, add, update } = handlersOf();
  const pod = testPod("p");
  add(pod);
  queue.putUnschedulable(queue.pop(0)!, new Set(["NodeAffinity"]), 0);
  update(pod, withStatus(pod, "refused"));
  expect(queue.pop(1)).toBeUndefined();
  const labelled = testPod("p", { labels: { app: "web" } });
  update(pod, labelled);
  expect(queue.pop(1)?.info).toEqual(cluster.podInfo(labelled));
});

test("assumed pods and pods with a pending extender call are not requeued", () => {
  const { cluster, queue, add, update } = handlersOf(["pod-asked"]);
  const assumed = testPod("assumed");
  cluster.assume(cluster.podInfo(assumed), "n1");
  update(assumed, withStatus(assumed, "waits"));
  add(testPod("asked"));
  expect(queue.size).toBe(0);
});
