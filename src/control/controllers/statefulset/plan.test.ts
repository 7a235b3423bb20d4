import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { type Draft, setPodTemplateDefaults } from "#api/index.ts";
import type { ControllerRevision, StatefulSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { startMs, testPod, type TestPodOptions } from "../shared/test-objects.ts";
import { planRevision, revisionsToPrune } from "../shared/revision-plan.ts";
import { statefulSetPvcsOf, newStatefulSetPod, pvcOwnerReferences } from "./members.ts";
import { planStatefulSet, type StatefulSetInput } from "./plan.ts";

const template = (image: string) => ({
  metadata: { labels: { app: "db" } },
  spec: { containers: [{ name: "c", image }] },
});

function revision(name: string, number: number): ControllerRevision {
  return {
    metadata: namespacedMeta({ name }),
    revision: number,
    data: { spec: { template: { ...template(name), $patch: "replace" } } },
  };
}

const old = revision("db-old", 1);
const present = revision("db-new", 2);

function setOf(spec: Partial<StatefulSet["spec"]> = {}): StatefulSet {
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "db", namespace: "default", uid: "uid-db", generation: 3 },
    spec: {
      replicas: 3,
      serviceName: "peers",
      selector: { matchLabels: { app: "db" } },
      template: template("db-new"),
      podManagementPolicy: "OrderedReady",
      updateStrategy: { type: "RollingUpdate", rollingUpdate: { partition: 0 } },
      ...spec,
    },
  };
}

/** `n`: new and ready, `o`: old and ready, capital: not ready, `x`: terminating, `f`: failed, `-`: missing. */
function podsOf(text: string): Pod[] {
  const input = (state: string): TestPodOptions => ({
    labels: { app: "db", "controller-revision-hash": state.toLowerCase() === "o" ? "db-old" : "db-new" },
    ready: state === state.toLowerCase() && state !== "x" && state !== "f",
    deleting: state === "x",
    phase: state === "f" ? "Failed" : "Running",
  });
  return [...text].flatMap((state, index) => (state === "-" ? [] : [testPod(`db-${index}`, input(state))]));
}

/** The next plan as text: `+0 -2` creates pod 0 and deletes pod 2. */
function next(pods: string, spec: Partial<StatefulSet["spec"]> = {}, input: Partial<StatefulSetInput> = {}): string {
  const plan = planStatefulSet({
    statefulSet: setOf(spec),
    pods: podsOf(pods),
    current: old,
    update: present,
    nowMs: startMs + 1_000,
    ...input,
  });
  const ordinal = (pod: Draft<Pod>) => pod.metadata.name!.slice(3);
  return [...plan.create.map((pod) => `+${ordinal(pod)}`), ...plan.remove.map((pod) => `-${ordinal(pod)}`)].join(" ");
}

const parallel = { podManagementPolicy: "Parallel" } as const;
const partition = (count: number) =>
  ({ updateStrategy: { type: "RollingUpdate", rollingUpdate: { partition: count } } }) as const;

describe("with OrderedReady", () => {
  test.each([
    ["---", "+0"],
    ["N--", ""],
    ["n--", "+1"],
    ["nn-", "+2"],
    ["nnn", ""],
    ["-nn", "+0"],
    ["xnn", ""],
    ["fnn", "-0"],
    ["nnnnn", "-4"],
    ["nnnnx", ""],
    // An unready pod blocks all later steps, also deletions.
    ["nNnnn", ""],
    // An unready surplus pod is deleted only if all other pods are ready.
    ["nnnnN", "-4"],
    ["nnnNn", "-4"],
    ["nnnNN", ""],
  ])("plans the next step: %s → %s", (pods, expected) => expect(next(pods)).toBe(expected));

  test.each([
    ["ooo", "-2"],
    ["oo-", "+2"],
    ["ooN", ""],
    ["oon", "-1"],
    ["onn", "-0"],
  ])("a rollout starts with the highest ordinal: %s → %s", (pods, expected) => expect(next(pods)).toBe(expected));
});

describe("with Parallel", () => {
  test.each([
    ["---", "+0 +1 +2"],
    ["N-x", "+1"],
    ["ffn", "-0 -1"],
    ["nnnnn", "-4 -3"],
    ["ooo", "-2"],
    ["ooN", ""],
    // Pods that are not available do not count for maxUnavailable.
    ["oOn", "-1"],
    ["Ooo", "-0"],
    ["OOO", "-2 -1 -0"],
  ])("plans the next step: %s → %s", (pods, expected) => expect(next(pods, parallel)).toBe(expected));

  test("maxUnavailable limits the pods that are replaced at once", () => {
    const updateStrategy = { type: "RollingUpdate", rollingUpdate: { maxUnavailable: 2 } } as const;
    expect(next("oooo", { ...parallel, replicas: 4, updateStrategy })).toBe("-3 -2");
  });
});

test("pods below the partition keep their revision, even when recreated", () => {
  expect(next("ooo", partition(2))).toBe("-2");
  expect(next("oon", partition(2))).toBe("");
  const input = { statefulSet: setOf(partition(2)), current: old, update: present, nowMs: startMs };
  const [lost] = planStatefulSet({ ...input, pods: podsOf("-on") }).create;
  expect(lost!.spec!.containers[0]!.image).toBe("db-old");
  const [above] = planStatefulSet({ ...input, pods: podsOf("oo-") }).create;
  expect(above!.spec!.containers[0]!.image).toBe("db-new");
});

test("with OnDelete, pods are updated only when the user deletes them", () => {
  expect(next("ooo", { updateStrategy: { type: "OnDelete" } })).toBe("");
  const statefulSet = setOf({ updateStrategy: { type: "OnDelete" } });
  const { status } = planStatefulSet({
    statefulSet,
    pods: podsOf("nnn"),
    current: old,
    update: present,
    nowMs: startMs,
  });
  expect(status.currentRevision).toBe("db-new");
});

test("ordinals can start at any number", () => {
  expect(next("-nn", { replicas: 2, ordinals: { start: 1 } })).toBe("");
  expect(next("nnn", { replicas: 2, ordinals: { start: 1 } })).toBe("-0");
});

test("a terminating StatefulSet creates and deletes no pods", () => {
  const statefulSet = setOf();
  statefulSet.metadata.deletionTimestamp = "2026-01-01T00:00:00Z";
  expect(next("n--", {}, { statefulSet })).toBe("");
});

test("waits for minReadySeconds", () => {
  const input = { statefulSet: setOf({ minReadySeconds: 5 }), pods: podsOf("n--"), current: old, update: present };
  const early = planStatefulSet({ ...input, nowMs: startMs + 1_000 });
  expect(early).toMatchObject({
    create: [],
    requeueAfterMs: 4_000,
    status: { readyReplicas: 1, availableReplicas: 0 },
  });
  const late = planStatefulSet({ ...input, nowMs: startMs + 5_000 });
  expect(late.create).toHaveLength(1);
  expect(late.requeueAfterMs).toBeUndefined();
});

describe("status", () => {
  const statusOf = (pods: string) =>
    planStatefulSet({ statefulSet: setOf(), pods: podsOf(pods), current: old, update: present, nowMs: startMs }).status;

  test("counts current and updated replicas during a rollout", () => {
    expect(statusOf("oNx")).toMatchObject({
      replicas: 3,
      readyReplicas: 1,
      currentReplicas: 1,
      updatedReplicas: 1,
      observedGeneration: 3,
      currentRevision: "db-old",
      updateRevision: "db-new",
    });
  });

  test("sets currentRevision to updateRevision when all pods are updated and ready", () => {
    expect(statusOf("nnn")).toMatchObject({ currentRevision: "db-new", currentReplicas: 3, updatedReplicas: 3 });
    expect(statusOf("nnN")).toMatchObject({ currentRevision: "db-old", currentReplicas: 0 });
  });
});

describe("a StatefulSet pod", () => {
  const volumeClaimTemplates = [
    { metadata: namespacedMeta({ name: "data" }), spec: { accessModes: ["ReadWriteOnce" as const] } },
  ];

  test("has its own name, hostname, labels and PVCs", () => {
    const pod = newStatefulSetPod(setOf({ volumeClaimTemplates }), present, 1);
    expect(pod.metadata).toMatchObject({
      name: "db-1",
      labels: {
        app: "db",
        "statefulset.kubernetes.io/pod-name": "db-1",
        "apps.kubernetes.io/pod-index": "1",
        "controller-revision-hash": "db-new",
      },
    });
    expect(pod.spec).toMatchObject({
      hostname: "db-1",
      subdomain: "peers",
      volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data-db-1" } }],
    });
  });

  test("does not modify a PVC that has another controller", () => {
    const persistentVolumeClaimRetentionPolicy = { whenDeleted: "Delete", whenScaled: "Delete" };
    const set = setOf({ volumeClaimTemplates, persistentVolumeClaimRetentionPolicy });
    const claim = statefulSetPvcsOf(set, 1).get("data")!;
    claim.metadata.ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name: "c", uid: "c", controller: true }];
    expect(pvcOwnerReferences(set, claim, testPod("db-1"), true)).toBeUndefined();
  });

  test("has PVCs whose ownerReferences follow the retention policy", () => {
    const pod = testPod("db-1");
    const owners = (whenDeleted: string, whenScaled: string, isSurplus: boolean) => {
      const set = setOf({ volumeClaimTemplates, persistentVolumeClaimRetentionPolicy: { whenDeleted, whenScaled } });
      const claim = statefulSetPvcsOf(set, 1).get("data")!;
      return pvcOwnerReferences(set, claim, pod, isSurplus)?.map(({ kind }) => kind);
    };
    expect(owners("Retain", "Retain", true)).toBeUndefined();
    expect(owners("Delete", "Retain", true)).toEqual(["StatefulSet"]);
    expect(owners("Delete", "Delete", false)).toEqual(["StatefulSet"]);
    expect(owners("Delete", "Delete", true)).toEqual(["Pod"]);
    expect(owners("Retain", "Delete", false)).toBeUndefined();
    expect(owners("Retain", "Delete", true)).toEqual(["Pod"]);
  });
});

test("two billion replicas are planned in bounded steps", () => {
  const replicas = 2_000_000_000;
  expect(next("nn", { replicas })).toBe("+2");
  expect(next("n-n", { replicas, ...parallel }).split(" ")).toHaveLength(500);
});

test("without rollingUpdate, a recreated pod keeps its revision until the rollout reaches it", () => {
  const statefulSet = setOf({ updateStrategy: { type: "RollingUpdate" } });
  const plan = (pods: string) =>
    planStatefulSet({ statefulSet, pods: podsOf(pods), current: old, update: present, nowMs: startMs });
  statefulSet.status = plan("ooo").status;
  expect(["-oN", "oo-"].map((pods) => plan(pods).create[0]!.spec!.containers[0]!.image)).toEqual(["db-old", "db-new"]);
});

test("newly defaulted template fields do not create a ControllerRevision", () => {
  const statefulSet = setOf();
  setPodTemplateDefaults(statefulSet.spec.template);
  expect(planRevision(statefulSet, resourceReferences.statefulSets, [old, present]).write).toBe("nothing");
});

test("old revisions in use count toward revisionHistoryLimit for DaemonSets, but not for StatefulSets", () => {
  const surplus = (kind: string) =>
    revisionsToPrune(
      setOf({ revisionHistoryLimit: 1 }),
      { kind },
      [old, present, revision("db-3", 3)],
      new Set(["db-new", "db-3"]),
    );
  expect([surplus("StatefulSet"), surplus("DaemonSet")]).toEqual([[], [old]]);
});
