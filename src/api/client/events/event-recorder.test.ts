import { expect, test } from "bun:test";
import { internalError, type KubeObject, notFound } from "#api/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createEventRecorder } from "./event-recorder.ts";
import type { Client } from "../types.ts";

const pod = { apiVersion: "v1", kind: "Pod", metadata: { name: "p", namespace: "ns", uid: "u", resourceVersion: "3" } };

function setUp(failures: unknown[] = []) {
  const world = createFakeWorld();
  const events = new Map<string, Event>();
  const fail = () => {
    const next = failures.shift();
    if (next) throw next;
  };
  const server: Pick<Client, "create" | "patch"> = {
    create: async <T extends KubeObject>(_: unknown, object: KubeObject) => {
      fail();
      events.set(object.metadata.name!, object as Event);
      return object as T;
    },
    patch: async (_, { name }, patch) => {
      fail();
      const old = events.get(name);
      if (!old) throw notFound({ group: "", resource: "events" }, name);
      const next = { ...old, ...(patch as Partial<Event>) };
      events.set(name, next);
      return next as never;
    },
  };
  const recorder = createEventRecorder({ client: server as Client, world, component: "tester", host: "n1" });
  const report = (message: string) => recorder.event(pod, { type: "Warning", reason: "Failed", message });
  return { world, events, recorder, report, client: server as Client };
}

test("an event has its reason, object and source; a repeated event is counted", async () => {
  const { world, events, recorder, report } = setUp();
  report("it broke");
  await recorder.flush();
  await world.advance(60_000);
  report("it broke");
  await recorder.flush();
  expect([...events.values()]).toMatchObject([
    {
      metadata: { namespace: "ns" },
      involvedObject: { kind: "Pod", name: "p", namespace: "ns", uid: "u" },
      source: { component: "tester", host: "n1" },
      firstTimestamp: "2026-01-01T00:00:00Z",
      lastTimestamp: "2026-01-01T00:01:00Z",
      count: 2,
      message: "it broke",
    },
  ]);
});

test("an event that was deleted meanwhile is created again", async () => {
  const { events, recorder, report } = setUp();
  report("x");
  await recorder.flush();
  events.clear();
  report("x");
  await recorder.flush();
  expect([...events.values()].map((each) => each.count)).toEqual([1]);
});

test("after several failures the event is dropped and logged, and the next ones are written", async () => {
  const { world, events, recorder, report } = setUp([
    internalError("a"),
    internalError("b"),
    internalError("c"),
    internalError("d"),
  ]);
  report("lost");
  report("late");
  await world.advance(10_000);
  await recorder.flush();
  expect([...events.values()].map((each) => each.message)).toEqual(["late"]);
  expect(world.logs.filter((each) => each.message === "dropped an event").length).toBe(1);
});

test("two recorders that report in the same millisecond choose different names", async () => {
  const { world, events, recorder, report, client } = setUp();
  const other = createEventRecorder({ client, world, component: "scheduler" });
  report("it broke");
  other.event(pod, { type: "Normal", reason: "Scheduled", message: "" });
  await Promise.all([recorder.flush(), other.flush()]);
  expect(events.size).toBe(2);
});
