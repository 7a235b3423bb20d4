import { expect, test } from "bun:test";
import { Retention } from "./retention.ts";

const hourMs = 3_600_000;
const week = 7 * 24;

test.each([
  { cause: "there is no record", period: week, overdue: -Infinity, pause: 0 },
  { cause: "a record has just expired", period: week, overdue: 1, pause: 0 },
  { cause: "the machine was off for two days", period: week, overdue: 48, pause: 2 },
  { cause: "the clock is a year ahead", period: week, overdue: 365 * 24, pause: 24 },
  { cause: "the period was lowered to an hour", period: 1, overdue: week, pause: 1 },
  { cause: "retention was turned off", period: 0, overdue: week, pause: 0 },
])("pruning pauses for $pause hours, each time that $cause", ({ period, overdue, pause }) => {
  let hours = 1_000;
  const retention = new Retention({ monotonicMs: () => hours * hourMs }, period * hourMs);
  const cutoffMs = () => retention.cutoffMs(period * hourMs, -overdue * hourMs);
  for (const start of [hours, hours + pause]) {
    for (; hours < start + pause; hours++) expect(cutoffMs()).toBe(-Infinity);
    expect(cutoffMs()).toBe(0);
  }
});
