import { expect, test } from "bun:test";
import { RouteErrorDetector, trafficPeriodMs } from "./route-errors.ts";

type Period = readonly [requests: number, errors: number];
const times = (count: number, ...periods: Period[]): Period[] => Array.from({ length: count }, () => periods).flat();
const idle: Period = [0, 0];
const outage = times(4, [20, 20]);

test.each<[string, number[], Period[]]>([
  ["every request fails for 80 s", [100], outage],
  ["a tenth of the requests keep failing", [10], times(4, [100, 10])],
  ["one request a minute fails for ten minutes", [100], times(10, [1, 1], idle, idle)],
  ["an outage has had no requests for five minutes", [100], [...outage, ...times(15, idle)]],
  ["a few requests fail", [], times(5, [1, 1])],
  ["a restart fails many requests for 40 s", [], times(3, [500, 500])],
  ["one request in a hundred fails", [], times(30, [100, 1])],
  ["short bursts are minutes apart", [], times(10, [50, 50], ...times(9, [50, 0]))],
  ["a busy route has recovered", [], [...outage, ...times(2, [20, 0])]],
  ["one request has succeeded after an outage", [], [...outage, [1, 0], ...times(5, idle)]],
])("when %s, the reported percentages are %j", (_, expected, periods) => {
  const detector = new RouteErrorDetector();
  for (const [index, [requests, errors]] of periods.entries()) {
    const traffic = { kind: "Ingress", namespace: "shop", name: "web", requests, errors, latency: {} };
    detector.observe(requests === 0 ? [] : [traffic], index * trafficPeriodMs);
  }
  expect(detector.failingRoutes.map(({ percent }) => percent)).toEqual(expected);
});
