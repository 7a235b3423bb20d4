import { describe, expect, test } from "bun:test";
import { faultImpactOf, evaluateStatusAccuracy } from "./status-accuracy.ts";
import { recordStatusSample, type StatusSpan, type ChaosTimeline } from "./timeline.ts";

type Seconds = readonly [from: number, to: number];

interface Story {
  readonly faults?: readonly Seconds[];
  readonly broken?: readonly Seconds[];
  /** While the application is broken, a request fails once in so many seconds. */
  readonly failsEvery?: number;
  readonly alarms?: Readonly<Record<string, readonly Seconds[]>>;
  /** The node m2 gives no answer at these times. */
  readonly off?: readonly Seconds[];
}

/** Two nodes are asked each second for five minutes. */
function timelineOf({ faults = [], broken = [], failsEvery = 1, alarms = {}, off = [] }: Story): ChaosTimeline {
  const seconds = Array.from({ length: 301 }, (_, i) => i);
  const isIn = (spans: readonly Seconds[], at: number) => spans.some(([from, to]) => at >= from && at <= to);
  const statuses: StatusSpan[] = [];
  for (const at of seconds) {
    for (const node of isIn(off, at) ? ["m1"] : ["m1", "m2"]) {
      recordStatusSample(statuses, {
        node,
        atMs: at * 1000,
        problem: isIn(alarms[node] ?? [], at) ? "no DNS" : undefined,
      });
    }
  }
  return {
    endMs: 300_000,
    faults: faults.map(([from, to]) => ({
      name: "firewall",
      what: "",
      node: "m2",
      fromMs: from * 1000,
      toMs: to * 1000,
    })),
    failedRounds: seconds
      .filter((at) => isIn(broken, at) && at % failsEvery === 0)
      .map((at) => ({ atMs: at * 1000, failed: 2, error: "DNS from the pod on m2: timeout" }))
      .reverse(),
    statuses,
    podsMissingMs: [],
  };
}

const both = (...spans: readonly Seconds[]) => ({ m1: spans, m2: spans });

describe("a silent failure", () => {
  const outage = { faults: [[10, 70]], broken: [[10, 70]] } as const;

  test("is reported with the fault, the request and each node whose status missed it", () => {
    expect(evaluateStatusAccuracy(timelineOf({ ...outage, alarms: { m2: [[20, 75]] } })).silentFailures).toEqual([
      'silent failure at 0:10, after "firewall" on m2: the application was broken for 60 s ' +
        '(DNS from the pod on m2: timeout), and the status was "No problems" on m1 for 60 s',
    ]);
  });

  test.each<[string, number, Story]>([
    ["an outage of 29 s", 0, { broken: [[10, 39]] }],
    ["an outage of 30 s, without any fault", 1, { broken: [[10, 40]] }],
    [
      "two short outages",
      0,
      {
        broken: [
          [10, 35],
          [45, 70],
        ],
      },
    ],
    ["an outage in which most requests succeed", 1, { ...outage, failsEvery: 4 }],
    ["an outage that all nodes report in time", 0, { ...outage, alarms: both([39, 75]) }],
    ["an outage that is reported late", 1, { ...outage, alarms: both([42, 75]) }],
    ["a problem that ends before the outage", 1, { ...outage, alarms: both([12, 30]) }],
    ["a problem that flickers", 1, { ...outage, alarms: both([30, 31], [50, 51]) }],
    ["a node that is off", 0, { ...outage, alarms: { m1: [[15, 75]] }, off: [[10, 70]] }],
  ])("given %s, is counted %d times", (_, count, story) => {
    expect(evaluateStatusAccuracy(timelineOf(story)).silentFailures).toHaveLength(count);
  });
});

describe("a false alarm", () => {
  test("is reported with the time, the nodes and the problem", () => {
    expect(evaluateStatusAccuracy(timelineOf({ faults: [[10, 20]], alarms: both([15, 200]) })).falseAlarms).toEqual([
      'false alarm at 1:20, after "firewall" on m2: nothing was wrong, and the status on m1, m2 said: no DNS',
    ]);
  });

  test.each<[string, number, Story]>([
    ["one answer of one node before the first fault", 1, { faults: [[10, 20]], alarms: { m1: [[5, 5]] } }],
    ["a fault that does the application no harm", 0, { faults: [[10, 200]], alarms: both([10, 200]) }],
    ["a problem that ends within the grace time", 0, { faults: [[10, 20]], alarms: both([15, 79]) }],
    ["a problem that outlasts the grace period", 1, { faults: [[10, 20]], alarms: both([15, 81]) }],
    ["an application that stays broken", 0, { faults: [[10, 20]], broken: [[10, 200]], alarms: both([15, 230]) }],
    ["a problem long before an outage", 1, { broken: [[200, 210]], alarms: both([100, 210]) }],
    [
      "a problem between two faults",
      1,
      {
        faults: [
          [10, 20],
          [200, 210],
        ],
        alarms: both([150, 155]),
      },
    ],
  ])("given %s, is counted %d times", (_, count, story) => {
    expect(evaluateStatusAccuracy(timelineOf(story)).falseAlarms).toHaveLength(count);
  });

  test("is counted only during fault-free periods", () => {
    const { quietMs } = evaluateStatusAccuracy(timelineOf({ faults: [[10, 20]], broken: [[12, 40]] }));
    expect(Math.round(quietMs / 1000)).toBe(10 + 200);
  });
});

test("the effect of a fault ends with the next fault", () => {
  const story = {
    faults: [
      [10, 20],
      [100, 110],
    ],
    broken: [[11, 15]],
    alarms: { m2: [[14, 22]] },
  } as const;
  const timeline = { ...timelineOf(story), podsMissingMs: [15_000, 22_000] };
  expect(timeline.faults.map((fault) => faultImpactOf(fault, timeline))).toEqual([
    {
      failedRequests: 10,
      brokenMs: 4000,
      podsBackAfterMs: 12_000,
      reported: { afterMs: 4000, node: "m2", problem: "no DNS" },
    },
    { failedRequests: 0, brokenMs: 0 },
  ]);
});

test("unchanged status responses are stored once per node", () => {
  expect(timelineOf({}).statuses).toHaveLength(2);
});
