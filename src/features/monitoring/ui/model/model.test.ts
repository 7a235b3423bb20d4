import { expect, test } from "bun:test";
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
