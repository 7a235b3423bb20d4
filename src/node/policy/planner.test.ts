/**
 * Compares the planner with a naive implementation of the API's rules, on random, changing clusters. The rules are
 * evaluated as the kernel would, on a table that has received every change.
 */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type {
  IPBlock,
  NetworkPolicy,
  NetworkPolicyPeer,
  NetworkPolicyPort,
  PolicyType,
} from "#api/types/networking.v1.ts";
import { canonicalIpsOf, cidrContains, type IpFamily, parseCidr, parseIp } from "#lib/base/index.ts";
import { type Direction, directions } from "./allow-rules.ts";
import { podInfoOf } from "./pod-info.ts";
import {
  type SetElement,
  type NamedSet,
  type PlannedChain,
  type PlannedSet,
  nodesSet,
  PolicyPlanner,
  type RuleChange,
} from "./planner.ts";
import { type Protocol, protocolNumbers } from "./protocol.ts";

const here = "node-1";

interface Packet {
  readonly from: string;
  readonly to: string;
  readonly protocol: Protocol;
  readonly port: number;
}

/** Applies changes as the kernel does: referenced objects must exist, and objects in use cannot be deleted. */
class Table {
  readonly sets = new Map<string, Pick<PlannedSet, "definition"> & { readonly present: Set<string> }>();
  readonly chains = new Map<string, PlannedChain>();
  readonly pods = new Map<string, Partial<Record<Direction, string>>>();
  readonly #nodes = new Set<string>();

  apply(change: RuleChange): void {
    for (const set of change.newSets) {
      expect(this.sets.has(set.name)).toBe(false);
      this.sets.set(set.name, { ...set, present: new Set(set.members.map(textOf)) });
    }
    for (const chain of change.newChains) {
      expect(this.chains.has(chain.name)).toBe(false);
      for (const { peers, ports } of chain.rules) {
        for (const set of [peers, ports]) if (set) expect(this.sets.has(set.name)).toBe(true);
      }
      this.chains.set(chain.name, chain);
    }
    for (const { set, removed, added } of change.members) {
      const present = set === nodesSet ? this.#nodes : this.sets.get(set)!.present;
      for (const member of removed) expect(present.delete(textOf(member))).toBe(true);
      for (const member of added) {
        expect(present.has(textOf(member))).toBe(false);
        present.add(textOf(member));
      }
    }
    for (const { address, before, after } of change.pods) {
      const names = (isolation: typeof after) =>
        isolation && Object.fromEntries(Object.entries(isolation).map(([direction, { name }]) => [direction, name]));
      expect(this.pods.get(address)).toEqual(names(before));
      if (after) this.pods.set(address, names(after)!);
      else this.pods.delete(address);
    }
    for (const name of change.oldChains) {
      expect([...this.pods.values()].flatMap((each) => Object.values(each))).not.toContain(name);
      expect(this.chains.delete(name)).toBe(true);
    }
    for (const name of change.oldSets) {
      const used = [...this.chains.values()].flatMap(({ rules }) =>
        rules.flatMap(({ peers, ports }) => [peers, ports]),
      );
      expect(used.map((set) => set?.name)).not.toContain(name);
      expect(this.sets.delete(name)).toBe(true);
    }
    for (const isolation of this.pods.values()) {
      for (const name of Object.values(isolation)) expect(this.chains.has(name)).toBe(true);
    }
  }

  allows(packet: Packet): boolean {
    if (packet.from === packet.to || this.#nodes.has(textOf({ address: packet.from }))) return true;
    return directions.every((direction) => {
      const chain = this.pods.get(direction === "ingress" ? packet.to : packet.from)?.[direction];
      if (chain === undefined) return true;
      const peer = direction === "ingress" ? packet.from : packet.to;
      return this.chains
        .get(chain)!
        .rules.some(
          ({ peers, ports }) =>
            (!peers || this.#has(peers, peer, packet)) && (!ports || this.#has(ports, packet.to, packet)),
        );
    });
  }

  #has({ name }: NamedSet, address: string, { protocol, port }: Packet): boolean {
    const { definition, present } = this.sets.get(name)!;
    if (definition.type === "pods") return present.has(textOf({ address }));
    if (definition.type === "namedPorts") return present.has(textOf({ address, port: { protocol, number: port } }));
    const value =
      definition.type === "blocks"
        ? parseIp(address)!.value
        : (BigInt(protocolNumbers[protocol]) << 16n) | BigInt(port);
    return definition.ranges.some(({ first, last }) => value >= first && value <= last);
  }
}

const textOf = ({ address, port }: SetElement): string => `${address} ${port?.protocol} ${port?.number}`;

/** A literal implementation of the API's rules, without any precomputation. */
class Cluster {
  readonly policies = new Map<string, NetworkPolicy>();
  readonly pods = new Map<string, Pod>();
  readonly namespaces = new Map<string, Readonly<Record<string, string>>>();
  nodes: ReadonlySet<string> = new Set();

  /** Only the pods of this node are protected by this node. */
  allows(packet: Packet): boolean {
    if (packet.from === packet.to || this.nodes.has(packet.from)) return true;
    return (
      this.#allows("Ingress", packet.to, packet.from, packet) && this.#allows("Egress", packet.from, packet.to, packet)
    );
  }

  #allows(type: "Ingress" | "Egress", own: string, peer: string, packet: Packet): boolean {
    const pod = this.#podAt(own);
    if (pod?.spec?.nodeName !== here) return true;
    const policies = [...this.policies.values()].filter(
      ({ metadata, spec }) =>
        metadata.namespace === pod.metadata.namespace &&
        spec.policyTypes!.includes(type) &&
        matches(spec.podSelector ?? {}, pod.metadata.labels),
    );
    if (policies.length === 0) return true;
    return policies.some(({ metadata, spec }) => {
      const rules =
        type === "Ingress"
          ? (spec.ingress ?? []).map(({ from, ports }) => ({ peers: from, ports }))
          : (spec.egress ?? []).map(({ to, ports }) => ({ peers: to, ports }));
      return rules.some(
        ({ peers, ports }) =>
          (!peers?.length || peers.some((each) => this.#isPeer(each, metadata.namespace, peer))) &&
          (!ports?.length || ports.some((each) => this.#isPort(each, packet))),
      );
    });
  }

  #isPeer({ ipBlock, podSelector, namespaceSelector }: NetworkPolicyPeer, namespace: string, address: string): boolean {
    if (ipBlock) {
      const isIn = (cidr: string) => cidrContains(parseCidr(cidr)!, parseIp(address)!);
      return isIn(ipBlock.cidr) && !(ipBlock.except ?? []).some(isIn);
    }
    const pod = this.#podAt(address);
    if (!pod) return false;
    const labels = this.namespaces.get(pod.metadata.namespace);
    const isNamespace = namespaceSelector ? matches(namespaceSelector, labels) : pod.metadata.namespace === namespace;
    return isNamespace && matches(podSelector ?? {}, pod.metadata.labels);
  }

  #isPort({ protocol = "TCP", port, endPort }: NetworkPolicyPort, packet: Packet): boolean {
    if (protocol !== packet.protocol) return false;
    if (port === undefined) return true;
    if (typeof port === "number") return packet.port >= port && packet.port <= (endPort ?? port);
    const ports = this.#podAt(packet.to)?.spec?.containers.flatMap((container) => container.ports ?? []) ?? [];
    return ports.some((each) => each.name === port && each.protocol === protocol && each.containerPort === packet.port);
  }

  #podAt(address: string): Pod | undefined {
    return [...this.pods.values()].find(
      ({ spec, status }) =>
        !spec?.hostNetwork && status?.phase === "Running" && status.podIPs?.some(({ ip }) => ip === address),
    );
  }
}

const matches = (selector: NetworkPolicyPeer["podSelector"], labels: Readonly<Record<string, string>> | undefined) =>
  selectorMatches(selectorFromLabelSelector(selector), labels);

const namespaceNames = ["a", "b", "c"];
const protocols = ["TCP", "UDP", "SCTP"] as const;
const labels = fc.dictionary(fc.constantFrom("app", "tier"), fc.constantFrom("x", "y"), { maxKeys: 2 });
const selector = fc.oneof(
  fc.constant({}),
  labels.map((matchLabels) => ({ matchLabels })),
  fc
    .record({ key: fc.constantFrom("app", "tier"), operator: fc.constantFrom("Exists", "DoesNotExist") })
    .map((each) => ({
      matchExpressions: [each],
    })),
);
const ipBlock = fc.constantFrom<IPBlock>(
  { cidr: "0.0.0.0/0" },
  { cidr: "0.0.0.0/0", except: ["10.0.0.0/24", "10.0.0.3/32"] },
  { cidr: "10.0.0.0/29", except: ["10.0.0.2/31", "10.0.0.5/32"] },
  { cidr: "2001:db8::/32", except: ["2001:db8::/126"] },
  { cidr: "192.0.2.9/32" },
);
const peer: fc.Arbitrary<NetworkPolicyPeer> = fc.oneof(
  selector.map((podSelector) => ({ podSelector })),
  selector.map((namespaceSelector) => ({ namespaceSelector })),
  fc.record({ podSelector: selector, namespaceSelector: selector }),
  ipBlock.map((block) => ({ ipBlock: block })),
);
const port: fc.Arbitrary<NetworkPolicyPort> = fc.oneof(
  fc.record({ protocol: fc.constantFrom(...protocols) }),
  fc.record({ protocol: fc.constantFrom(...protocols), port: fc.constantFrom<string | number>(80, 81, "web", "dns") }),
  fc.record({ protocol: fc.constantFrom(...protocols), port: fc.constant(80), endPort: fc.constantFrom(80, 81, 90) }),
);
const rules = <Side extends "from" | "to">(side: Side) =>
  fc.array(
    fc
      .record({
        peers: fc.option(fc.array(peer, { maxLength: 2 })),
        ports: fc.option(fc.array(port, { maxLength: 2 })),
      })
      .map(({ peers, ports }) => ({ ...(peers && { [side]: peers }), ...(ports && { ports }) })),
    { maxLength: 2 },
  );
const policy = fc
  .record({
    namespace: fc.constantFrom(...namespaceNames),
    name: fc.constantFrom("p", "q", "r"),
    spec: fc.record({
      podSelector: selector,
      policyTypes: fc.constantFrom<PolicyType[]>(["Ingress"], ["Egress"], ["Ingress", "Egress"]),
      ingress: rules("from"),
      egress: rules("to"),
    }),
  })
  .map(({ namespace, name, spec }) => ({ metadata: { namespace, name }, spec }) as NetworkPolicy);

const addresses = Array.from({ length: 8 }, (_, index) => [`10.0.0.${index}`, `2001:db8::${index || ""}`]);
/** A pod always has the same address, so that no two have one. */
const podAt = (index: number) =>
  fc
    .record({
      labels,
      nodeName: fc.constantFrom(here, "node-2"),
      phase: fc.constantFrom("Running", "Running", "Running", "Succeeded"),
      hostNetwork: fc.constantFrom(false, false, false, true),
      web: fc.constantFrom(80, 81),
    })
    .map(({ labels: own, nodeName, phase, hostNetwork, web }) => {
      const ports = [
        { name: "web", protocol: "TCP", containerPort: web },
        { name: "dns", protocol: "UDP", containerPort: 81 },
      ];
      return {
        metadata: { namespace: namespaceNames[index % 3], name: `pod-${index}`, labels: own },
        spec: { nodeName, hostNetwork, containers: [{ name: "main", ports }] },
        status: { phase, podIPs: addresses[index]!.map((ip) => ({ ip })) },
      } as Pod;
    });
const allPods = fc.tuple(...addresses.map((_, index) => podAt(index)));

const outside = ["192.0.2.9", "192.0.2.10"];

type Step =
  | { readonly type: "pod"; readonly pod: Pod; readonly isGone: boolean }
  | { readonly type: "policy"; readonly policy: NetworkPolicy; readonly isGone: boolean }
  | { readonly type: "namespace"; readonly name: string; readonly labels: Record<string, string> }
  | { readonly type: "nodes"; readonly addresses: readonly string[] };

const isGone = fc.constantFrom(false, false, false, true);
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ type: fc.constant("pod" as const), pod: fc.nat({ max: addresses.length - 1 }).chain(podAt), isGone }),
  fc.record({ type: fc.constant("policy" as const), policy, isGone }),
  fc.record({ type: fc.constant("namespace" as const), name: fc.constantFrom(...namespaceNames), labels }),
  fc.record({ type: fc.constant("nodes" as const), addresses: fc.subarray(outside) }),
);

interface Subject {
  readonly family: IpFamily;
  readonly cluster: Cluster;
  readonly planner: PolicyPlanner;
}

function perform(each: Step, { family, cluster, planner }: Subject): void {
  switch (each.type) {
    case "namespace":
      cluster.namespaces.set(each.name, each.labels);
      return planner.setNamespace(each.name, each.labels);
    case "nodes":
      cluster.nodes = new Set(each.addresses);
      return planner.setNodes(new Set(canonicalIpsOf(each.addresses, family)));
    case "policy": {
      const { namespace = "", name = "" } = each.policy.metadata;
      if (each.isGone) cluster.policies.delete(`${namespace}/${name}`);
      else cluster.policies.set(`${namespace}/${name}`, each.policy);
      return planner.setPolicy(namespace, name, each.isGone ? undefined : each.policy);
    }
    case "pod": {
      const input = podInfoOf(each.pod, { nodeName: here, family });
      if (each.isGone) cluster.pods.delete(input.key);
      else cluster.pods.set(input.key, each.pod);
      return each.isGone ? planner.deletePod(input) : planner.setPod(input);
    }
  }
}

const ends = [...addresses.flat(), ...outside];
const packets: readonly Packet[] = ends.flatMap((from) =>
  ends
    .filter((to) => from.includes(":") === to.includes(":"))
    .flatMap((to) =>
      protocols.flatMap((protocol) => [80, 81, 90].map((number) => ({ from, to, protocol, port: number }))),
    ),
);

describe("a node's NetworkPolicy rules", () => {
  test.each(["IPv4", "IPv6"] as const)(
    "allow exactly what the policies allow, after every change: %s",
    async (family) => {
      const isOwn = ({ from }: Packet) => parseIp(from)!.family === family;
      await fc.assert(
        fc.property(
          allPods,
          fc.array(fc.array(step, { maxLength: 6 }), { minLength: 1, maxLength: 5 }),
          (pods, turns) => {
            const cluster = new Cluster();
            const planner = new PolicyPlanner(family);
            const table = new Table();
            const subject = { family, cluster, planner };
            for (const pod of pods) perform({ type: "pod", pod, isGone: false }, subject);
            for (const steps of turns) {
              for (const each of steps) perform(each, subject);
              table.apply(planner.takeChange());
              const wrong = packets.filter((each) => isOwn(each) && table.allows(each) !== cluster.allows(each));
              expect(wrong).toEqual([]);
            }
            const fresh = new Table();
            fresh.apply(planner.takeAll());
            expect(fresh.pods).toEqual(table.pods);
            expect([...fresh.chains.keys()].sort()).toEqual([...table.chains.keys()].sort());
            expect([...fresh.sets.keys()].sort()).toEqual([...table.sets.keys()].sort());
          },
        ),
        { numRuns: 50 },
      );
    },
  );
});

test("a pod whose status still lists a former address cannot lift the policy of that address", () => {
  const planner = new PolicyPlanner("IPv4");
  const podIn = (namespace: string) =>
    ({ key: `${namespace}/p`, namespace, labels: {}, ports: [], isLocal: true, addresses: ["10.42.0.2"] }) as const;
  const spec = { podSelector: {}, policyTypes: ["Ingress"] };
  planner.setPolicy("shop", "deny", { metadata: { namespace: "shop" }, spec } as unknown as NetworkPolicy);
  planner.setPod(podIn("preview"));
  planner.setPod(podIn("shop"));
  planner.setPod({ ...podIn("preview"), labels: { changed: "yes" } });
  expect(planner.takeAll().pods).toHaveLength(1);
  planner.deletePod(podIn("preview"));
  expect(planner.takeAll().pods).toHaveLength(1);
});

describe("a namespace that needs too many rules", () => {
  const count = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, index) => make(index));
  const manyPorts = (id: number) => ({
    from: count(40, (peer) => ({ podSelector: { matchLabels: { peer: `${peer}` } } })),
    ports: count(50, (port) => ({ port: `p${id}-${port}` })),
  });
  const manyPeers = (id: number) => ({
    from: count(500, (peer) => ({ podSelector: { matchLabels: { peer: `${id}-${peer}` } } })),
  });

  const manyNames = (id: number) => ({ ports: count(500, (port) => ({ port: `p${id}-${port}` })) });
  const longSelector = (id: number) => ({
    from: [
      { podSelector: { matchExpressions: [{ key: `k${id}`, operator: "NotIn", values: count(10_000, String) }] } },
    ],
  });

  test.each([
    ["port names", manyNames],
    ["selectors", longSelector],
    ["ports", manyPorts],
    ["peers", manyPeers],
  ])("for its %s is closed until it has fewer, and affects no other namespace", (_, ruleOf) => {
    const planner = new PolicyPlanner("IPv4");
    const setPolicy = (namespace: string, id: number, rule: object | undefined) => {
      const spec = { podSelector: { matchLabels: { id: `${id}` } }, policyTypes: ["Ingress"], ingress: [rule] };
      planner.setPolicy(namespace, `${id}`, rule && ({ metadata: { namespace }, spec } as unknown as NetworkPolicy));
    };
    const add = (namespace: string, id: number) => {
      const pod = { key: `${namespace}/${id}`, namespace, labels: { id: `${id}` }, ports: [], isLocal: true };
      planner.setPod({ ...pod, addresses: [`10.42.0.${id}`] });
      setPolicy(namespace, id, ruleOf(id));
    };
    const openPods = () => planner.takeAll().pods.filter(({ after }) => after!.ingress!.rules.length > 0);
    for (let id = 1; id <= 30; id++) add("preview", id);
    add("shop", 99);
    expect(openPods().length).toBeLessThanOrEqual(11);
    expect(openPods().map(({ address }) => address)).toContain("10.42.0.99");
    expect(planner.namespacesOverBudget()).toEqual(["preview"]);

    for (let id = 1; id < 30; id++) setPolicy("preview", id, undefined);
    expect(
      openPods()
        .map(({ address }) => address)
        .sort(),
    ).toEqual(["10.42.0.30", "10.42.0.99"]);
    expect(planner.namespacesOverBudget()).toEqual([]);
  });
});
