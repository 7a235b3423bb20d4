import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { findCondition } from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { startMs, testPod, type TestPodOptions } from "../shared/test-objects.ts";
import { countPods } from "./counts.ts";
import { burstReplicas, planReplicas, planReplicaSetStatus } from "./plan.ts";
import { rankForDeletion } from "./ranking.ts";

const replicaSet = (replicas: number, changes: Partial<ReplicaSet> = {}): ReplicaSet => ({
  metadata: { name: "rs", namespace: "default", uid: "rs", generation: 4 },
  spec: {
    replicas,
    selector: { matchLabels: { app: "a" } },
    template: { metadata: { labels: { app: "a", extra: "x" } }, spec: { containers: [] } },
  },
  ...changes,
});

const inputOf = (of: ReplicaSet, owned: readonly Pod[], nowMs = startMs) => ({
  replicaSet: of,
  counts: countPods(of, owned, nowMs),
  owned,
  related: () => owned,
  nowMs,
});

const planFor = (of: ReplicaSet, owned: readonly Pod[]) => {
  const plan = planReplicas(inputOf(of, owned));
  return { create: plan.create, remove: plan.remove.map((pod) => pod.metadata.name) };
};

describe("planReplicas", () => {
  const cases: {
    readonly name: string;
    readonly replicas: number;
    readonly pods: TestPodOptions[];
    readonly create: number;
    readonly remove: number;
  }[] = [
    { name: "none yet", replicas: 3, pods: [], create: 3, remove: 0 },
    { name: "enough", replicas: 1, pods: [{ ready: true }], create: 0, remove: 0 },
    {
      name: "finished ones do not count",
      replicas: 2,
      pods: [{ phase: "Failed" }, { phase: "Succeeded" }],
      create: 2,
      remove: 0,
    },
    { name: "leaving ones do not count", replicas: 1, pods: [{ deleting: true }], create: 1, remove: 0 },
    { name: "too many", replicas: 1, pods: [{}, {}, {}], create: 0, remove: 2 },
    { name: "one burst at a time", replicas: 2000, pods: [], create: burstReplicas, remove: 0 },
  ];
  for (const { name, replicas, pods, create, remove } of cases) {
    test(name, () => {
      const plan = planFor(
        replicaSet(replicas),
        pods.map((input, index) => testPod(`p${index}`, input)),
      );
      expect([plan.create, plan.remove.length]).toEqual([create, remove]);
    });
  }

  test("does nothing while the ReplicaSet is being deleted", () => {
    const leaving = replicaSet(3, {
      metadata: namespacedMeta({ name: "rs", uid: "rs", deletionTimestamp: "2026-01-01T00:00:00Z" }),
    });
    expect(planFor(leaving, [])).toEqual({ create: 0, remove: [] });
  });

  test("converges from any state, and never has more active pods than replicas", async () => {
    const state = fc.record({
      replicas: fc.integer({ min: 0, max: 12 }),
      pods: fc.array(
        fc.record({
          phase: fc.constantFrom("Pending", "Running", "Failed" as const),
          deleting: fc.boolean(),
          ready: fc.boolean(),
        }),
        { maxLength: 15 },
      ),
    });
    await fc.assert(
      fc.property(state, ({ replicas, pods }) => {
        let owned = pods.map((input, index) => testPod(`p${index}`, input as TestPodOptions));
        for (let round = 0; round < 3; round++) {
          const plan = planReplicas(inputOf(replicaSet(replicas), owned));
          const gone = new Set(plan.remove);
          const fresh = Array.from({ length: plan.create }, (_, index) => testPod(`new${round}-${index}`));
          owned = [...owned.filter((pod) => !gone.has(pod)), ...fresh];
          const status = planReplicaSetStatus(inputOf(replicaSet(replicas), owned), undefined);
          expect(status.replicas).toBe(replicas);
        }
      }),
    );
  });
});

describe("rankForDeletion", () => {
  const first = (a: TestPodOptions, b: TestPodOptions, related: readonly Pod[] = []) =>
    rankForDeletion([testPod("b", b), testPod("a", a)], related, startMs + 3_600_000)[0]!.metadata.name;

  const table: readonly (readonly [why: string, goes: TestPodOptions, stays: TestPodOptions])[] = [
    ["without a node", { nodeName: "", ready: true }, {}],
    ["pending", { phase: "Pending" }, { phase: "Running" }],
    ["not ready", { ready: false }, { ready: true }],
    ["cheaper", { annotations: { "controller.kubernetes.io/pod-deletion-cost": "-5" } }, {}],
    [
      "a non-numeric deletion cost is ignored",
      { annotations: { "controller.kubernetes.io/pod-deletion-cost": "-1" } },
      { annotations: { "controller.kubernetes.io/pod-deletion-cost": "+7" } },
    ],
    ["ready for a shorter time", { ready: true, readySinceMs: startMs + 3_500_000 }, { ready: true }],
    ["restarted more often", { restarts: 5 }, { restarts: 1 }],
    ["younger", { createdMs: startMs + 3_500_000 }, {}],
    [
      "an unready pod before a pod with a low deletion cost",
      { ready: false },
      { ready: true, annotations: { "controller.kubernetes.io/pod-deletion-cost": "-9" } },
    ],
  ];
  for (const [why, goes, stays] of table) test(`deletes first: ${why}`, () => expect(first(goes, stays)).toBe("a"));

  test("breaks ties by preferring the node with more pods", () => {
    const related = [
      testPod("x", { nodeName: "full" }),
      testPod("y", { nodeName: "full" }),
      testPod("z", { nodeName: "empty" }),
    ];
    expect(first({ nodeName: "full" }, { nodeName: "empty" }, related)).toBe("a");
    expect(first({ nodeName: "empty" }, { nodeName: "full" }, related)).toBe("b");
  });

  test("is a total order: the order of the input does not matter", async () => {
    const input = fc.record({
      ready: fc.boolean(),
      restarts: fc.nat(3),
      createdMs: fc.nat(1e6).map((each) => startMs + each),
    });
    await fc.assert(
      fc.property(fc.array(input, { maxLength: 8 }), fc.iterator(fc.nat()), (each, order) => {
        const pods = each.map((one, index) => testPod(`p${index}`, one));
        const shuffled = [...pods]
          .map((pod) => ({ pod, at: order.next().value! }))
          .sort((a, b) => a.at - b.at)
          .map(({ pod }) => pod);
        const names = (of: readonly Pod[]) => rankForDeletion(of, pods, startMs + 1e7).map((pod) => pod.metadata.name);
        expect(names(shuffled)).toEqual(names(pods));
      }),
    );
  });
});

describe("planReplicaSetStatus", () => {
  const statusOf = (owned: readonly Pod[], minReadySeconds = 0, nowMs = startMs + 60_000) => {
    const of = replicaSet(3);
    return planReplicaSetStatus(inputOf({ ...of, spec: { ...of.spec, minReadySeconds } }, owned, nowMs), undefined);
  };

  test("counts replicas by state", () => {
    const full = { app: "a", extra: "x" };
    const owned = [
      testPod("ready", { ready: true, labels: full }),
      testPod("starting", { phase: "Pending" }),
      testPod("leaving", { ready: true, deleting: true }),
      testPod("failed", { phase: "Failed" }),
    ];
    expect(statusOf(owned)).toEqual({
      replicas: 2,
      fullyLabeledReplicas: 1,
      readyReplicas: 1,
      availableReplicas: 1,
      terminatingReplicas: 1,
      observedGeneration: 4,
    });
  });

  test("a ready pod becomes available after minReadySeconds, and a resync is scheduled for that time", () => {
    const owned = [testPod("p", { ready: true, readySinceMs: startMs + 55_000 })];
    expect(statusOf(owned, 10)).toMatchObject({ readyReplicas: 1, availableReplicas: 0 });
    expect(statusOf(owned, 10, startMs + 65_000)).toMatchObject({ availableReplicas: 1 });
    const patient = { ...replicaSet(1), spec: { ...replicaSet(1).spec, minReadySeconds: 10 } };
    expect(countPods(patient, owned, startMs + 60_000).nextAvailableInMs).toBe(5000);
  });

  test("the ReplicaFailure condition is updated only when its reason changes", () => {
    const of = replicaSet(1);
    const failed = (message: string, before: ReplicaSet = of) =>
      planReplicaSetStatus(inputOf(before, []), { reason: "FailedCreate", message });
    const once = failed("quota, pod-1");
    const twice = failed("quota, pod-2", { ...of, status: once });
    expect(twice).toEqual(once);
    expect(findCondition(once.conditions, "ReplicaFailure")).toMatchObject({ status: "True", message: "quota, pod-1" });
    const over = planReplicaSetStatus(inputOf({ ...of, status: once }, []), undefined);
    expect(over.conditions).toBeUndefined();
  });
});
