import { describe, expect, test } from "bun:test";
import type { Pod, Service } from "#api/types/core.v1.ts";
import type { Ingress, NetworkPolicySpec } from "#api/types/networking.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { podReachabilityOf } from "./reachability.ts";
import { layOutTopology, topologyNodesOf, podGroups } from "./topology.ts";

function pod(app: string, namespace = "shop", name = app): Pod {
  return {
    metadata: namespacedMeta({ name, namespace, labels: { app } }),
    spec: { containers: [{ name: "main", ports: [{ name: "sql", containerPort: 5432 }] }] },
    status: { phase: "Running", podIPs: [{ ip: "10.42.0.5" }], conditions: [{ type: "Ready", status: "True" }] },
  };
}

describe("podReachabilityOf", () => {
  const app = (name: string) => ({ matchLabels: { app: name } });
  const into = (...ingress: NonNullable<NetworkPolicySpec["ingress"]>) => ({
    podSelector: app("db"),
    policyTypes: ["Ingress"],
    ingress,
  });
  const outOf = (...egress: NonNullable<NetworkPolicySpec["egress"]>) => ({
    podSelector: app("web"),
    policyTypes: ["Egress"],
    egress,
  });

  test.each<[string, readonly object[], string, "all" | string[]]>([
    ["no policy", [], "shop", "all"],
    ["a policy without rules", [into()], "shop", []],
    ["an empty rule", [into({})], "other", "all"],
    ["a named port", [into({ from: [{ podSelector: app("web") }], ports: [{ port: "sql" }] })], "shop", ["5432"]],
    ["a named port of another protocol", [into({ ports: [{ port: "sql", protocol: "UDP" }] })], "shop", []],
    ["a pod selector, from another namespace", [into({ from: [{ podSelector: app("web") }] })], "other", []],
    [
      "a namespace selector",
      [into({ from: [{ namespaceSelector: { matchLabels: { team: "other" } } }] })],
      "other",
      "all",
    ],
    ["both selectors in one peer", [into({ from: [{ namespaceSelector: {}, podSelector: app("x") }] })], "shop", []],
    ["a block", [into({ from: [{ ipBlock: { cidr: "10.0.0.0/8" } }] })], "shop", "all"],
    [
      "an exception of a block",
      [into({ from: [{ ipBlock: { cidr: "10.0.0.0/8", except: ["10.42.0.0/24"] } }] })],
      "shop",
      [],
    ],
    [
      "two policies",
      [into({ ports: [{ port: 80 }] }), into({ ports: [{ port: 81 }, { protocol: "UDP" }] })],
      "shop",
      ["80–81", "UDP"],
    ],
    [
      "ingress and egress",
      [into({ ports: [{ port: 80, endPort: 90 }] }), outOf({ ports: [{ port: 85, endPort: 99 }] })],
      "shop",
      ["85–90"],
    ],
    ["egress rules of another namespace", [outOf()], "other", "all"],
  ])("computes the reachable ports with %s", (_, specs, namespace, ports) => {
    const policies = specs.map((spec) => ({
      metadata: namespacedMeta({ namespace: "shop" }),
      spec: spec as NetworkPolicySpec,
    }));
    const context = { policies, labelsOfNamespace: (team: string) => ({ team }) };
    expect(podReachabilityOf({ from: pod("web", namespace), to: pod("db") }, context).ports).toEqual(ports);
  });
});

describe("the topology diagram", () => {
  const service = (name: string, app: string): Service => ({
    metadata: namespacedMeta({ name, namespace: "shop" }),
    spec: { selector: { app } },
  });
  const paths = ["web", "gone"].map((name) => ({
    path: `/${name}`,
    pathType: "Prefix",
    backend: { service: { name } },
  }));
  const ingress = {
    metadata: { name: "shop", namespace: "shop" },
    spec: { rules: [{ host: "shop.test", http: { paths } }] },
  } as Ingress;
  const boxes = topologyNodesOf({
    ingresses: [ingress],
    services: [service("empty", "none"), service("web", "web")],
    groups: podGroups([pod("web"), pod("web", "other"), pod("unselected")]),
  });

  test("connected boxes are adjacent, and dead ends are red", () => {
    expect(layOutTopology(boxes, () => true).map(({ title, column, row, tone }) => [title, column, row, tone])).toEqual(
      [
        ["shop.test", 0, 0.5, "good"],
        ["web", 1, 0, "good"],
        ["gone", 1, 1, "bad"],
        ["web", 2, 0.5, "good"],
        ["empty", 1, 2, "bad"],
      ],
    );
  });

  test("a filter keeps the whole path of each match", () => {
    expect(layOutTopology(boxes, ({ title }) => title === "gone").map(({ title }) => title)).toEqual([
      "shop.test",
      "web",
      "gone",
      "web",
    ]);
  });
});
