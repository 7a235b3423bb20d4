import { describe, expect, test } from "bun:test";
import type { Node, Service, ServiceSpec } from "#api/types/core.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { startMs, testService } from "../shared/test-objects.ts";
import type { LoadBalancerInput } from "./input.ts";
import { planLoadBalancers } from "./plan.ts";
import { parseAddressRange } from "./pools.ts";
import { planLoadBalancerCleanup, planServiceStatus, loadBalancerActionFor } from "./status.ts";

const reserved = { cluster: [6443, 10250], nodePorts: { first: 30000, last: 32767 } };

function balancer(name: string, ports: readonly number[], spec: Partial<ServiceSpec> = {}): Service {
  const list = ports.map((port) => ({ name: `p${port}`, port, protocol: "TCP" as const }));
  const service = testService({ type: "LoadBalancer", ports: list, ...spec });
  const metadata = { ...service.metadata, name, creationTimestamp: `2026-01-01T00:00:0${name.length}Z` };
  return { ...service, metadata };
}

interface NodeInput {
  readonly external?: string;
  readonly isReady?: boolean;
  readonly labels?: Record<string, string>;
}

function node(name: string, internal: string, { external, isReady = true, labels = {} }: NodeInput = {}): Node {
  const addresses = [
    { type: "InternalIP", address: internal },
    ...(external ? [{ type: "ExternalIP", address: external }] : []),
  ];
  const ready = { type: "Ready", status: isReady ? "True" : "False" } as const;
  return { metadata: { name, labels }, status: { addresses, conditions: [ready] } } as Node;
}

const threeNodes = [
  node("n3", "10.0.0.3"),
  node("n1", "10.0.0.1"),
  node("n2", "10.0.0.2", { external: "203.0.113.2" }),
];

function balance(
  services: readonly Service[],
  nodes: readonly Node[] = threeNodes,
  withEndpoints: string[] = [],
  input: Partial<LoadBalancerInput> = {},
) {
  const nodesWithEndpoints = () => new Set(withEndpoints);
  const none = { pools: undefined };
  const balances = planLoadBalancers({ services, nodes, nodesWithEndpoints, reserved, ...none, ...input });
  return services.map(({ metadata }) => balances.get(`${metadata.namespace}/${metadata.name}`)!);
}

const addresses = (...of: Parameters<typeof balance>) => balance(...of)[0]!.ingress.map(({ ip }) => ip);

describe("load balancer addresses", () => {
  test("match the Service's ipFamilies, in order", () => {
    const dual = balancer("a", [80], { clusterIPs: ["fd00:43::5", "10.43.0.5"], loadBalancerIP: "2001:DB8::0101" });
    const nodes = [node("n1", "10.0.0.1"), node("n2", "2001:db8::2")];
    expect(addresses([dual], nodes)).toEqual(["2001:db8::2", "10.0.0.1"]);
    expect(addresses([balancer("a", [80])], nodes)).toEqual(["10.0.0.1"]);
    const pools = (...ranges: string[]) => ({
      pools: { ranges: ranges.map((each) => parseAddressRange(each)!), since: "" },
    });
    expect(addresses([dual], nodes, [], pools("192.0.2.1", "2001:db8::100/120"))).toEqual([
      "2001:db8::101",
      "192.0.2.1",
    ]);
    expect(balance([dual], nodes, [], pools("192.0.2.1"))).toMatchObject([
      {
        ingress: [{ ip: "192.0.2.1" }],
        announcers: ["n1", "n2"],
        problem: "the address 2001:db8::101 is not in any address pool",
      },
    ]);
  });

  test("from a pool are announced only by nodes in the same subnet, if there are any", () => {
    const nodes = Object.entries({ cloud: "203.0.113.0/24", home: "100.64.0.0/10,192.168.1.0/24" }).map(
      ([name, segments]) => ({
        ...node(name, "100.64.0.1"),
        metadata: liveMeta({ name, annotations: { "kubun.dev/network-segments": segments } }),
      }),
    );
    const plan = (address: string, spec: Partial<ServiceSpec> = {}) =>
      balance([balancer("a", [80], spec)], nodes, ["cloud"], {
        pools: { ranges: [parseAddressRange(address)!], since: "" },
      })[0]!;
    expect(plan("192.168.1.200").announcers).toEqual(["home"]);
    expect(plan("192.168.2.200").announcers).toEqual(["cloud", "home"]);
    expect(plan("192.168.1.200", { externalTrafficPolicy: "Local" }).problem).toContain("no node in the network");
  });

  test("prefer external IPs, and list each node once", () => {
    expect(addresses([balancer("a", [80])])).toEqual(["203.0.113.2", "10.0.0.1", "10.0.0.3"]);
  });

  test("come only from nodes that are ready and not excluded", () => {
    const labels = { "node.kubernetes.io/exclude-from-external-load-balancers": "" };
    const nodes = [node("a", "10.0.0.1", { isReady: false }), node("b", "10.0.0.2", { labels }), node("c", "10.0.0.3")];
    expect(addresses([balancer("a", [80])], nodes)).toEqual(["10.0.0.3"]);
  });

  test("with externalTrafficPolicy Local come only from nodes with endpoints, if there are any", () => {
    const local = balancer("a", [80], { externalTrafficPolicy: "Local" });
    expect(addresses([local], threeNodes, ["n1"])).toEqual(["10.0.0.1"]);
    expect(addresses([local], threeNodes, ["n9"])).toHaveLength(3);
    expect(addresses([balancer("a", [80])], threeNodes, ["n1"])).toHaveLength(3);
  });

  test("the current addresses are kept if there are no nodes", () => {
    const service = balancer("a", [80]);
    const before = planServiceStatus(service, balance([service])[0]!, startMs)!.next;
    const after = balance([before], [])[0]!;
    expect(after).toEqual({ ingress: before.status!.loadBalancer!.ingress!, problem: "there are no available nodes" });
  });
});

test("port conflicts are reported, and the status lists the open ports", () => {
  const old = balancer("a", [80]);
  const young = balancer("bb", [80, 81]);
  const ssh = balancer("ccc", [22]);
  const range = balancer("dddd", [30080]);
  const [first, ...others] = balance([old, young, ssh, range]);
  expect(first!.ingress[0]!.ports).toEqual([{ port: 80, protocol: "TCP" }]);
  expect(others).toEqual([
    { ingress: [], isRefused: true, problem: "port 80/TCP of the nodes belongs to the Service default/a" },
    { ingress: [], isRefused: true, problem: "port 22/TCP of the nodes belongs to SSH" },
    { ingress: [], isRefused: true, problem: "port 30080/TCP of the nodes belongs to the range of node ports" },
  ]);
});

test("with a third-party Service proxy, addresses with a port conflict are not assigned", () => {
  const before = balancer("a", [8080]);
  const { status } = planServiceStatus(before, balance([before])[0]!, startMs)!.next;
  const withSsh = { ...balancer("a", [8080, 22]), status: status! };
  const free = balancer("bb", [8081]);
  expect(addresses([withSsh])).toHaveLength(3);
  expect(balance([withSsh, free], threeNodes, [], { hasForeignProxy: true })).toEqual([
    { ingress: [], isRefused: true, problem: "port 22/TCP of the nodes belongs to SSH" },
    balance([free])[0]!,
  ]);
  const podsWithHostPort = () => [
    { metadata: namespacedMeta({ namespace: "other" }), spec: { nodeName: "n1", containers: [] } },
  ];
  expect(addresses([free], threeNodes, [], { hasForeignProxy: true, podsWithHostPort })).toEqual([
    "203.0.113.2",
    "10.0.0.3",
  ]);
});

test("new Services use the address pool, and older Services do only if they lack or request an address", () => {
  const pools = { ranges: [parseAddressRange("192.0.2.1-192.0.2.9")!], since: "2026-01-01T00:00:03Z" };
  const onNodes = (service: Service) => planServiceStatus(service, balance([service])[0]!, startMs)!.next;
  const first = (service: Service) => balance([service], threeNodes, [], { pools })[0]!.ingress[0]!.ip;
  // The length of the name is the age.
  expect(first(onNodes(balancer("aa", [80])))).toBe("203.0.113.2");
  expect(first(balancer("aa", [80]))).toBe("192.0.2.1");
  expect(first(onNodes(balancer("aaaa", [80])))).toBe("192.0.2.1");
  expect(first(onNodes(balancer("aa", [80], { loadBalancerIP: "192.0.2.7" })))).toBe("192.0.2.7");
});

describe("status", () => {
  const reasons = (change: ReturnType<typeof planServiceStatus>) => change?.events.map(({ reason }) => reason);

  test("tracks a Service through pending, assigned, moved and released", () => {
    const service = balancer("bb", [80]);
    const blocker = balancer("a", [80]);
    const pending = planServiceStatus(service, balance([service, blocker])[0]!, startMs)!;
    expect(reasons(pending)).toEqual(["EnsuringLoadBalancer", "SyncLoadBalancerFailed"]);
    expect(pending.events[1]!.message).toEndWith("port 80/TCP of the nodes belongs to the Service default/a");
    expect(pending.next.metadata.finalizers).toEqual(["service.kubernetes.io/load-balancer-cleanup"]);
    expect(planServiceStatus(pending.next, balance([pending.next, blocker])[0]!, startMs + 1000)).toBeUndefined();

    const served = planServiceStatus(pending.next, balance([pending.next])[0]!, startMs)!;
    expect(reasons(served)).toEqual(["EnsuredLoadBalancer"]);
    const moved = planServiceStatus(served.next, balance([served.next], [node("n1", "10.0.0.1")])[0]!, startMs)!;
    expect(reasons(moved)).toEqual(["UpdatedLoadBalancer"]);

    const released = planLoadBalancerCleanup(moved.next);
    expect(reasons(released)).toEqual(["DeletingLoadBalancer", "DeletedLoadBalancer"]);
    expect([released.next.metadata.finalizers, released.next.status]).toEqual([[], { loadBalancer: {} }]);
  });

  test("Services managed by other controllers are ignored", () => {
    const mine = balancer("a", [80]);
    const served = planServiceStatus(mine, balance([mine])[0]!, startMs)!.next;
    const finalizers = ["service.kubernetes.io/load-balancer-cleanup"];
    const deleted = (of: Service) => ({
      ...of,
      metadata: { ...of.metadata, finalizers, deletionTimestamp: "2026-01-01T00:00:00Z" },
    });
    const asClusterIp = (of: Service) => ({ ...of, spec: { ...of.spec, type: "ClusterIP" } }) as Service;
    const classed = balancer("a", [80], { loadBalancerClass: "example.com/other" });
    const table: [Service, string, string][] = [
      // Each row has a Service, and its result with and without load balancing by this cluster.
      [mine, "balance", "none"],
      [served, "balance", "release"],
      [deleted(served), "release", "release"],
      [asClusterIp(served), "release", "release"],
      [asClusterIp(mine), "none", "none"],
      [deleted(mine), "release", "none"],
      [classed, "none", "none"],
      [deleted(classed), "none", "none"],
    ];
    for (const [service, on, off] of table) {
      expect([loadBalancerActionFor(service, true), loadBalancerActionFor(service, false)]).toEqual([on, off] as never);
    }
  });
});

// Proxies follow the status, and the Service's owner can make every write to it fail.
describe("what a Service's status still lists goes to no other Service", () => {
  const pools = { ranges: [parseAddressRange("192.0.2.1-192.0.2.9")!], since: "2026-01-01T00:00:03Z" };
  const served = (input: Partial<LoadBalancerInput>) => {
    const service = balancer("a", [5432]);
    return planServiceStatus(service, balance([service], threeNodes, [], input)[0]!, startMs)!.next;
  };
  const changed = (service: Service, spec: Partial<ServiceSpec>) => ({
    ...service,
    spec: { ...service.spec, ...spec },
  });
  const moved = { loadBalancerIP: "192.0.2.7" };

  test.each<[string, Service[], Service[]]>([
    ["asks for another one", [changed(served({ pools }), moved)], []],
    ["has dropped its IP family", [changed(served({ pools }), { clusterIPs: ["fd00:43::5"] })], []],
    ["is being deleted", [], [served({ pools })]],
  ])("an address, if the Service %s", (_name, services, unmanaged) => {
    const plan = (spec = {}) =>
      balance([balancer("bb", [5432], spec), ...services], threeNodes, [], { pools, unmanaged });
    expect(plan()[0]!.ingress[0]!.ip).toBe("192.0.2.2");
    expect(plan({ loadBalancerIP: "192.0.2.1" })[0]).toEqual({
      ingress: [],
      problem: "the address 192.0.2.1 belongs to the Service default/a, which is releasing it",
    });
  });

  test.each<[string, Service[], Partial<LoadBalancerInput>]>([
    ["has dropped it", [changed(served({}), { ports: [{ port: 81 }] })], {}],
    ["moves to a pool", [changed(served({}), moved)], { pools }],
    ["is being deleted", [], { unmanaged: [served({})] }],
  ])("a port, if the Service %s", (_name, services, input) => {
    const other = balancer("bb", [81]);
    const onNodes = planServiceStatus(other, { ingress: [{ ip: "10.0.0.1", ports: [] }] }, startMs)!.next;
    expect(balance([changed(onNodes, { ports: [{ port: 5432 }] }), ...services], threeNodes, [], input)[0]).toEqual({
      ingress: [],
      problem: "port 5432/TCP of the nodes belongs to the Service default/a, which is releasing it",
    });
  });
});

describe("a port of the HTTP proxy", () => {
  const web = balancer("a", [80]);
  const isGranted = (service: Service, used: number[], hostOwners: string[] = []) =>
    addresses([service], threeNodes, [], { proxy: { web: [80], used, hostOwners, yieldsTo: [] } }).length > 0;

  test("stays with whichever was granted it first", () => {
    expect(isGranted(web, [80])).toBe(false);
    expect(isGranted(planServiceStatus(web, balance([web])[0]!, startMs)!.next, [80], ["other"])).toBe(true);
  });

  test("does not go to a waiting Service while another namespace recreates its Ingress", () => {
    expect([isGranted(web, [], ["other"]), isGranted(web, [], ["default"])]).toEqual([false, true]);
  });
});

describe("a shared load balancer IP", () => {
  const pools = { ranges: [parseAddressRange("192.0.2.1-192.0.2.9")!], since: "" };
  const selector = { app: "dns" };
  const keyed = (service: Service, key = "dns", domain = "metallb.io"): Service => ({
    ...service,
    metadata: { ...service.metadata, annotations: { [`${domain}/allow-shared-ip`]: key } },
  });
  const at = { loadBalancerIP: "192.0.2.5", selector };
  const tcp = (spec: Partial<ServiceSpec> = {}) => keyed(balancer("a", [53], { ...at, ...spec }));
  const udp = (spec: Partial<ServiceSpec> = {}) =>
    balancer("bb", [], { ...at, ports: [{ port: 53, protocol: "UDP" }], ...spec });
  const local = { externalTrafficPolicy: "Local" } as const;
  const plan = (...services: Service[]) => balance(services, threeNodes, ["n3"], { pools });

  test.each([
    ["the former spelling", tcp(), keyed(udp(), "dns", "metallb.universe.tf"), ["n1", "n2"]],
    ["other pods", tcp(), keyed(udp({ selector: { app: "other" } })), ["n1", "n2"]],
    ["no address of its own choice", tcp(), keyed(udp({ loadBalancerIP: "" })), ["n1", "n2"]],
    ["the policy Local and the same pods", tcp(), keyed(udp(local)), ["n3"]],
  ])("is assigned to a Service with %s, and has one announcing node", (_name, first, second, announcers) => {
    const shared = { ingress: [{ ip: "192.0.2.5", ipMode: "VIP" }], announcers };
    expect(plan(first, second)).toEqual([shared, shared]);
  });

  test.each([
    [udp(), "the same value in the annotation"],
    [keyed(udp(), "other"), "the same value in the annotation"],
    [keyed(udp({ ports: [{ port: 53 }] })), "both have the port 53/TCP"],
    [keyed(udp({ ...local, selector: { app: "other" } })), "must select the same pods"],
  ])("is refused with the reason (%#)", (second, reason) => {
    expect(plan(tcp(), second)[1]).toEqual({ ingress: [], problem: expect.stringContaining(reason) });
  });

  test("is open to another namespace only if both Services agree", () => {
    const inNamespace = (namespace: string, { metadata, ...service }: Service, allowed: string): Service => {
      const annotations = { ...metadata.annotations, "lbipam.cilium.io/sharing-cross-namespace": allowed };
      return { ...service, metadata: { ...metadata, namespace, annotations } };
    };
    const guest = inNamespace("guest", keyed(udp()), "*");
    expect(plan(tcp(), guest)[1]).toEqual({ ingress: [], problem: expect.stringContaining("sharing-cross-namespace") });
    expect(plan(inNamespace("default", tcp(), "a, guest"), guest)[1]!.ingress).toHaveLength(1);
  });

  test("keeps its announcing nodes, and stays with the older Service when sharing ends", () => {
    const planned = (service: Service, announcers: string[]) =>
      planServiceStatus(service, { ingress: [{ ip: "192.0.2.5" }], announcers }, startMs)!.next;
    const first = planned(tcp(), ["n3", "n2"]);
    expect(plan(keyed(udp()), first).map(({ announcers }) => announcers)).toEqual([
      ["n3", "n2"],
      ["n3", "n2"],
    ]);
    const second = planned(udp({ loadBalancerIP: "" }), ["n3", "n2"]);
    expect(plan(second, first).map(({ ingress }) => ingress[0]?.ip)).toEqual(["192.0.2.1", "192.0.2.5"]);
  });
});

describe.each(["lbipam.cilium.io/ips", "io.cilium/lb-ipam-ips", "metallb.io/loadBalancerIPs"])("%s", (annotation) => {
  const plain = balancer("a", [80]);
  const service = { ...plain, metadata: { ...plain.metadata, annotations: { [annotation]: "192.0.2.7" } } };

  test("selects the address from a pool", () => {
    const pools = { ranges: [parseAddressRange("192.0.2.1-192.0.2.9")!], since: "" };
    expect(addresses([service], threeNodes, [], { pools })).toEqual(["192.0.2.7"]);
  });

  test("is reported as a problem without a pool", () => {
    expect(balance([service])[0]!.problem).toBe(
      "it asks for the address 192.0.2.7; create an AddressPool that contains it",
    );
  });
});

describe("an address from a pool", () => {
  const ranges = Object.entries({ public: "198.51.100.1-198.51.100.2", lan: "192.0.2.1" });
  const pools = { ranges: ranges.map(([pool, text]) => ({ ...parseAddressRange(text)!, pool })), since: "" };
  const outcomeOf = (service: Service, input: Partial<LoadBalancerInput> = {}) => {
    const { ingress, problem } = balance([service], threeNodes, [], { pools, ...input })[0]!;
    return ingress[0]?.ip ?? problem;
  };
  const holding = (ip: string, service: Service): Service => ({
    ...service,
    status: { loadBalancer: { ingress: [{ ip }] } },
  });
  const annotated = (annotations: Record<string, string>): Service => {
    const service = balancer("a", [80]);
    return { ...service, metadata: { ...service.metadata, annotations } };
  };

  test("follows the annotations of MetalLB and kube-vip", () => {
    const inPool = (name: string) => annotated({ "metallb.io/address-pool": name });
    expect(outcomeOf(inPool("lan"))).toBe("192.0.2.1");
    expect(outcomeOf(holding("198.51.100.1", inPool("lan")))).toBe("192.0.2.1");
    expect(outcomeOf(inPool("none"))).toContain("asks for the pool none");
    expect(outcomeOf(holding("198.51.100.1", inPool("none")))).toBe("198.51.100.1");
    expect(outcomeOf(annotated({ "kube-vip.io/loadbalancerIPs": "192.0.2.1" }))).toBe("192.0.2.1");
  });

  test("is never the floating address, even while its Service is absent", () => {
    const floating = { address: "198.51.100.1", service: "default/own" };
    const input = { proxy: { used: [], web: [], hostOwners: [], yieldsTo: [], floating } };
    const asking = (name: string) => balancer(name, [80], { loadBalancerIP: floating.address });
    expect(outcomeOf(balancer("a", [80]), input)).toBe("198.51.100.2");
    expect(outcomeOf(holding(floating.address, balancer("a", [80])), input)).toBe("198.51.100.2");
    expect(outcomeOf(asking("a"), input)).toContain("is the floating address");
    expect(outcomeOf(asking("own"), input)).toBe(floating.address);
  });
});
