import { describe, expect, test } from "bun:test";
import type { IpFamily } from "#lib/base/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { notReady, service, slice, terminating, testNode, type TestEndpoint } from "#test/netns/objects.ts";
import { endpointsMax, endpointsOfFrontend, planService, type FrontendTarget } from "./plan.ts";

const options = { family: "IPv4" as const, nodeName: testNode, servedAddresses: new Set(["10.43.0.10"]) };

/** Formats one line per frontend: key, target, and `| inside` target if that differs. Local endpoints have a star. */
function plan(of: Service, ...slices: readonly EndpointSlice[]): string[] {
  const text = (target: FrontendTarget): string =>
    target.type === "endpoints"
      ? target.endpoints.map((each) => `${each.address}:${each.port}${each.local ? "*" : ""}`).join(" ")
      : target.type;
  return planService(of, slices, options).map(
    ({ key, target, internalTarget, affinitySeconds }) =>
      `${key} → ${text(target)}${internalTarget ? ` | ${text(internalTarget)}` : ""}${affinitySeconds ? ` affine ${affinitySeconds}s` : ""}`,
  );
}

const there = (address: string, conditions?: TestEndpoint["conditions"]): TestEndpoint => ({
  address,
  nodeName: "node-2",
  ...(conditions === undefined ? {} : { conditions }),
});
const http = [{ port: 8080 }];

describe("frontends", () => {
  test("are created for each address and port", () => {
    const web = service(
      "web",
      "10.43.0.80",
      [
        { name: "http", nodePort: 30080 },
        { name: "dns", port: 53, protocol: "UDP", nodePort: 30053 },
      ],
      {
        type: "LoadBalancer",
        externalIPs: ["192.0.2.50", "fd00::1"],
      },
    );
    web.status = {
      loadBalancer: { ingress: [{ ip: "192.0.2.60" }, { hostname: "x" }, { ip: "192.0.2.61", ipMode: "Proxy" }] },
    };
    const ports = [
      { name: "http", port: 8080 },
      { name: "dns", port: 5353, protocol: "UDP" as const },
    ];
    expect(plan(web, slice("web", ["10.42.0.5"], ports))).toEqual([
      "10.43.0.80/TCP/80 → 10.42.0.5:8080*",
      "192.0.2.50/TCP/80 → 10.42.0.5:8080*",
      "192.0.2.60/TCP/80 → 10.42.0.5:8080*",
      "/TCP/30080 → 10.42.0.5:8080*",
      "10.43.0.80/UDP/53 → 10.42.0.5:5353*",
      "192.0.2.50/UDP/53 → 10.42.0.5:5353*",
      "192.0.2.60/UDP/53 → 10.42.0.5:5353*",
      "/UDP/30053 → 10.42.0.5:5353*",
    ]);
  });

  test("are not created for headless and ExternalName Services, for the cluster DNS address and for other proxies' Services", () => {
    const labelled = service("x", "10.43.0.1", [{}]);
    labelled.metadata.labels = { "service.kubernetes.io/service-proxy-name": "other" };
    for (const each of [
      service("x", "None", [{}]),
      service("x", "", [{}], { type: "ExternalName", externalName: "y", clusterIPs: [] }),
      service("x", "10.43.0.10", [{}]),
      service("x", "", [{}], { clusterIPs: [] }),
      labelled,
    ]) {
      expect(plan(each)).toEqual([]);
    }
  });

  test("a load balancer accepts only clients in loadBalancerSourceRanges", () => {
    const spec = {
      type: "LoadBalancer",
      loadBalancerSourceRanges: ["203.0.113.0/24", "192.0.2.0/24", "fd00::/8"],
    } as const;
    const web = service("web", "10.43.0.80", [{ nodePort: 30080 }], {
      ...spec,
      loadBalancerSourceRanges: [...spec.loadBalancerSourceRanges],
    });
    web.status = { loadBalancer: { ingress: [{ ip: "192.0.2.60" }] } };
    const rangesOf = (of: Service) =>
      planService(of, [], options).map(({ key, sourceRanges }) => `${key} ${sourceRanges?.join(" ") ?? "all"}`);
    expect(rangesOf(web)).toEqual([
      "10.43.0.80/TCP/80 all",
      "192.0.2.60/TCP/80 192.0.2.0/24 203.0.113.0/24",
      "/TCP/30080 all",
    ]);
    delete web.spec.loadBalancerSourceRanges;
    web.metadata.annotations = { "service.beta.kubernetes.io/load-balancer-source-ranges": "192.0.2.0/24, 10.0.0.0/8" };
    expect(rangesOf(web)[1]).toBe("192.0.2.60/TCP/80 10.0.0.0/8 192.0.2.0/24");
  });

  test("a node address serves only the ports assigned to the Service, and host processes take precedence", () => {
    const ports = [{ name: "a" }, { name: "b", port: 81 }, { name: "c", port: 82 }, { name: "d", port: 83 }];
    const web = service("web", "10.43.0.80", ports, { type: "LoadBalancer" });
    const given = [
      { port: 80, protocol: "TCP" as const },
      { port: 81, protocol: "TCP" as const },
      { port: 82, protocol: "TCP" as const, error: "kubun.dev/PortInUse" },
    ];
    const ingress = ["203.0.113.1", "203.0.113.2"].map((ip) => ({ ip, ports: given }));
    const condition = { type: "kubun.dev/LoadBalancer", status: "True", reason: "Balanced" } as const;
    web.status = { loadBalancer: { ingress }, conditions: [{ ...condition, message: "", lastTransitionTime: "" }] };
    const ownAddresses = ["203.0.113.1", "10.0.0.1", "node-1"];
    const planned = planService(web, [], { ...options, ownAddresses, yieldedPorts: [80] })
      .filter(({ address }) => !address.startsWith("10.43."))
      .map(({ key, yieldsToHostListeners }) => `${key}${yieldsToHostListeners ? " yields" : ""}`);
    expect(planned).toEqual([
      "203.0.113.1/TCP/80",
      "10.0.0.1/TCP/80",
      "203.0.113.1/TCP/81 yields",
      "10.0.0.1/TCP/81 yields",
    ]);
  });

  test("another controller's address is served even if its status lists ports", () => {
    const web = service("web", "10.43.0.80", [{}], { type: "LoadBalancer" });
    web.status = { loadBalancer: { ingress: [{ ip: "192.0.2.60", ports: [{ port: 80, protocol: "TCP" }] }] } };
    expect(plan(web)).toContain("192.0.2.60/TCP/80 → reject");
  });

  test("session affinity has upstream's default timeout", () => {
    const spec = { sessionAffinity: "ClientIP" } as const;
    expect(plan(service("web", "10.43.0.80", [{}], spec))).toEqual(["10.43.0.80/TCP/80 → reject affine 10800s"]);
  });
});

describe("Service endpoints", () => {
  const web = service("web", "10.43.0.80", [{}]);
  const only = (...slices: readonly EndpointSlice[]): string | undefined => plan(web, ...slices)[0]?.split(" → ")[1];

  const table: [string, (string | TestEndpoint)[], string][] = [
    ["include ready endpoints", ["10.42.0.5", there("10.42.1.5")], "10.42.0.5:8080* 10.42.1.5:8080"],
    ["exclude unready endpoints", ["10.42.0.5", { address: "10.42.0.6", conditions: notReady }], "10.42.0.5:8080*"],
    ["exclude terminating pods if any is ready", ["10.42.0.5", there("10.42.1.5", terminating)], "10.42.0.5:8080*"],
    [
      "include serving, terminating endpoints if none is ready",
      [there("10.42.1.5", terminating), there("10.42.1.6", notReady)],
      "10.42.1.5:8080",
    ],
    [
      "exclude terminating endpoints that no longer serve",
      [there("10.42.1.5", { ready: false, serving: false, terminating: true })],
      "reject",
    ],
    ["absent conditions mean ready", [there("10.42.1.5", {})], "10.42.1.5:8080"],
    ["none", [], "reject"],
    ["exclude IPv6 addresses", ["fd00::1"], "reject"],
  ];
  test.each(table)("%s", (_name, endpoints, expected) => {
    expect(only(slice("web", endpoints, http))).toBe(expected);
  });

  test("are ordered independently of their slices, and an endpoint that moves between slices counts once, as ready", () => {
    const first = slice("web", ["10.42.0.7", "10.42.0.5"], http);
    const second = slice("web", [{ address: "10.42.0.7", conditions: notReady }, "10.42.0.6"], http, { suffix: "2" });
    expect(only(first, second)).toBe("10.42.0.5:8080* 10.42.0.6:8080* 10.42.0.7:8080*");
    expect(only(second, first)).toBe("10.42.0.5:8080* 10.42.0.6:8080* 10.42.0.7:8080*");
  });

  test("ports are matched by name and protocol", () => {
    expect(only(slice("web", ["10.42.0.5"], [{ name: "other", port: 1 }]))).toBe("reject");
    expect(only(slice("web", ["10.42.0.5"], [{ port: 1, protocol: "UDP" }]))).toBe("reject");
    expect(only(slice("web", ["10.42.0.5"], http, { addressType: "IPv6" }))).toBe("reject");
  });
});

describe("traffic policies", () => {
  const nodePort = (spec: Partial<Service["spec"]>): Service =>
    service("web", "10.43.0.80", [{ nodePort: 30080 }], { type: "NodePort", ...spec });
  const here = "10.42.0.5";

  test("externalTrafficPolicy Local restricts only external clients to local endpoints", () => {
    const local = nodePort({ externalTrafficPolicy: "Local" });
    expect(plan(local, slice("web", [here, there("10.42.1.5")], http))).toEqual([
      "10.43.0.80/TCP/80 → 10.42.0.5:8080* 10.42.1.5:8080",
      "/TCP/30080 → 10.42.0.5:8080* | 10.42.0.5:8080* 10.42.1.5:8080",
    ]);
    expect(plan(local, slice("web", [there("10.42.1.5")], http))[1]).toBe("/TCP/30080 → drop | 10.42.1.5:8080");
    expect(plan(local, slice("web", [here], http))[1]).toBe("/TCP/30080 → 10.42.0.5:8080*");
    expect(plan(local, slice("web", [], http))[1]).toBe("/TCP/30080 → reject");
  });

  test("the fallback to terminating endpoints respects the traffic policy", () => {
    const local = nodePort({ externalTrafficPolicy: "Local" });
    const endpoints = [{ address: here, conditions: terminating }, there("10.42.1.5")];
    expect(plan(local, slice("web", endpoints, http))).toEqual([
      "10.43.0.80/TCP/80 → 10.42.1.5:8080",
      "/TCP/30080 → 10.42.0.5:8080* | 10.42.1.5:8080",
    ]);
  });

  test("internalTrafficPolicy Local applies only to the cluster IP", () => {
    const local = nodePort({ internalTrafficPolicy: "Local" });
    expect(plan(local, slice("web", [there("10.42.1.5")], http))).toEqual([
      "10.43.0.80/TCP/80 → drop",
      "/TCP/30080 → 10.42.1.5:8080",
    ]);
  });
});

test("the endpoint limit applies across all ports of a Service", () => {
  const names = ["a", "b", "c", "d"];
  const many = service(
    "many",
    "10.43.0.80",
    names.map((name, index) => ({ name, port: index + 1 })),
  );
  const addresses = Array.from({ length: 1_000 }, (_, index) => `10.42.${index >> 8}.${index & 255}`);
  const slices = Array.from({ length: 20 }, (_, index) => {
    const own = slice("many", addresses, [...names.map((name, port) => ({ name, port: 1_000 * index + port + 1 }))]);
    own.metadata.name = `many-${index}`;
    return own;
  });
  const counts = planService(many, slices, options).map(({ target }) =>
    target.type === "endpoints" ? target.endpoints.length : 0,
  );
  expect(counts).toEqual(names.map(() => endpointsMax / 4));
});

describe("topology hints", () => {
  const hinted = (address: string, zone: string, node?: string): TestEndpoint => ({
    ...there(address),
    hints: { forZones: [{ name: zone }], ...(node ? { forNodes: [{ name: node }] } : {}) },
  });
  const chosen = (...endpoints: readonly TestEndpoint[]): string[] => {
    const [frontend] = planService(service("web", "10.43.0.80", [{}]), [slice("web", endpoints, http)], {
      ...options,
      zone: "a",
    });
    return frontend?.target.type === "endpoints" ? frontend.target.endpoints.map(({ address }) => address) : [];
  };

  test.each([
    ["this zone's endpoints", [hinted("10.42.0.1", "a"), hinted("10.42.0.2", "b")], ["10.42.0.1"]],
    [
      "all endpoints if none is in this zone",
      [hinted("10.42.0.1", "b"), hinted("10.42.0.2", "c")],
      ["10.42.0.1", "10.42.0.2"],
    ],
    ["all endpoints if a hint is missing", [hinted("10.42.0.1", "a"), there("10.42.0.2")], ["10.42.0.1", "10.42.0.2"]],
    [
      "this node's endpoints before the zone's",
      [hinted("10.42.0.1", "a", "other"), hinted("10.42.0.2", "a", testNode), hinted("10.42.0.3", "a", testNode)],
      ["10.42.0.2", "10.42.0.3"],
    ],
    [
      "the zone's endpoints if none is on this node",
      [hinted("10.42.0.1", "a", "other"), hinted("10.42.0.2", "b", "third")],
      ["10.42.0.1"],
    ],
  ])("select %s", (_name, endpoints, expected) => {
    expect(chosen(...endpoints)).toEqual(expected);
  });

  test("an endpoint that is not ready needs no hint", () => {
    expect(chosen(hinted("10.42.0.1", "a"), hinted("10.42.0.2", "b"), there("10.42.0.3", notReady))).toEqual([
      "10.42.0.1",
    ]);
  });
});

test("a non-canonical form of a node's IPv6 address cannot claim reserved cluster ports", () => {
  const greedy = service("greedy", "fd00:43::80", [{ port: 2380 }], {
    externalIPs: ["2001:DB8:0::0001", "::", "192.0.2.1"],
  });
  const isReserved = (address: string) => address === "2001:db8::1";
  const addressesIn = (family: IpFamily) =>
    planService(greedy, [], { family, nodeName: testNode, servedAddresses: new Set(), isReserved }).map(
      ({ address }) => address,
    );
  expect([addressesIn("IPv6"), addressesIn("IPv4")]).toEqual([["fd00:43::80"], []]);
});

test.each<[string, readonly (string | TestEndpoint)[], readonly string[]]>([
  ["are left out", ["10.42.0.5", there("10.42.1.5")], ["10.42.0.5"]],
  ["are kept if there are no other endpoints", [there("10.42.1.5")], ["10.42.1.5"]],
  [
    "are kept if the other endpoints are terminating",
    [{ address: "10.42.0.5", conditions: terminating }, there("10.42.1.5")],
    ["10.42.1.5"],
  ],
])("the endpoints of an ejected node %s", (_, endpoints, expected) => {
  const slices = [slice("web", endpoints, http)];
  const [frontend] = planService(service("web", "10.43.0.80", [{}]), slices, {
    ...options,
    ejectedNodes: new Set(["node-2"]),
  });
  expect(endpointsOfFrontend(frontend!).map(({ address }) => address)).toEqual([...expected]);
});
