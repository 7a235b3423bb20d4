import { describe, expect, test } from "bun:test";
import { KindTester, ago, hour } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { services } from "../service.ts";

const check = new KindTester(services, {
  metadata: { name: "web", namespace: "default", creationTimestamp: ago(50 * hour) },
  spec: { selector: { app: "web" }, ports: [{ port: 80 }] },
});
type Case = readonly [string, (spec: UntypedJson, service: UntypedJson) => void, readonly string[]];

/** A stored Service with the IP addresses and ports that the API server allocates. */
function allocated(type: string, change: (service: UntypedJson) => void = () => {}): UntypedJson {
  const service = check.created((each) => {
    each.spec.type = type;
    change(each);
  });
  Object.assign(service.spec, {
    clusterIP: "10.43.0.9",
    clusterIPs: ["10.43.0.9"],
    ipFamilies: ["IPv4"],
    ipFamilyPolicy: "SingleStack",
  });
  if (type !== "ClusterIP")
    service.spec.ports.forEach((port: UntypedJson, index: number) => (port.nodePort = 30000 + index));
  return service;
}

test("validation limits ports times source ranges, to bound the proxy rule count", () => {
  const errorsWith = (rangeCount: number) =>
    check.create((service) => {
      service.spec.type = "LoadBalancer";
      service.spec.ports = Array.from({ length: 100 }, (_, index) => ({ name: `p${index}`, port: index + 1 }));
      service.spec.loadBalancerSourceRanges = Array.from({ length: rangeCount }, (_, index) => `10.0.${index}.0/24`);
    });
  expect(errorsWith(200)).toEqual([]);
  expect(errorsWith(201)).toHaveLength(1);
});

describe("defaults", () => {
  test("are set for a simple service", () => {
    expect(check.create()).toEqual([]);
    expect(check.created()).toMatchObject({
      spec: {
        type: "ClusterIP",
        sessionAffinity: "None",
        internalTrafficPolicy: "Cluster",
        ports: [{ port: 80, protocol: "TCP", targetPort: 80 }],
      },
      status: { loadBalancer: {} },
    });
    expect(check.created().spec.externalTrafficPolicy).toBeUndefined();
  });
  test("are set for a load balancer with affinity", () => {
    const { spec } = check.created((service) =>
      Object.assign(service.spec, { type: "LoadBalancer", sessionAffinity: "ClientIP" }),
    );
    expect(spec).toMatchObject({
      allocateLoadBalancerNodePorts: true,
      externalTrafficPolicy: "Cluster",
      sessionAffinityConfig: { clientIP: { timeoutSeconds: 10800 } },
    });
  });
  test("are set for an ExternalName service", () => {
    const { spec } = check.created((service) => (service.spec = { type: "ExternalName", externalName: "example.com" }));
    expect(spec).toEqual({ type: "ExternalName", externalName: "example.com", sessionAffinity: "None" });
  });
});

describe("validation on create", () => {
  test.each<Case>([
    ["no ports", (spec) => (spec.ports = []), ["spec.ports: Required value"]],
    ["headless without ports is fine", (spec) => Object.assign(spec, { ports: [], clusterIP: "None" }), []],
    ["a name may begin with a digit (KEP-5311)", (_, service) => (service.metadata.name = "1web"), []],
    [
      "a name with a dot",
      (_, service) => (service.metadata.name = "a.b"),
      ['metadata.name: Invalid value: "a.b": must not contain dots'],
    ],
    [
      "port zero",
      (spec) => (spec.ports[0].port = 0),
      [
        "spec.ports[0].port: Invalid value: 0: must be between 1 and 65535, inclusive",
        "spec.ports[0].targetPort: Invalid value: 0: must be between 1 and 65535, inclusive",
      ],
    ],
    ["ports without names", (spec) => spec.ports.push({ port: 81, name: "b" }), ["spec.ports[0].name: Required value"]],
    [
      "one port twice",
      (spec) =>
        (spec.ports = [
          { port: 80, name: "a" },
          { port: 80, name: "b" },
        ]),
      ['spec.ports[1]: Duplicate value: {"protocol":"TCP","port":80}'],
    ],
    [
      "one number for two protocols is fine",
      (spec) =>
        (spec.ports = [
          { port: 53, name: "a" },
          { port: 53, name: "b", protocol: "UDP" },
        ]),
      [],
    ],
    [
      "a node port of a ClusterIP service",
      (spec) => (spec.ports[0].nodePort = 30000),
      ["spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'"],
    ],
    [
      "an unknown type",
      (spec) => (spec.type = "Ingress"),
      [
        'spec.type: Unsupported value: "Ingress": supported values: "ClusterIP", "ExternalName", "LoadBalancer", "NodePort"',
      ],
    ],
    ["no external name", (spec) => (spec.type = "ExternalName"), ["spec.externalName: Required value"]],
    [
      "an external name with a cluster IP",
      (spec) => Object.assign(spec, { type: "ExternalName", externalName: "a.b", clusterIP: "10.43.0.1" }),
      ["spec.clusterIPs: Forbidden: may not be set for ExternalName services"],
    ],
    [
      "a headless service with node ports",
      (spec) => Object.assign(spec, { type: "NodePort", clusterIP: "None" }),
      ["spec.clusterIPs[0]: Invalid value: \"None\": may not be set to 'None' for NodePort services"],
    ],
    [
      "an invalid address",
      (spec) => (spec.clusterIP = "10.43.0"),
      ['spec.clusterIPs[0]: Invalid value: "10.43.0": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)'],
    ],
    [
      "different clusterIP and clusterIPs",
      (spec) => Object.assign(spec, { clusterIP: "10.43.0.1", clusterIPs: ["10.43.0.2"] }),
      ['spec.clusterIPs: Invalid value: ["10.43.0.2"]: first value must match `clusterIP`'],
    ],
    [
      "an address of another family",
      (spec) => Object.assign(spec, { clusterIP: "10.43.0.1", ipFamilies: ["IPv6"] }),
      ['spec.clusterIPs[0]: Invalid value: "10.43.0.1": expected an IPv6 value as indicated by `ipFamilies[0]`'],
    ],
    [
      "a session affinity that is too long",
      (spec) =>
        Object.assign(spec, {
          sessionAffinity: "ClientIP",
          sessionAffinityConfig: { clientIP: { timeoutSeconds: 86401 } },
        }),
      [
        "spec.sessionAffinityConfig.clientIP.timeoutSeconds: Invalid value: 86401: must be greater than 0 and less than 86400",
      ],
    ],
    [
      "a loopback address as external IP",
      (spec) => (spec.externalIPs = ["127.0.0.1"]),
      ['spec.externalIPs[0]: Invalid value: "127.0.0.1": may not be in the loopback range (127.0.0.0/8, ::1/128)'],
    ],
    [
      "externalTrafficPolicy of a ClusterIP service",
      (spec) => (spec.externalTrafficPolicy = "Local"),
      ['spec.externalTrafficPolicy: Invalid value: "Local": may only be set for externally-accessible services'],
    ],
    [
      "a load balancer class of a ClusterIP service",
      (spec) => (spec.loadBalancerClass = "a/b"),
      ["spec.loadBalancerClass: Forbidden: may only be used when `type` is 'LoadBalancer'"],
    ],
    [
      "source ranges of a ClusterIP service",
      (spec) => (spec.loadBalancerSourceRanges = ["10.0.0.0/33"]),
      [
        "spec.LoadBalancerSourceRanges: Forbidden: may only be used when `type` is 'LoadBalancer'",
        'spec.LoadBalancerSourceRanges[0]: Invalid value: "10.0.0.0/33": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
      ],
    ],
    [
      "an unknown traffic distribution",
      (spec) => (spec.trafficDistribution = "Far"),
      [
        'spec.trafficDistribution: Unsupported value: "Far": supported values: "PreferClose", "PreferSameNode", "PreferSameZone"',
      ],
    ],
  ])("returns the expected errors: %s", (_, change, expected) => {
    expect(check.create((service) => change(service.spec, service))).toEqual([...expected]);
  });
});

describe("updates", () => {
  test("keeps the cluster IPs if the client omits them", () => {
    const old = allocated("NodePort");
    const next = check.updated((service) => {
      service.spec = {
        type: "NodePort",
        selector: { app: "v2" },
        ports: [{ port: 80, protocol: "TCP", targetPort: 8080 }],
      };
    }, old);
    expect(next.spec).toMatchObject({
      clusterIP: "10.43.0.9",
      clusterIPs: ["10.43.0.9"],
      ipFamilies: ["IPv4"],
      ports: [{ port: 80, nodePort: 30000, targetPort: 8080 }],
    });
    expect(check.update(() => {}, old)).toEqual([]);
  });

  test("clusterIP is immutable", () => {
    expect(check.update((service) => (service.spec.clusterIP = "10.43.0.10"), allocated("ClusterIP"))).toEqual([
      'spec.clusterIPs[0]: Invalid value: ["10.43.0.10"]: may not change once set',
    ]);
    expect(check.update((service) => delete service.spec.clusterIPs, allocated("ClusterIP"))).toEqual([]);
  });

  test("changing the type releases node ports or requests new ones", () => {
    const old = allocated("NodePort");
    const inside = check.updated((service) => (service.spec.type = "ClusterIP"), old);
    expect(inside.spec.ports[0].nodePort).toBeUndefined();
    expect(inside.spec.externalTrafficPolicy).toBeUndefined();
    expect(check.update((service) => (service.spec.type = "ClusterIP"), old)).toEqual([]);
    const elsewhere = (service: UntypedJson): void => {
      Object.assign(service.spec, { type: "ExternalName", externalName: "example.com" });
    };
    expect(check.update(elsewhere, old)).toEqual([]);
    expect(check.updated(elsewhere, old).spec.clusterIPs).toBeUndefined();
  });

  test("a Service that stops being a load balancer loses its addresses at once", () => {
    const old = allocated("LoadBalancer");
    old.status.loadBalancer = { ingress: [{ ip: "192.0.2.1", ipMode: "VIP" }] };
    expect(check.updated((service) => (service.spec.type = "NodePort"), old).status.loadBalancer).toEqual({});
    expect(check.updated(() => {}, old).status.loadBalancer.ingress).toHaveLength(1);
  });

  test("two ports that swap names keep different node ports", () => {
    const old = allocated(
      "NodePort",
      (service) =>
        (service.spec.ports = [
          { name: "a", port: 80 },
          { name: "b", port: 81 },
        ]),
    );
    const next = check.updated((service) => {
      service.spec.ports = [
        { name: "a", port: 81, protocol: "TCP", nodePort: 30000 },
        { name: "b", port: 80, protocol: "TCP" },
      ];
    }, old);
    expect(next.spec.ports.map((port: UntypedJson) => port.nodePort)).toEqual([30000, undefined]);
  });

  test("removing the secondary cluster IP requires ipFamilyPolicy SingleStack", () => {
    const old = allocated("ClusterIP");
    Object.assign(old.spec, {
      clusterIPs: ["10.43.0.9", "fd00::9"],
      ipFamilies: ["IPv4", "IPv6"],
      ipFamilyPolicy: "PreferDualStack",
    });
    const release = (policy: string) => (service: UntypedJson) =>
      Object.assign(service.spec, { clusterIPs: ["10.43.0.9"], ipFamilies: ["IPv4"], ipFamilyPolicy: policy });
    expect(check.update(release("SingleStack"), old)).toEqual([]);
    expect(check.update(release("PreferDualStack"), old)).toEqual([
      "spec.ipFamilyPolicy: Invalid value: \"PreferDualStack\": must be 'SingleStack' to release the secondary cluster IP",
      "spec.ipFamilyPolicy: Invalid value: \"PreferDualStack\": must be 'SingleStack' to release the secondary IP family",
    ]);
  });

  test("only LoadBalancer Services can set status.loadBalancer", () => {
    const ingress = (service: UntypedJson): void => {
      service.status = { loadBalancer: { ingress: [{ ip: "192.0.2.1", ipMode: "VIP" }] } };
    };
    expect(check.statusUpdate(ingress, allocated("LoadBalancer"))).toEqual([]);
    expect(check.statusUpdate(ingress, allocated("ClusterIP"))).toEqual([
      "status.loadBalancer.ingress: Forbidden: may only be used when `spec.type` is 'LoadBalancer'",
    ]);
    expect(check.updated(ingress, allocated("LoadBalancer")).status).toEqual({ loadBalancer: {} });
  });
});

describe("columns", () => {
  const row = (type: string, change: (service: UntypedJson) => void = () => {}): UntypedJson => {
    const service = allocated(type);
    change(service);
    return check.row(service);
  };
  test("are printed for each Service type", () => {
    expect(row("ClusterIP")).toEqual({
      Name: "web",
      Type: "ClusterIP",
      "Cluster-IP": "10.43.0.9",
      "External-IP": "<none>",
      "Port(s)": "80/TCP",
      Age: "2d2h",
      Selector: "app=web",
    });
    expect(row("NodePort")["Port(s)"]).toBe("80:30000/TCP");
    expect(row("LoadBalancer")["External-IP"]).toBe("<pending>");
    expect(
      row("LoadBalancer", (service) => {
        service.status.loadBalancer.ingress = [{ ip: "192.0.2.1" }, { hostname: "lb.example.com" }];
        service.spec.externalIPs = ["192.0.2.9"];
      })["External-IP"],
    ).toBe("192.0.2.1,lb.example.com,192.0.2.9");
    expect(
      row("ClusterIP", (service) =>
        Object.assign(service.spec, { clusterIP: "None", clusterIPs: ["None"], ports: [], selector: {} }),
      ),
    ).toMatchObject({
      "Cluster-IP": "None",
      "Port(s)": "<none>",
      Selector: "<none>",
    });
    expect(
      check.row({ metadata: {}, spec: { type: "ExternalName", externalName: "example.com" } } as UntypedJson),
    ).toMatchObject({
      "Cluster-IP": "<none>",
      "External-IP": "example.com",
    });
  });
});
