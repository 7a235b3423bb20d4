import { expect, test } from "bun:test";
import { dailyGrowthBytes, forecastHours } from "./disk-forecast.ts";

/** Each case gives the growth during the hour that ended this many hours ago. */
const cases: readonly (readonly [string, number, (hoursAgo: number) => number])[] = [
  ["a steady leak", 24, () => 1],
  ["a leak that began eight hours ago", 240, (ago) => (ago < 8 ? 10 : 0)],
  ["a steady leak and a download", 24, (ago) => (ago === 2 ? 500 : 1)],
  ["nightly backups that are never deleted", 50, (ago) => (ago % 24 === 10 ? 50 : 0)],
  ["one large download", 0, (ago) => (ago === 0 ? 500 : 0)],
  ["a download that takes five hours", 0, (ago) => (ago < 5 ? 100 : 0)],
  ["a cache that is emptied every night", 0, (ago) => (ago % 24 === 12 ? -23 : 1)],
  ["a leak whose files were just deleted", 0, (ago) => (ago === 0 ? -72 : 1)],
];

test.each(cases)("%s counts as a daily growth of %d", (_, expected, growthOf) => {
  const used = [10_000];
  for (let ago = 0; used.length < forecastHours; ago++) used.push(used[ago]! - growthOf(ago));
  expect(dailyGrowthBytes(used)).toBe(expected);
});

test("a new node that pulls its first images has no steady growth", () => {
  expect(dailyGrowthBytes([400, 300, 200, 100])).toBe(0);
});
