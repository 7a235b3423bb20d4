import { expect, test } from "bun:test";
import { isRotationDone } from "./rotate.ts";

const statusWith = (names: readonly string[], writeKey: string, isSettled = true) => ({
  keys: names.map((name) => ({ name, created: 0, isWriteKey: name === writeKey, missingOn: [] })),
  differing: [],
  isSettled,
  unreadable: [],
  progress: undefined,
});

test("a key rotation completes when all values are encrypted with its key or a newer one", () => {
  expect(isRotationDone(statusWith(["old", "own"], "old"), "own")).toBe(false);
  expect(isRotationDone(statusWith(["old", "own"], "own", false), "own")).toBe(false);
  expect(isRotationDone(statusWith(["old", "own"], "own"), "own")).toBe(true);
  expect(isRotationDone(statusWith(["old", "own", "later"], "later"), "own")).toBe(true);
});

test("a key rotation fails if the cluster no longer has its key", () => {
  expect(() => isRotationDone(statusWith(["old"], "old"), "own")).toThrow("no longer has the key own");
});
