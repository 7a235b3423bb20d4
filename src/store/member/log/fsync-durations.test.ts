import { expect, test } from "bun:test";
import { FsyncDurations } from "./fsync-durations.ts";

const minute = 60_000;

function after(...syncs: readonly (readonly [nowMs: number, tookMs: number])[]): FsyncDurations {
  const writer = new FsyncDurations();
  for (const [nowMs, tookMs] of syncs) writer.end({ nowMs, tookMs });
  return new FsyncDurations(writer.buffer);
}

test("the histogram counts each fsync in every bucket at or above its duration", () => {
  const { buckets, count, sum } = after([1, 1], [2, 3], [3, 9_996]).histogram();
  expect({ first: buckets.slice(0, 3), last: buckets.at(-1), count, sum }).toEqual({
    first: [1, 1, 2],
    last: 2,
    count: 3,
    sum: 10,
  });
});

test("after two fsync stalls, a disk is reported as slow until it has been fast for two minutes", () => {
  const stalled = after([minute, 3_000], [2 * minute, 7_000], [2 * minute + 1, 1]);
  expect(stalled.slowness(3 * minute)).toBe("has stalled repeatedly, the last time for 7 s");
  expect(stalled.slowness(5 * minute)).toBeUndefined();
});

test("one long fsync stall, or two that are hours apart, is not reported", () => {
  expect(after([minute, 60_000]).slowness(minute)).toBeUndefined();
  expect(after([minute, 3_000], [200 * minute, 3_000]).slowness(200 * minute)).toBeUndefined();
});

test("a hung fsync is detected while it is still running", () => {
  const times = after();
  times.begin(minute);
  expect([times.slowness(minute + 1_000), times.slowness(minute + 5_000)]).toEqual([
    undefined,
    "does not finish a write",
  ]);
});

test("a consistently slow disk is reported as a problem above 200 ms per fsync", () => {
  const steady = (tookMs: number) => after(...Array.from({ length: 99 }, () => [1, tookMs] as const)).slowness(2);
  expect([steady(50), steady(400)]).toEqual([undefined, "takes more than 200 ms for each write"]);
});
