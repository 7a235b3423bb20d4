import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { cidrOf } from "#lib/base/index.ts";
import { formatTime } from "#api/index.ts";
import type { Node, NodeCondition, Taint, Toleration } from "#api/types/core.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { startMs, testPod } from "../shared/test-objects.ts";
import { CidrPool } from "./cidr.ts";
import { fencedPodDeletionInMs, withUnreachableNoExecute, evictingTaints, unstartedPodDeletionInMs } from "./fence.ts";
import { planNodeHealth } from "./health.ts";
import { evictionTimeMs, plannedTaints } from "./taints.ts";

const condition = (type: string, status: "True" | "False" | "Unknown"): NodeCondition => ({ type, status });
const nodeWith = (conditions: NodeCondition[], spec: Node["spec"] = {}): Node => ({
  metadata: liveMeta({ name: "n" }),
  spec,
  status: { conditions },
});
const shown = (taints: readonly Taint[]) =>
  taints.map((each) => `${each.key.replace("node.kubernetes.io/", "")}:${each.effect}`);

describe("planNodeHealth", () => {
  const node = nodeWith([condition("Ready", "True"), condition("MemoryPressure", "False"), condition("Other", "True")]);

  test("a node with heartbeats is checked again when the next one is late, and at the end of the grace period", () => {
    expect(planNodeHealth({ node, silentForMs: 1000, graceMs: 4000, nowMs: startMs })).toEqual({
      conditions: undefined,
      checkAfterMs: 1000,
    });
    expect(planNodeHealth({ node, silentForMs: 3000, graceMs: 4000, nowMs: startMs }).checkAfterMs).toBe(1000);
  });

  test("the conditions of an unresponsive node become Unknown", () => {
    const { conditions } = planNodeHealth({ node, silentForMs: 4000, graceMs: 4000, nowMs: startMs });
    expect(conditions!.map((each) => [each.type, each.status, each.reason])).toEqual([
      ["Other", "True", undefined],
      ["Ready", "Unknown", "NodeStatusUnknown"],
      ["MemoryPressure", "Unknown", "NodeStatusUnknown"],
      ["DiskPressure", "Unknown", "NodeStatusNeverUpdated"],
      ["PIDPressure", "Unknown", "NodeStatusNeverUpdated"],
    ]);
    const again = nodeWith(conditions!);
    expect(
      planNodeHealth({ node: again, silentForMs: 9000, graceMs: 4000, nowMs: startMs }).conditions,
    ).toBeUndefined();
  });
});

describe("plannedTaints", () => {
  const rules = { isDeclaredLost: true, nowMs: startMs };
  const table: readonly (readonly [why: string, Node, typeof rules, readonly string[]])[] = [
    ["ready", nodeWith([condition("Ready", "True")]), rules, []],
    ["not ready", nodeWith([condition("Ready", "False")]), rules, ["not-ready:NoSchedule", "not-ready:NoExecute"]],
    [
      "unreachable",
      nodeWith([condition("Ready", "Unknown")]),
      rules,
      ["unreachable:NoSchedule", "unreachable:NoExecute"],
    ],
    [
      "unreachable, but not declared lost",
      nodeWith([condition("Ready", "Unknown")]),
      { ...rules, isDeclaredLost: false },
      ["unreachable:NoSchedule"],
    ],
    [
      "pressure",
      nodeWith([condition("Ready", "True"), condition("DiskPressure", "True")]),
      rules,
      ["disk-pressure:NoSchedule"],
    ],
    ["cordoned", nodeWith([condition("Ready", "True")], { unschedulable: true }), rules, ["unschedulable:NoSchedule"]],
    [
      "ready again, with another taint",
      nodeWith([condition("Ready", "True")], {
        taints: [
          { key: "node.kubernetes.io/not-ready", effect: "NoExecute" },
          { key: "mine", effect: "NoSchedule" },
        ],
      }),
      rules,
      ["mine:NoSchedule"],
    ],
  ];
  for (const [why, node, given, expected] of table)
    test(`computes the taints of a node that is ${why}`, () =>
      expect(shown(plannedTaints(node, given))).toEqual([...expected]));

  test("an existing taint keeps its timeAdded, unless the clock moved backward", () => {
    const node = nodeWith([condition("Ready", "Unknown")]);
    const taints = plannedTaints(node, rules);
    const later = plannedTaints({ ...node, spec: { taints } }, { ...rules, nowMs: startMs + 60_000 });
    expect(later).toEqual(taints);
    const earlier = plannedTaints({ ...node, spec: { taints } }, { ...rules, nowMs: startMs - 60_000 });
    expect(earlier.map(({ timeAdded }) => timeAdded)).toEqual([startMs - 60_000, startMs - 60_000].map(formatTime));
  });
});

describe("evictionTimeMs", () => {
  const taint: Taint = { key: "node.kubernetes.io/unreachable", effect: "NoExecute", timeAdded: formatTime(startMs) };
  const timeFor = (tolerations: Toleration[], taints: readonly Taint[] = [taint]) =>
    evictionTimeMs(tolerations, taints, startMs + 1000);

  test("honors the pod's tolerations", () => {
    const exists = { key: taint.key, operator: "Exists" as const, effect: "NoExecute" as const };
    expect(timeFor([])).toBe(startMs + 1000);
    expect(timeFor([{ ...exists, tolerationSeconds: 5 }])).toBe(startMs + 5000);
    expect(timeFor([exists])).toBeUndefined();
    expect(timeFor([{ operator: "Exists" }])).toBeUndefined();
    expect(
      timeFor([
        { ...exists, tolerationSeconds: 9 },
        { ...exists, tolerationSeconds: 3 },
      ]),
    ).toBe(startMs + 9000);
    expect(timeFor([], [{ ...taint, effect: "NoSchedule" }])).toBeUndefined();
    expect(timeFor([{ ...exists, tolerationSeconds: 5 }], [taint, { key: "other", effect: "NoExecute" }])).toBe(
      startMs + 1000,
    );
  });
});

describe("a pod with kubun.dev/fence-after on an unresponsive node", () => {
  const taint: Taint = { key: "node.kubernetes.io/unreachable", effect: "NoExecute", timeAdded: formatTime(startMs) };
  const tolerations = [{ key: taint.key, operator: "Exists" as const, tolerationSeconds: 5 }];
  const annotations = { "kubun.dev/fence-after": "10s" };
  const fenced = testPod("p", { annotations, spec: { tolerations } });
  const goesInMs = (pod: typeof fenced, silentForMs: number, nowMs = startMs + 60_000) =>
    fencedPodDeletionInMs({ pod, taints: [taint], silentForMs, nowMs });

  test("is replaced after the fencing timeout plus a clock drift margin, and not before its eviction time", () => {
    expect(goesInMs(fenced, 4_000)).toBe(8_100);
    expect(goesInMs(fenced, 12_099)).toBe(1);
    expect(goesInMs(fenced, 12_100)).toBe(0);
    expect(goesInMs(fenced, 99_000, startMs + 2_000)).toBe(3_000);
  });

  test("is kept if it tolerates the taint, but waits only for the fencing timeout once it is terminating", () => {
    const staying = { tolerations: [{ operator: "Exists" as const }] };
    expect(goesInMs(testPod("p", { annotations, spec: staying }), 99_000)).toBeUndefined();
    expect(goesInMs(testPod("p", { annotations, spec: staying, deleting: true }), 12_000)).toBe(100);
  });

  test("is replaced even if the node's host responds to probes", () => {
    const silent: Taint = { ...taint, effect: "NoSchedule" };
    const other: Taint = { key: "mine", effect: "NoSchedule" };
    expect(withUnreachableNoExecute([silent, other])).toEqual([taint, other]);
  });

  test("is not evicted for missed heartbeats alone, unlike other pods", () => {
    const other: Taint = { key: "mine", effect: "NoExecute" };
    expect(evictingTaints(fenced, [taint, other])).toEqual([other]);
    expect(evictingTaints(testPod("q"), [taint, other])).toEqual([taint, other]);
    expect(goesInMs(testPod("q"), 99_000)).toBeUndefined();
  });
});

test("an unstarted pod on an unresponsive node is replaced if it has a controller", () => {
  const taints: Taint[] = [
    { key: "node.kubernetes.io/unreachable", effect: "NoExecute", timeAdded: formatTime(startMs) },
  ];
  const tolerations = [{ key: taints[0]!.key, operator: "Exists" as const, tolerationSeconds: 5 }];
  const pod = testPod("p", { spec: { tolerations } });
  const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: "r", uid: "r", controller: true };
  const owned = { ...pod, metadata: { ...pod.metadata, ownerReferences: [owner] } };
  const goesInMs = (of: typeof pod) => unstartedPodDeletionInMs({ pod: of, taints, nowMs: startMs + 2_000 });
  expect(goesInMs(owned)).toBe(3_000);
  expect(goesInMs(pod)).toBeUndefined();
  expect(goesInMs({ ...owned, status: { startTime: formatTime(startMs) } })).toBeUndefined();
});

describe("pod CIDRs", () => {
  const taken = (...ranges: string[]) => {
    const pool = new CidrPool(cidrOf("10.42.0.0/22"), 24);
    for (const [index, range] of ranges.entries()) pool.hold(`node-${index}`, [range]);
    return pool.take("new");
  };

  test("are allocated lowest first", () => {
    expect(taken()).toBe("10.42.0.0/24");
    expect(taken("10.42.0.0/24", "10.42.2.0/24")).toBe("10.42.1.0/24");
    expect(taken("10.42.0.0/23", "10.42.2.0/25", "10.42.3.7/32")).toBeUndefined();
    expect(taken("", "192.0.2.0/24", "fd00::/64")).toBe("10.42.0.0/24");
    expect(() => new CidrPool(cidrOf("10.42.0.0/25"), 24)).toThrow("cannot allocate /24");
  });

  test("are released when the last node that uses them is deleted", () => {
    const pool = new CidrPool(cidrOf("10.42.0.0/22"), 24);
    for (const name of ["a", "b", "c"]) pool.take(name);
    pool.hold("twin", ["10.42.1.0/24"]);
    pool.hold("b", []);
    expect(pool.take("d")).toBe("10.42.3.0/24");
    pool.hold("twin", []);
    expect(pool.take("e")).toBe("10.42.1.0/24");
  });

  test("are never assigned twice", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 16, max: 24 }), fc.integer({ min: 0, max: 6 }), (prefixLength, bits) => {
        const pool = new CidrPool(cidrOf(`10.0.0.0/${prefixLength}`), prefixLength + bits);
        const given: string[] = [];
        for (let next = pool.take("0"); next; next = pool.take(`${given.length}`)) given.push(next);
        expect(new Set(given).size).toBe(2 ** bits);
      }),
    );
  });
});
