import { expect, test } from "bun:test";
import { countFailures, persistentFailures, neighborsOf } from "./probe-plan.ts";

test("each node probes three others, and is probed by three", () => {
  const nodes = [..."gfedcba"].map((name) => ({ name }));
  const tried = nodes.flatMap(({ name }) => neighborsOf(name, nodes, 3).map((each) => each.name));
  expect(tried.toSorted().join("")).toBe("aaabbbcccdddeeefffggg");
  expect(neighborsOf("a", [{ name: "a" }], 3)).toEqual([]);
});

test("a connectivity check is unhealthy after three consecutive failures, and healthy after one success", () => {
  let counts: ReadonlyMap<string, number> = new Map();
  const verdicts = [..."xx.xxxx.x"].map((outcome) => {
    const failures = outcome === "x" ? [{ checkId: "DNS" }] : [];
    counts = countFailures(counts, failures);
    return persistentFailures(counts, failures).length;
  });
  expect(verdicts.join("")).toBe("000001100");
});
