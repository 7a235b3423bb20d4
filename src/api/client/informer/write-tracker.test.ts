import { expect, test } from "bun:test";
import { compareResourceVersions, createWriteTracker } from "./write-tracker.ts";

test("a key has caught up when the informer has reached the resourceVersion of its last write", () => {
  const informer = { resourceVersion: "99" };
  const writes = createWriteTracker(informer);
  expect(writes.isCaughtUp("a")).toBe(true);
  writes.wrote("a", "105");
  writes.wrote("a", "101");
  writes.wrote("a", undefined);
  expect([writes.isCaughtUp("a"), writes.isCaughtUp("b")]).toEqual([false, true]);
  informer.resourceVersion = "104";
  expect(writes.isCaughtUp("a")).toBe(false);
  informer.resourceVersion = "105";
  expect(writes.isCaughtUp("a")).toBe(true);
});

test("resource versions are compared as arbitrary-length integers", () => {
  expect(compareResourceVersions("9", "10")).toBeLessThan(0);
  expect(compareResourceVersions("18446744073709551616", "18446744073709551615")).toBeGreaterThan(0);
  expect(compareResourceVersions("", "1")).toBeLessThan(0);
  expect(compareResourceVersions("7", "7")).toBe(0);
});
