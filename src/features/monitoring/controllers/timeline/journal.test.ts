import { expect, test } from "bun:test";
import { formatTime } from "#api/index.ts";
import type { Problem } from "#api/problems/index.ts";
import type { TimelineEntry } from "../../api/timeline.ts";
import { Journal, journalBytesMax, retentionMs } from "./journal.ts";

const msAt = (minute: number) => Date.UTC(2026, 0, 1) + minute * 60_000;
const at = (minute: number) => formatTime(msAt(minute));
const problem = (name: string, namespace = "shop"): Problem => ({
  id: `${namespace}/${name}`,
  code: "PodCrashing",
  severity: "warning",
  object: { kind: "Deployment", namespace, name },
  parameters: { exitCode: 3 },
});
const crash = (minute: number, name = "web", namespace = "shop"): TimelineEntry => ({
  type: "crash",
  time: at(minute),
  object: problem(name, namespace).object,
  container: "app",
  exitCode: 1,
  reason: "Error",
  message: "가".repeat(1_000),
});

function setUp() {
  const journal = new Journal([], (name) => `uid-${name}`);
  const observe = (minute: number, problems: readonly Problem[], isUnknown = false) =>
    journal.observe(problems, {
      nowMs: msAt(minute),
      earliestMs: msAt(minute - 15),
      isUnknown: () => isUnknown,
      isRestricted: () => false,
    });
  return { journal, observe, entries: () => journal.records.map(({ entry }) => entry) };
}

test("a problem keeps its first cause and its worst effect, and does not end while it is unknown", () => {
  const { observe, entries } = setUp();
  const effect = { application: "shop", state: "down" } as const;
  observe(0, [problem("web")]);
  observe(1, [{ ...problem("web"), severity: "critical", parameters: { exitCode: 1 }, effect }]);
  observe(2, [problem("web")]);
  observe(3, [], true);
  observe(4, []);
  expect(entries()).toMatchObject([
    {
      time: at(0),
      recoveryTime: at(2),
      endTime: at(4),
      problem: { severity: "critical", parameters: { exitCode: 3 }, effect },
    },
  ]);
});

test("a flapping problem and a failure every minute take only a few entries", () => {
  const { journal, observe, entries } = setUp();
  for (let minute = 0; minute < 600; minute++) {
    observe(minute, minute % 10 === 0 ? [problem("web")] : []);
    journal.addOccurrence("crash", crash(minute));
  }
  expect(entries().map(({ count = 1 }) => count)).toEqual([1, 1, 58, 600]);
});

test("a noisy workload loses its own entries, and the discarded range is recorded", () => {
  const { journal, entries } = setUp();
  const quiet = [crash(0), crash(0, "db", "noisy")];
  for (const entry of quiet) journal.addOccurrence("quiet", entry);
  for (let minute = 1; minute < 1_600; minute++) journal.addOccurrence(`${minute}`, crash(minute, "web", "noisy"));
  expect(Buffer.byteLength(JSON.stringify(entries()))).toBeLessThan(journalBytesMax);
  expect(entries().filter(({ time }) => time <= at(1))).toMatchObject([
    ...quiet.map(({ object }) => ({ object })),
    { type: "gap", reason: "discarded", object: { namespace: "noisy" } },
  ]);
});

test("a tenant's ongoing problems do not crowd out another tenant's", () => {
  const { observe, entries } = setUp();
  observe(0, [...Array.from({ length: 1_000 }, (_, index) => problem(`${index}`, "noisy")), problem("web")]);
  expect(entries().slice(50)).toMatchObject([{ type: "gap" }, { object: { namespace: "shop" } }]);
});

test("entries are kept for more than a week after they end", () => {
  const { journal, observe, entries } = setUp();
  observe(0, [problem("web")]);
  journal.addOccurrence("crash", crash(0));
  journal.prune(msAt(7.5 * 24 * 60) - retentionMs);
  expect(entries()).toHaveLength(2);
  journal.prune(msAt(9 * 24 * 60) - retentionMs);
  expect(entries()).toMatchObject([{ type: "problem" }]);
});

test("a warning that only one scan has seen, as when a server joins, is forgotten", () => {
  const { observe, entries } = setUp();
  observe(0, [problem("joining"), { ...problem("down"), severity: "critical" }]);
  observe(1 / 6, []);
  expect(entries().map(({ object }) => object.name)).toEqual(["down"]);
});
