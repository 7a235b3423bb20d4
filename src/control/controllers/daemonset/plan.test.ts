import { describe, expect, test } from "bun:test";
import type { ControllerRevision, DaemonSet } from "#api/types/apps.v1.ts";
import type { Node, NodeSpec } from "#api/types/core.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { startMs, testPod } from "../shared/test-objects.ts";
import { newDaemonPod, daemonPodPlacementOn, targetNodeOf } from "./daemon-pod.ts";
import { FailedPodBackoff } from "./failed-pod-backoff.ts";
import { planDaemonSet, type DaemonSetInput } from "./plan.ts";

const template = { metadata: { labels: { app: "d" } }, spec: { containers: [{ name: "c", image: "new" }] } };
const update: ControllerRevision = {
  metadata: namespacedMeta({ name: "d-new", labels: { "controller.kubernetes.io/hash": "new" } }),
  revision: 2,
  data: { spec: { template: { ...template, $patch: "replace" } } },
};

const daemonSet = (spec: Partial<DaemonSet["spec"]> = {}): DaemonSet => ({
  apiVersion: "apps/v1",
  kind: "DaemonSet",
  metadata: {
    name: "d",
    namespace: "default",
    uid: "uid-d",
    generation: 1,
    annotations: { "deprecated.daemonset.template.generation": "4" },
  },
  spec: { selector: { matchLabels: { app: "d" } }, template, ...spec },
});

const node = (name: string, spec: NodeSpec = {}, labels: Record<string, string> = {}): Node => ({
  metadata: liveMeta({ name, labels }),
  spec,
});

/**
 * Each word is a node, and each letter a pod, the oldest first. `n`: new revision, `o`: old revision, capital: not
 * ready, `x`: terminating, `f`: failed.
 */
function next(nodes: string, spec: Partial<DaemonSet["spec"]> = {}, input: Partial<DaemonSetInput> = {}): string {
  const words = nodes.split(" ");
  const pods = words.flatMap((word, position) =>
    [...word.replace("-", "")].map((state, index) =>
      testPod(`${position}${state}${index}`, {
        nodeName: `n${position}`,
        createdMs: startMs + index * 1_000,
        labels: { app: "d", "controller-revision-hash": state.toLowerCase() === "o" ? "old" : "new" },
        ready: state === "n" || state === "o",
        deleting: state === "x",
        phase: state === "f" ? "Failed" : "Running",
      }),
    ),
  );
  const plan = planDaemonSet({
    daemonSet: daemonSet(spec),
    nodes: words.map((_, position) => node(`n${position}`)),
    pods,
    update,
    nowMs: startMs,
    mayReplace: () => true,
    ...input,
  });
  const made = plan.create.map((pod) => `+${targetNodeOf(pod)!.slice(1)}`);
  return [...made, ...plan.remove.map((pod) => `-${pod.metadata.name.slice(0, 2)}`)].join(" ");
}

const rolling = (rollingUpdate: { maxSurge?: number | string; maxUnavailable?: number | string }) =>
  ({ updateStrategy: { type: "RollingUpdate", rollingUpdate } }) as const;

test.each([
  ["- - n", "+0 +1"],
  ["x n", ""],
  ["f n", "-0f"],
  ["nn n", "-0n"],
  ["o o o", "-0o"],
  ["N o o", ""],
  ["O o n", "-0O"],
  ["- o o", "+0"],
])("runs one pod per node and replaces old pods one by one: %s → %s", (nodes, expected) =>
  expect(next(nodes)).toBe(expected),
);

test("maxUnavailable limits the number of nodes without an available pod", () => {
  expect(next("o o o o", rolling({ maxUnavailable: "50%" }))).toBe("-0o -1o");
  expect(next("o o", { updateStrategy: { type: "OnDelete" } })).toBe("");
});

test.each([
  ["o o o", "+0"],
  ["oN o o", ""],
  ["on o o", "-0o"],
  ["n o o", "+1"],
  ["O o o", "+0 +1"],
  ["x n n", "+0"],
])("with maxSurge, new pods start alongside old pods: %s → %s", (nodes, expected) =>
  expect(next(nodes, rolling({ maxSurge: 1, maxUnavailable: 0 }))).toBe(expected),
);

test("a failed pod is replaced after its backoff", () => {
  expect(next("f n", {}, { mayReplace: () => false })).toBe("");
  const clock = { time: 0, monotonicMs: () => clock.time, now: () => clock.time, after: () => () => {} };
  const backOff = new FailedPodBackoff(clock);
  const pauses: number[] = [];
  for (let i = 0; i < 12; i++) {
    backOff.failed("k", "n");
    pauses.push(backOff.nextMs("k")!);
    expect(backOff.isOver("k", "n")).toBe(false);
    clock.time += backOff.nextMs("k")!;
    expect(backOff.isOver("k", "n")).toBe(true);
  }
  expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 900, 900].map((each) => each * 1_000));
  clock.time += 3_600_000;
  backOff.failed("k", "n");
  expect(backOff.nextMs("k")).toBe(1_000);
});

test("pods for a missing node are deleted if they were never bound", () => {
  const lost = newDaemonPod(daemonSet(), update, "gone");
  const ran = testPod("ran", { nodeName: "gone" });
  expect(
    next("n", {}, { pods: [{ spec: lost.spec!, metadata: namespacedMeta({ ...lost.metadata, name: "lost" }) }, ran] }),
  ).toBe("+0 -lo");
});

test("a daemon pod gets node affinity and the default DaemonSet tolerations", () => {
  const pod = newDaemonPod(daemonSet(), update, "n1");
  expect(pod.metadata).toMatchObject({
    generateName: "d-",
    labels: { app: "d", "controller-revision-hash": "new", "pod-template-generation": "4" },
  });
  expect(targetNodeOf(pod)).toBe("n1");
  expect(pod.spec!.tolerations).toHaveLength(6);
});

describe("DaemonSet placement", () => {
  const taint = (effect: "NoSchedule" | "NoExecute", key = "own") => ({ taints: [{ key, effect }] });
  const yes = { shouldRun: true, mayStay: true };
  const no = { shouldRun: false, mayStay: false };
  const stay = { shouldRun: false, mayStay: true };
  const selecting = daemonSet({ template: { ...template, spec: { ...template.spec, nodeSelector: { disk: "ssd" } } } });

  test.each([
    ["plain", node("a"), daemonSet(), yes],
    ["not ready", node("a", taint("NoExecute", "node.kubernetes.io/not-ready")), daemonSet(), yes],
    ["cordoned", node("a", taint("NoSchedule", "node.kubernetes.io/unschedulable")), daemonSet(), yes],
    ["reserved for other pods", node("a", taint("NoSchedule")), daemonSet(), stay],
    ["cleared", node("a", taint("NoExecute")), daemonSet(), no],
    ["not selected", node("a"), selecting, no],
    ["selected", node("a", {}, { disk: "ssd" }), selecting, yes],
  ])("is decided for a node that is %s", (_, on, set, expected) =>
    expect(daemonPodPlacementOn(on, set)).toEqual(expected),
  );
});

test("the status counts each node once, using its oldest pod", () => {
  const { status } = planDaemonSet({
    daemonSet: daemonSet(),
    nodes: [node("n1"), node("n2"), node("n3", { taints: [{ key: "own", effect: "NoSchedule" }] })],
    pods: [testPod("a", { nodeName: "n1", ready: true }), testPod("b", { nodeName: "n3", ready: true })],
    update,
    nowMs: startMs,
    mayReplace: () => true,
  });
  expect(status).toEqual({
    observedGeneration: 1,
    desiredNumberScheduled: 2,
    currentNumberScheduled: 1,
    numberMisscheduled: 1,
    numberReady: 1,
    updatedNumberScheduled: 0,
    numberAvailable: 1,
    numberUnavailable: 1,
  });
});

test("a deleted pod that has stopped is replaced, even if a finalizer keeps it", () => {
  expect(next("-", {}, { pods: [testPod("a", { nodeName: "n0", deleting: true, phase: "Failed" })] })).toBe("+0");
});

test.each([
  ["o n", 0, "-0o"],
  ["N o", 0, ""],
  ["o n", 1, "-0o"],
  ["o N", 1, ""],
])("a rolling update includes a node with a NoSchedule taint: %s with maxSurge %d → %s", (pods, maxSurge, expected) => {
  const nodes = [node("n0", { taints: [{ key: "own", effect: "NoSchedule" }] }), node("n1")];
  expect(next(pods, rolling({ maxSurge, maxUnavailable: 1 - maxSurge }), { nodes })).toBe(expected);
});
