import { describe, expect, test } from "bun:test";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { testNode as node, testState, testPod as pod, type TestState } from "../test-objects.ts";
import { planScheduling, type SchedulingPlan } from "./plan.ts";

/** The plain plan; the engine must decide the same. */
function decide({ cluster, snapshot, engine }: TestState, wanted: Pod, seed = 1): SchedulingPlan {
  const info = cluster.podInfo(wanted);
  const planned = planScheduling(info, snapshot, { seed });
  const decision = engine.decide(info, { seed });
  expect(planned).toMatchObject(decision);
  return planned;
}

/** The node, or the message without its part about preemption, which preempt.test.ts tests. */
const outcome = (planned: SchedulingPlan) =>
  planned.type === "bind" ? planned.nodeName : planned.message.split(" no new claims")[0];

const requestsOf = (of: Pod) => testState([]).cluster.podInfo(of).template.requests;

describe("filter plugins", () => {
  const taint = { key: "dedicated", value: "db", effect: "NoSchedule" as const };
  const term = (key: string, operator: "In" | "Gt" | "DoesNotExist", values: string[] = []) => ({
    affinity: {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [{ matchExpressions: [{ key, operator, values }] }],
        },
      },
    },
  });
  const near = (labels: Record<string, string>) => ({ labelSelector: { matchLabels: labels }, topologyKey: "zone" });
  const unless = (reason: string) => `0/1 nodes are available: 1 ${reason}.`;

  const table: readonly (readonly [why: string, Node, Pod, string, (readonly Pod[])?])[] = [
    ["fits", node("n"), pod("p", { requests: { cpu: "4", memory: "8Gi" } }), "n"],
    ["cpu", node("n"), pod("p", { requests: { cpu: "4001m" } }), unless("Insufficient cpu")],
    [
      "cpu taken",
      node("n"),
      pod("p", { requests: { cpu: "1" } }),
      unless("Insufficient cpu"),
      [pod("o", { on: "n", requests: { cpu: "3500m" } })],
    ],
    [
      "extended",
      node("n"),
      pod("p", { requests: { "example.test/gpu": "1" } }),
      unless("Insufficient example.test/gpu"),
    ],
    [
      "both",
      node("n"),
      pod("p", { requests: { cpu: "9", memory: "9Gi" } }),
      "0/1 nodes are available: 1 Insufficient cpu, 1 Insufficient memory.",
    ],
    ["count", node("n", { pods: "1" }), pod("p"), unless("Too many pods"), [pod("o", { on: "n" })]],
    [
      "a node pressure taint",
      node("n", { spec: { taints: [{ key: "node.kubernetes.io/disk-pressure", effect: "NoSchedule" }] } }),
      pod("p"),
      unless("node(s) had untolerated taint node.kubernetes.io/disk-pressure"),
    ],
    ["taint", node("n", { spec: { taints: [taint] } }), pod("p"), unless("node(s) had untolerated taint(s)")],
    [
      "tolerated",
      node("n", { spec: { taints: [taint] } }),
      pod("p", { spec: { tolerations: [{ key: "dedicated", operator: "Exists" }] } }),
      "n",
    ],
    ["cordoned", node("n", { spec: { unschedulable: true } }), pod("p"), unless("node(s) were unschedulable")],
    [
      "selector",
      node("n"),
      pod("p", { spec: { nodeSelector: { disk: "fast" } } }),
      unless("node(s) didn't match Pod's node affinity/selector"),
    ],
    ["selected", node("n", { labels: { disk: "fast" } }), pod("p", { spec: { nodeSelector: { disk: "fast" } } }), "n"],
    ["affinity Gt", node("n", { labels: { gen: "7" } }), pod("p", { spec: term("gen", "Gt", ["6"]) }), "n"],
    [
      "unmet affinity Gt",
      node("n", { labels: { gen: "6" } }),
      pod("p", { spec: term("gen", "Gt", ["6"]) }),
      unless("node(s) didn't match Pod's node affinity/selector"),
    ],
    ["affinity absent", node("n"), pod("p", { spec: term("gen", "DoesNotExist") }), "n"],
    [
      "host port",
      node("n"),
      pod("p", { port: 80 }),
      unless("node(s) didn't have free ports for the requested pod ports"),
      [pod("o", { on: "n", port: 80 })],
    ],
    ["other port", node("n"), pod("p", { port: 80 }), "n", [pod("o", { on: "n", port: 81 })]],
    [
      "affinity without matching pods",
      node("n", { labels: { zone: "z" } }),
      pod("p", {
        spec: { affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [near({ app: "db" })] } } },
      }),
      unless("node(s) didn't match pod affinity rules"),
    ],
    [
      "affinity to itself",
      node("n", { labels: { zone: "z" } }),
      pod("p", {
        labels: { app: "db" },
        spec: { affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [near({ app: "db" })] } } },
      }),
      "n",
    ],
    [
      "anti-affinity of the pod",
      node("n", { labels: { zone: "z" } }),
      pod("p", {
        spec: {
          affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [near({ app: "db" })] } },
        },
      }),
      unless("node(s) didn't match pod anti-affinity rules"),
      [pod("o", { on: "n", labels: { app: "db" } })],
    ],
    [
      "anti-affinity of an existing pod",
      node("n", { labels: { zone: "z" } }),
      pod("p", { labels: { app: "web" } }),
      unless("node(s) didn't satisfy existing pods anti-affinity rules"),
      [
        pod("o", {
          on: "n",
          spec: {
            affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [near({ app: "web" })] } },
          },
        }),
      ],
    ],
    [
      "spread without the label",
      node("n"),
      pod("p", {
        spec: { topologySpreadConstraints: [{ maxSkew: 1, topologyKey: "zone", whenUnsatisfiable: "DoNotSchedule" }] },
      }),
      unless("node(s) didn't match pod topology spread constraints (missing required label)"),
    ],
  ];
  for (const [why, on, wanted, expected, others = []] of table) {
    test(`accept or reject a node: ${why}`, () =>
      expect(outcome(decide(testState([on], others), wanted))).toBe(expected));
  }

  test("a pod with schedulingGates is rejected before any node is evaluated", () => {
    expect(decide(testState([]), pod("p", { spec: { schedulingGates: [{ name: "g" }] } }))).toMatchObject({
      type: "gated",
    });
  });

  test("a rejection reports the plugin and whether preemption can resolve it", () => {
    const nodes = [node("a", { spec: { taints: [taint] } }), node("b", { cpu: "1" })];
    const planned = decide(testState(nodes), pod("p", { requests: { cpu: "2" } }));
    expect(planned).toMatchObject({
      type: "unschedulable",
      refusals: [
        { nodeName: "a", plugin: "TaintToleration" },
        { nodeName: "b", plugin: "NodeResourcesFit" },
      ],
    });
  });

  test("effective pod requests account for init container and sidecar order", () => {
    const init = (cpu: string, restartPolicy?: "Always") => ({
      name: cpu,
      image: "i",
      resources: { requests: { cpu } },
      restartPolicy,
    });
    const wanted = pod("p", { requests: { cpu: "1" }, spec: { initContainers: [init("500m", "Always"), init("3")] } });
    expect(requestsOf(wanted).get("cpu")).toBe(3500);
    const late = pod("p", { requests: { cpu: "3" }, spec: { initContainers: [init("3"), init("500m", "Always")] } });
    expect(requestsOf(late).get("cpu")).toBe(3500);
  });
});

describe("score plugins", () => {
  test("prefers the least allocated node", () => {
    const state = testState([node("a"), node("b")], [pod("o", { on: "a", requests: { cpu: "2", memory: "4Gi" } })]);
    expect(outcome(decide(state, pod("p", { requests: { cpu: "1", memory: "1Gi" } })))).toBe("b");
  });

  test("preferred node affinity outweighs a small difference in allocation", () => {
    const preferred = [
      { weight: 100, preference: { matchExpressions: [{ key: "disk", operator: "In" as const, values: ["fast"] }] } },
    ];
    const wanted = pod("p", {
      spec: { affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } } },
    });
    const state = testState(
      [node("a", { labels: { disk: "fast" } }), node("b")],
      [pod("o", { on: "a", requests: { cpu: "1", memory: "2Gi" } })],
    );
    expect(outcome(decide(state, wanted))).toBe("a");
  });

  test("avoids PreferNoSchedule taints", () => {
    const soft = node("a", { spec: { taints: [{ key: "k", effect: "PreferNoSchedule" }] } });
    expect(outcome(decide(testState([soft, node("b")]), pod("p")))).toBe("b");
    expect(outcome(decide(testState([soft]), pod("p")))).toBe("a");
  });

  test("prefers nodes that have the image", () => {
    const state = testState([node("a"), node("b", { images: ["img:1"] }), node("c")]);
    expect(outcome(decide(state, pod("p")))).toBe("b");
  });

  test("spreads pods over zones with ScheduleAnyway and DoNotSchedule", () => {
    const nodes = ["a1", "a2", "b1"].map((name) => node(name, { labels: { zone: name[0]! } }));
    const labels = { app: "web" };
    for (const whenUnsatisfiable of ["ScheduleAnyway", "DoNotSchedule"] as const) {
      const spec = {
        topologySpreadConstraints: [
          { maxSkew: 1, topologyKey: "zone", whenUnsatisfiable, labelSelector: { matchLabels: labels } },
        ],
      };
      const state = testState(nodes);
      for (let i = 0; i < 6; i++) {
        const wanted = pod(`p${i}`, { labels, spec });
        const planned = decide(state, wanted);
        if (planned.type === "bind") state.cluster.assume(state.cluster.podInfo(wanted), planned.nodeName);
      }
      const perZone = Map.groupBy(
        state.cluster.nodes.flatMap((each) => Array.from({ length: each.podCount }, () => each.name[0])),
        (zone) => zone,
      );
      expect([perZone.get("a")?.length, perZone.get("b")?.length]).toEqual([3, 3]);
    }
  });

  test("follows preferred pod affinity and anti-affinity", () => {
    const preference = [
      {
        weight: 100,
        podAffinityTerm: { labelSelector: { matchLabels: { app: "db" } }, topologyKey: "kubernetes.io/hostname" },
      },
    ];
    const state = testState([node("a"), node("b")], [pod("o", { on: "a", labels: { app: "db" } })]);
    const near = { affinity: { podAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preference } } };
    const far = { affinity: { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preference } } };
    expect([outcome(decide(state, pod("p", { spec: near }))), outcome(decide(state, pod("q", { spec: far })))]).toEqual(
      ["a", "b"],
    );
  });

  test("score ties are broken deterministically by the seed", () => {
    const names = ["a", "b", "c"];
    const picks = (order: readonly string[]) => {
      const state = testState(order.map((name) => node(name)));
      return Array.from({ length: 60 }, (_, seed) => outcome(decide(state, pod("p"), seed)));
    };
    expect(picks(names)).toEqual(picks([...names].reverse()));
    expect(new Set(picks(names))).toEqual(new Set(names));
  });
});
