import { expect, test } from "bun:test";
import { collapseRepeats } from "./log-rows.ts";
import { bridgeSamples } from "./samples.ts";
import { formatRange, parseRange, planEventLists } from "./range.ts";
import { workloadOf } from "./subject.ts";

const nowMs = Date.parse("2027-01-10T09:00Z");

test.each([
  ["6h", "2027-01-10T03:00Z/2027-01-10T09:00Z"],
  ["2027-01-10T03:00:30Z/2027-01-10T03:00:40Z", "2027-01-10T03:00Z/2027-01-10T03:01Z"],
  ["2020-01-01/2027-01-10", "2027-01-03T00:00Z/2027-01-10T00:00Z"],
  ["2027-01-10/2027-01-09", "2027-01-09T09:00Z/2027-01-10T09:00Z"],
])("the range %s means %s", (text, range) => expect(formatRange(parseRange(text, nowMs, 24))).toBe(range));

test("Events are listed often enough to miss none, and only for the end of a long range", () => {
  const plan = (minutes: number) => planEventLists({ sinceMs: 0, untilMs: minutes * 60_000 });
  expect(plan(60)).toEqual({ sinceMs: 0, timesMs: [55 * 60_000, 110 * 60_000] });
  expect(plan(1385).sinceMs).toBe(1000 * 60_000);
});

test.each([
  ["Pod", "web-5d8f7c9b6-dhz7d", "Deployment/web"],
  ["Pod", "web-admin-dhz7d", undefined],
  ["Job", "report-29979360", "CronJob/report"],
  ["Pod", "report-29979360-dhz7d", "CronJob/report"],
  ["Service", "web", undefined],
])("the %s %s belongs to %s", (kind, name, workload) => {
  const subject = { namespace: "shop", workloads: ["Deployment/web", "CronJob/report"], others: [] };
  expect(workloadOf(subject, { kind, name })).toBe(workload);
});

test("a sample lasts until the next one is due, so only a missed sample leaves a gap", () => {
  expect(bridgeSamples([null, 0, null, 7, null, null], 2)).toEqual([null, 0, 0, 7, 7, null]);
  expect(bridgeSamples([7, null], 0.5)).toEqual([7, null]);
});

test("a run of identical lines becomes one row for each pod", () => {
  const run = { type: "line", stream: "stdout", node: "n", object: "", container: "web", restartCount: 0 } as const;
  const records = ["a ok", "b ok", "a ok", "a failed", "a ok"].map((line, index) => ({
    ...run,
    time: String(index),
    pod: line[0]!,
    text: line.slice(2),
  }));
  const rows = collapseRepeats(records).map(({ record, count, lastTime }) => `${record.time}-${lastTime} ${count}`);
  expect(rows).toEqual(["0-2 2", "1-1 1", "3-3 1", "4-4 1"]);
});
