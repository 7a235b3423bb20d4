import { expect, test } from "bun:test";
import { tryParsePastTime } from "./time.ts";

const local = (day: number, hours = 0) => new Date(2026, 0, day, hours).getTime();

test.each([
  ["2h", local(10, 7)],
  ["1d2h", local(9, 7)],
  ["3:00", local(10, 3)],
  ["23:00:00", local(9, 23)],
  ["2026-01-08", local(8)],
  ["2026-01-08 03:00", local(8, 3)],
  ["2026-01-08T03:00:00+01:00", Date.UTC(2026, 0, 8, 2)],
  ["-1h", undefined],
  ["25:00", undefined],
])("parses the past time %s", (text, ms) => {
  expect<number | undefined>(tryParsePastTime(text, local(10, 9))).toBe(ms);
});
