import { describe, expect, test } from "bun:test";
import {
  eventBurstMax,
  EventCorrelator,
  eventCacheEntriesMax,
  eventTokenRefillMs,
  similarEventsMax,
} from "./event-plan.ts";

const input = (message: string, subject = "pod") => ({ subject, type: "Warning", reason: "BackOff", message });

describe("EventCorrelator", () => {
  test("a repeated event increments the original event's count", () => {
    const memory = new EventCorrelator();
    const first = memory.decide(input("m"), 0);
    if (first.type !== "create") throw new Error("not created");
    memory.remember(first.identity, { eventName: "e1", count: 1, firstTimestamp: "t" });
    expect(memory.decide(input("m"), 0)).toMatchObject({
      type: "count",
      eventName: "e1",
      count: 2,
      firstTimestamp: "t",
    });
    memory.forget(first.identity);
    expect(memory.decide(input("m"), 0).type).toBe("create");
  });

  test("many events that differ only in the message are aggregated", () => {
    const memory = new EventCorrelator();
    const messages = Array.from({ length: similarEventsMax + 2 }, (_, index) => memory.decide(input(`m${index}`), 0));
    expect(messages[similarEventsMax - 1]).toMatchObject({ type: "create", message: "m9" });
    const [a, b] = messages.slice(similarEventsMax);
    expect(a).toMatchObject({ type: "create", message: "(combined from similar events): m10" });
    expect(a!.type === "create" && b!.type === "create" && a!.identity === b!.identity).toBe(true);
  });

  test("events are rate limited per object, and the limit refills over time", () => {
    const memory = new EventCorrelator();
    const types = Array.from({ length: eventBurstMax + 1 }, () => memory.decide(input("m"), 0).type);
    expect(types.filter((each) => each === "drop").length).toBe(1);
    expect(memory.decide(input("m", "other"), 0).type).toBe("create");
    expect(memory.decide(input("m"), eventTokenRefillMs).type).toBe("create");
  });

  test("normal events do not use up an object's limit for warnings", () => {
    const memory = new EventCorrelator();
    for (let count = 0; count < eventBurstMax; count++) memory.decide({ ...input("m"), type: "Normal" }, 0);
    expect(memory.decide(input("m"), 0).type).toBe("create");
  });

  test("removes the least recently used entry when it is full", () => {
    const memory = new EventCorrelator();
    const decide = (index: number) => memory.decide(input("m", `pod-${index}`), 0);
    for (let index = 0; index <= eventCacheEntriesMax; index++) {
      const decision = decide(index);
      if (decision.type === "create")
        memory.remember(decision.identity, { eventName: "e", count: 1, firstTimestamp: "t" });
    }
    expect([decide(0).type, decide(eventCacheEntriesMax).type]).toEqual(["create", "count"]);
  });
});
