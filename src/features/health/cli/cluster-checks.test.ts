import { expect, test } from "bun:test";
import type { Node } from "#api/types/core.v1.ts";
import { checkClockSkew, checkVersionSkew } from "./cluster-checks.ts";

const clocks = (offsetMs: number, errorMs: number) =>
  checkClockSkew([
    { node: "a", offsetMs: 500_000, errorMs: 5 },
    { node: "b", offsetMs: 500_000 + offsetMs, errorMs },
  ])[0];

test("node clocks are compared with each other, and a slow response does not count as skew", () => {
  expect(clocks(8000, 7000)).toMatchObject({ status: "ok" });
  expect(clocks(-8000, 5)).toMatchObject({ status: "warning", message: "the clock on a is 8 s ahead of b" });
  expect(clocks(90_000, 5)).toMatchObject({ status: "failed" });
});

test("version skew between nodes causes a warning", () => {
  const node = (name: string, kubeletVersion: string) =>
    ({ metadata: { name }, status: { nodeInfo: { kubeletVersion } } }) as Node;
  expect(checkVersionSkew([node("a", "v1"), node("b", "v2"), node("c", "v1")])).toMatchObject([
    { status: "warning", message: "v1 on a and 1 more, v2 on b" },
  ]);
});
