import { expect, test } from "bun:test";
import { TimeSlicedDelivery, timeSliceMsMax } from "./sliced-delivery.ts";

test("delivering a burst of messages yields to the event loop, and none is lost or reordered", () => {
  let nowMs = 0;
  const ends: (() => void)[] = [];
  const handled: number[] = [];
  const delivery = new TimeSlicedDelivery<number>({
    nowMs: () => nowMs,
    afterOthers: (callback) => void ends.push(callback),
    handle: (message) => {
      handled.push(message);
      nowMs += timeSliceMsMax - 1;
    },
  });
  for (let message = 1; message <= 5; message++) delivery.deliver(message);
  expect([handled, ends.length]).toEqual([[1, 2], 1]);
  ends.shift()!();
  delivery.deliver(6);
  expect([handled, ends.length]).toEqual([[1, 2, 3, 4], 1]);
  ends.shift()!();
  expect(handled).toEqual([1, 2, 3, 4, 5, 6]);
  ends.shift()!();
  expect(ends).toEqual([]);
});
