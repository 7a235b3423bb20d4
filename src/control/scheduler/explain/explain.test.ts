import { describe, expect, test } from "bun:test";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { explainPod, planPods } from "./explain.ts";
import { withPlannedStorage } from "./planned-storage.ts";
import { testNode, testState, testPod, type SchedulerTestPodOptions } from "../test-objects.ts";

const taints = [{ key: "dedicated", value: "db", effect: "NoSchedule" as const }];
const nodes = [
  testNode("full", { labels: { disk: "fast" } }),
  testNode("guarded", { cpu: "1", spec: { taints } }),
  testNode("large", { cpu: "64", memory: "1Gi" }),
];

test("lists the reasons for each node, those with the fewest failures first", () => {
  const { snapshot } = testState(nodes, [testPod("o", { on: "full", requests: { cpu: "3500m" } })]);
  const wanted = testPod("p", { requests: { cpu: "2", memory: "2Gi" }, spec: { nodeSelector: { disk: "fast" } } });
  expect(explainPod(wanted, snapshot).nodes).toEqual([
    {
      node: "full",
      failures: [{ plugin: "NodeResourcesFit", reason: "Insufficient cpu", detail: "wants 2, 500m free" }],
    },
    {
      node: "large",
      failures: [
        {
          plugin: "NodeAffinity",
          reason: "node(s) didn't match Pod's node affinity/selector",
          detail: "lacks disk=fast",
        },
        { plugin: "NodeResourcesFit", reason: "Insufficient memory", detail: "wants 2Gi, 1Gi free" },
      ],
    },
    {
      node: "guarded",
      failures: [
        { plugin: "TaintToleration", reason: "node(s) had untolerated taint(s)", detail: "dedicated=db:NoSchedule" },
        {
          plugin: "NodeAffinity",
          reason: "node(s) didn't match Pod's node affinity/selector",
          detail: "lacks disk=fast",
        },
        { plugin: "NodeResourcesFit", reason: "Insufficient cpu", detail: "wants 2, 1 free" },
      ],
    },
  ]);
});

test("a running pod is explained as if it were unscheduled", () => {
  const running = testPod("p", { on: "full", requests: { cpu: "4" } });
  const { snapshot } = testState(nodes, [running]);
  const { outcome, nodes: told } = explainPod(running, snapshot);
  expect([outcome.node, told.map((each) => each.score !== undefined)]).toEqual(["large", [true, true, false]]);
});

test("a dry run accounts for previously placed pods, and lists preemption victims", () => {
  const low = testPod("low", { on: "full", requests: { cpu: "4" } });
  const { snapshot } = testState([nodes[0]!], [low]);
  const pods = ["a", "b"].map((name) => testPod(name, { requests: { cpu: "3" }, spec: { priority: 5 } }));
  const [first, second] = planPods({ pods }, snapshot);
  expect(first).toMatchObject({ pod: "default/a", preempts: ["default/low"], preemptsOn: "full" });
  expect(second).toMatchObject({ pod: "default/b", message: expect.stringContaining("1 Insufficient cpu") });
  expect(second).not.toHaveProperty("preempts");
});

test("a reason that applies to all nodes appears only in the outcome", () => {
  const { snapshot } = testState(nodes);
  const wanted = testPod("p", { spec: { volumes: [{ name: "d", persistentVolumeClaim: { claimName: "data" } }] } });
  const { outcome, nodes: told } = explainPod(wanted, snapshot);
  expect(outcome.reason).toBe('0/3 nodes are available: persistentvolumeclaim "data" not found.');
  expect(told.map((each) => each.failures.length)).toEqual([0, 0, 1]);
});

describe("details", () => {
  const required = "requiredDuringSchedulingIgnoredDuringExecution";
  const web = { topologyKey: "kubernetes.io/hostname", labelSelector: { matchLabels: { app: "web" } } };
  const disk = (value: string) => ({ key: "disk", operator: "In" as const, values: [value] });
  const exotic = { key: "exotic", operator: "Exists" as const };
  const terms = [{ matchExpressions: [disk("slow"), exotic] }, { matchExpressions: [disk("slow")] }];
  const misses: readonly (readonly [string, SchedulerTestPodOptions, string])[] = [
    [
      "of node affinity",
      { spec: { affinity: { nodeAffinity: { [required]: { nodeSelectorTerms: terms } } } } },
      "wants disk in (slow)",
    ],
    [
      "of anti-affinity",
      { spec: { affinity: { podAntiAffinity: { [required]: [web] } } } },
      "because of default/a, default/b and 1 more",
    ],
    [
      "of affinity",
      {
        spec: {
          affinity: { podAffinity: { [required]: [{ ...web, labelSelector: { matchLabels: { app: "db" } } }] } },
        },
      },
      "no app=db in its kubernetes.io/hostname",
    ],
    ["of ports", { port: 80 }, "because of default/a"],
    [
      "of spread",
      {
        labels: { app: "web" },
        spec: { topologySpreadConstraints: [{ ...web, maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" }] },
      },
      "3 in kubernetes.io/hostname=full, 0 in the emptiest",
    ],
  ];
  test.each(misses)("explain a violation %s", (_, input, detail) => {
    const on = { on: "full", labels: { app: "web" } };
    const { snapshot } = testState(nodes, [testPod("a", { ...on, port: 80 }), testPod("b", on), testPod("c", on)]);
    const told = explainPod(testPod("p", input), snapshot).nodes.find((each) => each.node === "full");
    expect(told?.failures.map((each) => each.detail)).toEqual([detail]);
  });
});

test("a dry run takes the manifest's PVCs into account", () => {
  const { snapshot } = testState(nodes);
  const using = (claimName: string) =>
    testPod(claimName, { spec: { volumes: [{ name: "d", persistentVolumeClaim: { claimName } }] } });
  const claim = { metadata: namespacedMeta({ name: "data", namespace: "default" }), spec: { storageClassName: "" } };
  const planned = planPods(
    { pods: [using("data"), using("other")] },
    withPlannedStorage(snapshot, { claims: [claim], volumes: [] }),
  );
  expect(planned.map((each) => each.node ?? each.reason)).toEqual([
    expect.stringMatching(/^(full|large)$/),
    '0/3 nodes are available: persistentvolumeclaim "other" not found.',
  ]);
});
