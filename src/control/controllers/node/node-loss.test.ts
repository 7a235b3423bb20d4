import { describe, expect, test } from "bun:test";
import { formatTime } from "#api/index.ts";
import type { Node, Taint } from "#api/types/core.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { NodeProbeResult } from "../controller.ts";
import { startMs } from "../shared/test-objects.ts";
import { isInClusterDisruption } from "./cluster-disruption.ts";
import { isAwaitingReconnect, isNodeDeclaredLost } from "./node-loss.ts";
import { plannedTaints } from "./taints.ts";

type Status = "True" | "False" | "Unknown";
const nodeWith = (name: string, ready: Status, taints: Taint[] = []): Node => ({
  metadata: liveMeta({ name }),
  spec: { taints },
  status: { conditions: [{ type: "Ready", status: ready }] },
});
const graceMs = 4_000;

interface Course {
  /** Seconds at which the heartbeats stop and come back. */
  readonly silent: readonly [from: number, to: number];
  readonly answerAt: (second: number) => NodeProbeResult;
  readonly isDisrupted?: boolean;
}

/** Returns the seconds at which the node is declared lost or recovers. */
function changesIn({ silent: [from, to], answerAt, isDisrupted: isHeld = false }: Course): readonly number[] {
  const changes: number[] = [];
  let taints: Taint[] = [];
  let answeredAt = 0;
  for (let second = 0; second < 600; second++) {
    const heartbeatAt = second > from && second < to ? from : second;
    const silentForMs = (second - heartbeatAt) * 1000;
    const answer = answerAt(second);
    if (answer !== "none" || silentForMs === 0) answeredAt = second;
    const nowMs = startMs + second * 1000;
    const node = nodeWith("n", silentForMs < graceMs ? "True" : "Unknown", taints);
    const probe = { answer: silentForMs === 0 ? undefined : answer, unansweredForMs: (second - answeredAt) * 1000 };
    const silent = { silentForMs, graceMs, hasHeartbeat: true, probe };
    taints = plannedTaints(node, {
      isDeclaredLost: isNodeDeclaredLost({ node, silent, isDisrupted: isHeld, nowMs }),
      nowMs,
    });
    const isTainted = taints.some(({ effect }) => effect === "NoExecute");
    if (isTainted !== (changes.length % 2 === 1)) changes.push(second);
  }
  return changes;
}

test("after a cluster restore, workers get a grace period to reconnect, but former servers do not", () => {
  const isExpected = (as: string, silentForMs: number) =>
    isAwaitingReconnect(
      { metadata: liveMeta({ annotations: { "kubun.dev/awaiting-reconnect": as } }) },
      { silentForMs, graceMs, hasHeartbeat: false },
    );
  expect([isExpected("worker", 339_000), isExpected("worker", 340_000), isExpected("server", 0)]).toEqual([
    true,
    false,
    false,
  ]);
});

describe("an unresponsive node", () => {
  const forever = 1_000;
  const cases: readonly (readonly [why: string, Course, changes: readonly number[]])[] = [
    ["that is dead is declared lost at once", { silent: [10, forever], answerAt: () => "none" }, [14]],
    ["that is paused for 30 s is kept", { silent: [10, 40], answerAt: () => "accepted" }, []],
    [
      "that is paused for longer is declared lost as upstream does",
      { silent: [10, 400], answerAt: () => "accepted" },
      [350, 400],
    ],
    ["whose agent was killed is kept for a minute", { silent: [10, forever], answerAt: () => "refused" }, [70]],
    [
      "that is dead after its agent was paused is declared lost when its kernel is silent, too",
      { silent: [10, forever], answerAt: (second) => (second < 30 ? "accepted" : "none") },
      [33],
    ],
    [
      "that misses a single probe is kept",
      { silent: [10, 40], answerAt: (second) => (second % 4 === 0 ? "accepted" : "none") },
      [],
    ],
    [
      "that is cut off and reachable again is kept from then on",
      { silent: [10, 30], answerAt: (second) => (second < 17 ? "none" : "refused") },
      [14, 17],
    ],
    [
      "is kept while half of the cluster is silent",
      { silent: [10, 500], answerAt: () => "none", isDisrupted: true },
      [],
    ],
  ];
  for (const [why, course, changes] of cases) test(why, () => expect(changesIn(course)).toEqual([...changes]));

  test("keeps its unreachable taint across a leader change, until a heartbeat arrives", () => {
    const taint: Taint = { key: "node.kubernetes.io/unreachable", effect: "NoExecute", timeAdded: formatTime(startMs) };
    const silent = { silentForMs: 0, graceMs, hasHeartbeat: false };
    const input = { silent, isDisrupted: false, nowMs: startMs + 3_000 };
    expect(isNodeDeclaredLost({ ...input, node: nodeWith("n", "Unknown", [taint]) })).toBe(true);
    expect(isNodeDeclaredLost({ ...input, node: nodeWith("n", "Unknown") })).toBe(false);
    const back = { ...silent, hasHeartbeat: true };
    expect(isNodeDeclaredLost({ ...input, silent: back, node: nodeWith("n", "Unknown", [taint]) })).toBe(false);
  });
});

test("a node that reports NotReady is marked for eviction after a minute", () => {
  const taint: Taint = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule", timeAdded: formatTime(startMs) };
  const silent = { silentForMs: 0, graceMs, hasHeartbeat: true };
  const isGivenUpAfter = (ms: number) =>
    isNodeDeclaredLost({ node: nodeWith("n", "False", [taint]), silent, isDisrupted: false, nowMs: startMs + ms });
  expect([0, 59_000, 60_000].map(isGivenUpAfter)).toEqual([false, false, true]);
});

describe("pod eviction is suspended", () => {
  const nowMs = startMs + 100_000;
  const lost = (name: string, secondsAgo: number) =>
    nodeWith(name, "Unknown", [
      { key: "node.kubernetes.io/unreachable", effect: "NoExecute", timeAdded: formatTime(nowMs - secondsAgo * 1000) },
    ]);
  const ready = (name: string) => nodeWith(name, "True");
  const silent = (name: string) => nodeWith(name, "Unknown");
  const among = (nodes: readonly Node[], { suspects = "", answering = "" } = {}) =>
    isInClusterDisruption({
      nodes,
      isSuspect: (name) => suspects.includes(name),
      isAnswering: (name) => answering.includes(name),
      nowMs,
    });

  test("when more than half of the nodes are unresponsive", () => {
    expect(among([ready("a"), silent("b")])).toBe(false);
    expect(among([ready("a"), ready("b"), silent("c")])).toBe(false);
    expect(among([ready("a"), silent("b"), silent("c")])).toBe(true);
    // The heartbeats of the others stop within the next second.
    expect(among([ready("a"), ready("b"), silent("c")], { suspects: "b" })).toBe(true);
    expect(among([ready("a"), silent("b"), silent("c")], { answering: "b" })).toBe(false);
  });

  test("when no other node could run the pods", () => {
    expect(among([silent("a")])).toBe(true);
    expect(among([nodeWith("a", "False"), silent("b")])).toBe(true);
  });

  test("but nodes that failed long ago do not count toward the unhealthy threshold", () => {
    expect(among([ready("a"), lost("b", 90), silent("c")])).toBe(false);
    expect(among([ready("a"), lost("b", 3), silent("c")])).toBe(true);
  });
});
