import { expect, test } from "bun:test";
import { formatDuration, parseDuration, parseDurationNanos } from "./duration.ts";

// The expected values come from time.ParseDuration in Go 1.26.
test.each([
  ["0", 0n],
  ["-0", 0n],
  ["+0", 0n],
  ["00", undefined],
  ["", undefined],
  ["-", undefined],
  ["1", undefined],
  ["1h30m", 5_400_000_000_000n],
  ["-1.5h", -5_400_000_000_000n],
  ["+5s", 5_000_000_000n],
  [".5s", 500_000_000n],
  ["5.s", 5_000_000_000n],
  [".s", undefined],
  ["1.2.3s", undefined],
  ["500us", 500_000n],
  ["1µs", 1_000n],
  ["1μs", 1_000n],
  ["1d", undefined],
  ["1H", undefined],
  [" 1s", undefined],
  ["1s ", undefined],
  ["1h-1m", undefined],
  ["1e3s", undefined],
  ["1s1s", 2_000_000_000n],
  ["0.9ns", 0n],
  ["0.3333333333333333333h", 1_200_000_000_000n],
  ["0.100000000000000000000h", 360_000_000_000n],
  ["1.0000000000000000000000001s", 1_000_000_000n],
  ["9223372036854775807ns", 9_223_372_036_854_775_807n],
  ["9223372036854775808ns", undefined],
  ["-9223372036854775808ns", -9_223_372_036_854_775_808n],
  ["-9223372036854775809ns", undefined],
  ["2562047h47m16.854775807s", 9_223_372_036_854_775_807n],
  ["2562048h", undefined],
  ["000000000000000000000001s", 1_000_000_000n],
  ["1constructor", undefined],
])("%j is parsed as in Go", (text, nanos) => {
  expect(parseDurationNanos(text)).toBe(nanos);
});

test("fractional milliseconds are preserved", () => {
  expect(["1.1s", "500us", "1d"].map((text) => parseDuration(text))).toEqual([1_100, 0.5, undefined]);
});

test.each(["0s", "1ns", "1.5µs", "352ms", "1.234s", "10s", "1m0s", "1m0.000000001s", "1h0m30s", "-2h3m0s"])(
  "the duration %s round-trips",
  (text) => expect(formatDuration(parseDuration(text)!)).toBe(text),
);
