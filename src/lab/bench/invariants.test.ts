import { expect, test } from "bun:test";
import type { Node, Pod, PodSpec } from "#api/types/core.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { findViolations } from "./invariants.ts";

const node = (name: string, zone: string, more: Partial<Node["spec"]> = {}): Node => ({
  metadata: liveMeta({ name, labels: { zone } }),
  spec: { ...more },
  status: { allocatable: { cpu: "2", memory: "4Gi", pods: "3" } },
});

function pod(name: string, on: string | undefined, cpu = "100m", spec: Partial<PodSpec> = {}): Pod {
  const resources = { requests: { cpu } };
  return {
    metadata: namespacedMeta({ name, namespace: "ns", labels: { app: name.replace(/\d+$/, "") } }),
    spec: { containers: [{ name: "c", image: "i", resources }], ...(on ? { nodeName: on } : {}), ...spec },
  };
}

const term = (app: string) => ({ topologyKey: "zone", labelSelector: { matchLabels: { app } } });
const required = "requiredDuringSchedulingIgnoredDuringExecution";
const away = { affinity: { podAntiAffinity: { [required]: [term("a")] } } };
const together = { affinity: { podAffinity: { [required]: [term("b")] } } };
const spread = {
  topologySpreadConstraints: [{ maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" as const, ...term("a") }],
};
const nodes = [node("n1", "z1"), node("n2", "z2")];

const table: readonly (readonly [string, readonly Node[], readonly Pod[], readonly string[]])[] = [
  ["no violation", nodes, [pod("a1", "n1", "1"), pod("a2", "n1", "1"), pod("a3", "n2", "2", away)], []],
  [
    "more requests than resources",
    nodes,
    [pod("a1", "n1", "1500m"), pod("a2", "n1", "600m")],
    ["n1 has 2 cpu, and its pods request 2.1"],
  ],
  [
    "too many pods",
    nodes,
    ["a1", "a2", "a3", "a4"].map((name) => pod(name, "n1")),
    ["n1 has 3 pods, and its pods request 4"],
  ],
  ["a missing node", nodes, [pod("a1", "n3")], ["ns/a1 is bound to n3, which does not exist"]],
  [
    "a node selector",
    nodes,
    [pod("a1", "n1", "1", { nodeSelector: { zone: "z2" } })],
    ["the node selector or affinity of ns/a1 excludes n1"],
  ],
  [
    "a taint",
    [node("n1", "z1", { taints: [{ key: "k", effect: "NoSchedule" }] })],
    [pod("a1", "n1")],
    ["ns/a1 does not tolerate the taints of n1"],
  ],
  [
    "pod anti-affinity",
    nodes,
    [pod("a1", "n1", "1", away), pod("a2", "n1", "1")],
    ["ns/a1 shares a zone with pods that match its anti-affinity"],
  ],
  [
    "pod affinity",
    nodes,
    [pod("a1", "n1", "1", together), pod("b1", "n2")],
    ["ns/a1 is in a zone with no pods that match its affinity"],
  ],
  [
    "topology spread",
    nodes,
    [pod("a1", "n1", "1", spread), pod("a2", "n1", "1", spread)],
    ["pods like ns/a1 have a skew of 2 over zone; the limit is 1"],
  ],
  [
    "priority",
    nodes,
    [pod("a1", "n1", "1500m"), pod("b1", undefined, "1", { priority: 5 }), pod("b2", undefined, "9", { priority: 5 })],
    ["ns/b1 with priority 5 is pending, but would fit after a preemption"],
  ],
];

test.each(table)("checks scheduling invariants: %s", (_, someNodes, pods, violations) => {
  expect(findViolations({ nodes: someNodes, pods })).toEqual(violations);
});

test("a pod may be pending while its preemption victims are being deleted", () => {
  const victim = pod("a1", "n1", "1500m");
  const leaving = { ...victim, metadata: { ...victim.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" } };
  const waiting = { ...pod("b1", undefined, "1", { priority: 5 }), status: { nominatedNodeName: "n1" } };
  expect(findViolations({ nodes, pods: [victim, waiting] })).toHaveLength(1);
  expect(findViolations({ nodes, pods: [leaving, waiting] })).toEqual([]);
});

test("honors the namespace selector of an anti-affinity term", () => {
  const away = { ...term("b"), namespaceSelector: { matchLabels: { team: "t" } } };
  const pods = [
    pod("a1", "n1", "1", { affinity: { podAntiAffinity: { [required]: [away] } } }),
    { ...pod("b1", "n1"), metadata: namespacedMeta({ name: "b1", namespace: "other", labels: { app: "b" } }) },
  ];
  const labelled = (labels: Record<string, string>) => [{ metadata: liveMeta({ name: "other", labels }) }];
  expect(findViolations({ nodes, pods, namespaces: labelled({}) })).toEqual([]);
  expect(findViolations({ nodes, pods, namespaces: labelled({ team: "t" }) })).toEqual([
    "ns/a1 shares a zone with pods that match its anti-affinity",
  ]);
});

test("honors the nodeTaintsPolicy of a topology spread constraint", () => {
  const [first, second] = nodes as [Node, Node];
  const tainted = { ...second, spec: { taints: [{ key: "k", effect: "NoSchedule" as const }] } };
  const spreadOver = (nodeTaintsPolicy: "Honor" | "Ignore") => {
    const constraint = { ...spread.topologySpreadConstraints[0]!, nodeTaintsPolicy };
    return ["a1", "a2"].map((name) => pod(name, "n1", "1", { topologySpreadConstraints: [constraint] }));
  };
  expect(findViolations({ nodes: [first, tainted], pods: spreadOver("Honor") })).toEqual([]);
  expect(findViolations({ nodes: [first, tainted], pods: spreadOver("Ignore") })).toHaveLength(1);
});

test("detects violated volume constraints", () => {
  const disk = (name: string, zone: string) => ({
    metadata: liveMeta({ name }),
    spec: {
      csi: { driver: "d", volumeHandle: name },
      nodeAffinity: {
        required: {
          nodeSelectorTerms: [{ matchExpressions: [{ key: "zone", operator: "In" as const, values: [zone] }] }],
        },
      },
    },
  });
  const claim = (name: string, volumeName?: string) => ({
    metadata: namespacedMeta({ name, namespace: "ns" }),
    spec: { volumeName },
  });
  const using = (name: string, ...claims: readonly string[]) =>
    pod(name, "n1", "100m", {
      volumes: claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } })),
    });
  const storage = {
    claims: [claim("one", "v1"), claim("two", "v2"), claim("far", "v3"), claim("none")],
    volumes: [disk("v1", "z1"), disk("v2", "z1"), disk("v3", "z2")],
    csiNodes: [
      {
        metadata: liveMeta({ name: "n1" }),
        spec: { drivers: [{ name: "d", nodeID: "n1", allocatable: { count: 1 } }] },
      },
    ],
  };
  // A volume is attached once for all pods of the node.
  expect(findViolations({ nodes, pods: [using("a1", "one"), using("a2", "one")], ...storage })).toEqual([]);
  expect(findViolations({ nodes, pods: [using("a1", "one"), using("a2", "two")], ...storage })).toEqual([
    "n1 can attach 1 volumes of d, and has 2",
  ]);
  expect(findViolations({ nodes, pods: [using("a1", "far"), using("a2", "none")], ...storage })).toEqual([
    "ns/a1 cannot reach its volume v3 from n1",
    "ns/a2 is bound, but one of its PVCs has no volume",
  ]);
});

test("detects invalid device allocations", () => {
  const claim = (name: string, device: string, ...users: readonly string[]) => ({
    metadata: namespacedMeta({ name, namespace: "ns" }),
    spec: {},
    status: {
      allocation: {
        devices: { results: [{ request: "r", driver: "d", pool: "p", device }] },
        nodeSelector: {
          nodeSelectorTerms: [{ matchExpressions: [{ key: "zone", operator: "In" as const, values: ["z1"] }] }],
        },
      },
      reservedFor: users.map((uid) => ({ resource: "pods", name: uid, uid })),
    },
  });
  const using = (uid: string, resourceClaimName: string, on = "n1") => {
    const made = pod(uid, on, "100m", { resourceClaims: [{ name: "x", resourceClaimName }] });
    return { ...made, metadata: { ...made.metadata, uid } };
  };
  const found = (pods: readonly Pod[], ...deviceClaims: readonly ReturnType<typeof claim>[]) =>
    findViolations({ nodes, pods, deviceClaims });
  expect(found([using("a1", "one"), using("a2", "one")], claim("one", "g0", "a1", "a2"))).toEqual([]);
  expect(found([using("a1", "one"), using("a2", "one", "n2")], claim("one", "g0", "a2"))).toEqual([
    "ns/a1 is bound, but has no devices for its claim x",
    "ns/a2 cannot reach its devices from n2",
  ]);
  expect(found([], claim("one", "g0"), claim("two", "g0"))).toEqual(["d/p/g0 is allocated to both ns/two and ns/one"]);
});
