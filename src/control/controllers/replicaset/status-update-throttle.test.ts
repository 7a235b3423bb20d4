import { expect, test } from "bun:test";
import { StatusUpdateThrottle } from "./status-update-throttle.ts";

test("status updates are throttled only while many ReplicaSets are changing", () => {
  const crowding = new StatusUpdateThrottle();
  const delaysMs = "a b c d e f f g h i j k l".split(" ").map((key) => crowding.delayMsAfter(key, 0));
  expect(delaysMs).toEqual([0, 0, 0, 0, 40, 80, 80, 120, 160, 200, 240, 250, 250]);
  expect(crowding.delayMsAfter("a", 2_000)).toBe(0);
});
