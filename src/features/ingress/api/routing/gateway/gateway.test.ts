import { describe, expect, test } from "bun:test";
import type { KubeObject } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { mulberry32 } from "#lib/base/index.ts";
import { asCreated, liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { firstSeed } from "#test/support/seed.ts";
import type {
  BackendReference,
  Gateway,
  GatewayClass,
  GatewayListener,
  GatewayRoute,
  GrpcRouteRule,
  HttpRouteFilter,
  HttpRouteRule,
  ReferenceGrant,
} from "../../kinds/gateway-api.ts";
import type { HostClaim } from "../../kinds/host-claim.ts";
import { MatchBudgetError } from "../pattern.ts";
import { IncrementalPlanner, planRouting } from "../plan.ts";
import { RouteTable } from "../table.ts";
import {
  type PlannedCondition,
  gatewayControllerName,
  type GatewayInput,
  isProblemCondition,
  isReferencedByGateway,
} from "./input.ts";
import { newGatewayService } from "./gateway-service.ts";
import type { GatewayPlan } from "./plan.ts";

const metadata = (key: string, created = "2026-01-01T00:00:00Z") => {
  const [namespace, name] = key.split("/");
  return { namespace, name, creationTimestamp: created };
};
const collection = <T extends KubeObject>(...objects: readonly T[]) => ({
  list: () => objects,
  get: (key: string) =>
    objects.find(({ metadata: { namespace, name } }) => key === (namespace ? `${namespace}/${name}` : name)),
});
const http: GatewayListener = { name: "http", port: 80, protocol: "HTTP" };
const gateway = (key: string, ...listeners: GatewayListener[]): Gateway => ({
  metadata: namespacedMeta(metadata(key)),
  spec: { gatewayClassName: "kubun", listeners: listeners.length === 0 ? [http] : listeners },
});
const backend = (name: string, more: Partial<BackendReference> = {}): BackendReference => ({ name, port: 80, ...more });
const route = (
  key: string,
  spec: GatewayRoute<HttpRouteRule>["spec"],
  created?: string,
): GatewayRoute<HttpRouteRule> => ({
  metadata: namespacedMeta(metadata(key, created)),
  spec: { parentRefs: [{ name: "g" }], ...spec },
});
const service = (key: string): Service => ({
  metadata: namespacedMeta(metadata(key)),
  spec: { ports: [{ port: 80 }] },
});

type Objects = { gateways: Gateway[]; httpRoutes?: GatewayRoute<HttpRouteRule>[]; grants?: ReferenceGrant[] };

const plan = (objects: Objects, more: Partial<GatewayInput> = {}): GatewayPlan =>
  planRouting([], inputOf(objects, more)).gateways!;

function inputOf({ gateways, httpRoutes = [], grants = [] }: Objects, more: Partial<GatewayInput> = {}): GatewayInput {
  const classes: GatewayClass[] = [
    { metadata: liveMeta({ name: "kubun" }), spec: { controllerName: gatewayControllerName } },
    { metadata: liveMeta({ name: "other" }), spec: { controllerName: "example.com/other" } },
  ];
  return {
    gateways: collection(...gateways),
    httpRoutes: collection(...httpRoutes),
    grpcRoutes: collection(),
    grants: collection(...grants),
    classes: collection(...classes),
    namespaces: collection({ metadata: { name: "b", labels: { team: "b" } } }),
    services: collection(service("a/web"), service("b/web")),
    userOfPort: () => undefined,
    isSharedPort: () => true,
    problemOfData: () => undefined,
    tlsRoutes: collection(),
    tlsPolicies: collection(),
    foreignPolicies: collection(),
    ...more,
  };
}

/** Formats the abnormal conditions as `Accepted=False:Reason`. */
const brief = (plannedConditions: readonly PlannedCondition[]): readonly string[] =>
  plannedConditions.filter(isProblemCondition).map(({ type, status, reason }) => `${type}=${status}:${reason}`);
const ofRoute = (found: GatewayPlan, index = 0) =>
  found.routes[index]!.parents.map(({ plannedConditions }) => brief(plannedConditions));

describe("listeners", () => {
  const tls = { certificateRefs: [{ name: "s" }] };
  const https: GatewayListener = { name: "https", port: 443, protocol: "HTTPS", tls };
  const cases: readonly (readonly [string, readonly GatewayListener[], readonly (readonly string[])[]])[] = [
    ["HTTP and HTTPS", [http, https], [[], []]],
    [
      "a protocol that is not supported",
      [{ ...http, protocol: "UDP" }],
      [["Accepted=False:UnsupportedProtocol", "Programmed=False:Invalid"]],
    ],
    [
      "two protocols on a port",
      [http, { ...https, port: 80 }],
      Array.from({ length: 2 }, () => [
        "Accepted=False:ProtocolConflict",
        "Programmed=False:Invalid",
        "Conflicted=True:ProtocolConflict",
      ]),
    ],
    [
      "a port of the cluster",
      [{ ...http, port: 6443 }],
      [["Accepted=False:PortUnavailable", "Programmed=False:Invalid"]],
    ],
    [
      "a kind of routes that does not fit",
      [{ ...http, allowedRoutes: { kinds: [{ kind: "TCPRoute" }] } }],
      [["Programmed=False:Invalid", "ResolvedRefs=False:InvalidRouteKinds"]],
    ],
    ["no certificateRefs, so the cluster issues certificates", [{ ...https, tls: {} }], [[]]],
    [
      "the certificate of another namespace",
      [{ ...https, tls: { certificateRefs: [{ name: "s", namespace: "b" }] } }],
      [["Programmed=False:Invalid", "ResolvedRefs=False:RefNotPermitted"]],
    ],
  ];
  test.each(cases)("report the expected status for %s", (_, listeners, expected) => {
    const userOfPort = (port: number) => (port === 6443 ? "the cluster" : undefined);
    const { gateways } = plan({ gateways: [gateway("a/g", ...listeners)] }, { userOfPort });
    expect(gateways[0]!.listeners.map(({ plannedConditions }) => brief(plannedConditions))).toEqual(
      expected as string[][],
    );
  });

  test("Gateways of other classes are ignored", () => {
    const other = gateway("a/g");
    const found = plan({
      gateways: [{ ...other, spec: { ...other.spec, gatewayClassName: "other" } }],
      httpRoutes: [route("a/r", {})],
    });
    expect([found.gateways, found.routes[0]!.parents]).toEqual([[], []]);
  });
});

describe("route attachment", () => {
  const from = (value: string, selector = {}): GatewayListener => ({
    ...http,
    allowedRoutes: { namespaces: { from: value, selector } },
  });
  const byTeam = { matchLabels: { team: "b" } };
  const cases: readonly (readonly [string, GatewayListener, object, readonly string[]])[] = [
    ["from another namespace", http, {}, ["Accepted=False:NotAllowedByListeners"]],
    ["from all namespaces", from("All"), {}, []],
    ["from namespaces with a label", from("Selector", byTeam), {}, []],
    ["for a listener that is not there", from("All"), { sectionName: "x" }, ["Accepted=False:NoMatchingParent"]],
    ["for a port that is not there", from("All"), { port: 81 }, ["Accepted=False:NoMatchingParent"]],
    [
      "for another host",
      { ...from("All"), hostname: "*.other.test" },
      {},
      ["Accepted=False:NoMatchingListenerHostname"],
    ],
  ];
  test.each(cases)("is decided for a route %s", (_, listener, parent, expected) => {
    const parentRefs = [{ name: "g", namespace: "a", ...parent }];
    const found = plan({
      gateways: [gateway("a/g", listener)],
      httpRoutes: [route("b/r", { parentRefs, hostnames: ["shop.test"], rules: [{ backendRefs: [backend("web")] }] })],
    });
    expect(ofRoute(found)).toEqual([expected as string[]]);
    const isAttached = expected.length === 0;
    expect(found.gateways[0]!.listeners[0]!.attachedRoutes).toBe(isAttached ? 1 : 0);
    expect(found.ports.get(80)!.routes.length).toBe(isAttached ? 1 : 0);
  });

  test("a route's hosts are the intersection of the listener's and the route's hostnames", () => {
    const cases: readonly (readonly [string | undefined, readonly string[], readonly string[]])[] = [
      [undefined, [], [""]],
      ["a.test", [], ["a.test"]],
      ["*.test", ["a.test", "x.a.test", "test"], ["a.test", "x.a.test"]],
      ["a.b.test", ["*.test", "*.b.test", "*.a.b.test"], ["a.b.test", "a.b.test"]],
      ["*.test", ["*.b.test"], ["**.b.test"]],
      ["*.b.test", ["*.test"], ["**.b.test"]],
    ];
    for (const [hostname, hostnames, expected] of cases) {
      const listener = hostname === undefined ? http : { ...http, hostname };
      const httpRoutes = [route("a/r", { hostnames, rules: [{}] })];
      const { routes } = plan({ gateways: [gateway("a/g", listener)], httpRoutes }).ports.get(80)!;
      expect([hostname, hostnames, routes.map(({ host }) => host)]).toEqual([hostname, hostnames, expected]);
    }
  });
});

describe("backendRefs", () => {
  const toB = backend("web", { namespace: "b" });
  const grant: ReferenceGrant = {
    metadata: namespacedMeta(metadata("b/g")),
    spec: {
      from: [{ group: "gateway.networking.k8s.io", kind: "HTTPRoute", namespace: "a" }],
      to: [{ group: "", kind: "Service", name: "web" }],
    },
  };
  const elsewhere: ReferenceGrant = { ...grant, metadata: namespacedMeta(metadata("a/g")) };
  const cases: readonly (readonly [string, BackendReference, readonly ReferenceGrant[], readonly string[]])[] = [
    ["in the same namespace", backend("web"), [], []],
    ["that does not exist", backend("none"), [], ["ResolvedRefs=False:BackendNotFound"]],
    ["without the port", backend("web", { port: 1 }), [], ["ResolvedRefs=False:BackendNotFound"]],
    ["of another kind", backend("web", { kind: "Pod" }), [], ["ResolvedRefs=False:InvalidKind"]],
    ["in another namespace", toB, [elsewhere], ["ResolvedRefs=False:RefNotPermitted"]],
    ["in another namespace, with a grant", toB, [grant], []],
  ];
  test.each(cases)("are checked for a backend %s", (_, reference, grants, expected) => {
    const httpRoutes = [route("a/r", { rules: [{ backendRefs: [reference] }] })];
    const found = plan({ gateways: [gateway("a/g")], httpRoutes, grants: [...grants] });
    expect(ofRoute(found)).toEqual([expected as string[]]);
    const [target] = found.ports.get(80)!.routes[0]!.backends;
    expect(target!.isInvalid ?? false).toBe(expected.length > 0);
  });
});

describe("rules", () => {
  const withRules = (...rules: HttpRouteRule[]) =>
    plan({ gateways: [gateway("a/g")], httpRoutes: [route("a/r", { rules })] });
  const expression = (value: string) => ({ type: "RegularExpression", value });
  /** The backend's weight identifies the rule that matched. */
  const weighted = (weight: number) => ({ backendRefs: [backend("web", { weight })] });
  const finder = ({ ports }: GatewayPlan) => {
    const table = new RouteTable(ports.get(80)!.routes);
    return (target: string, ...headers: (readonly [string, string])[]) =>
      table.find({ method: "GET", host: "a", path: target.split("?")[0], target, headers })?.backends[0]!.weight;
  };

  test("a regular expression must match the full path, and ranks between Exact and PathPrefix matches", () => {
    const find = finder(
      withRules(
        { ...weighted(1), matches: [{ path: { type: "PathPrefix", value: "/users" } }] },
        { ...weighted(2), matches: [{ path: expression("/users/[0-9]+|/me") }] },
        { ...weighted(3), matches: [{ path: { type: "Exact", value: "/users/0" } }] },
        { ...weighted(4), matches: [{ headers: [{ name: "V", ...expression("a.") }] }] },
        { ...weighted(5), matches: [{ queryParams: [{ name: "q", ...expression("x*") }] }] },
      ),
    );
    const paths = ["/users/7", "/users/7/a", "/users/0", "/me", "/x/me", "/?q=xx", "/?q=xy", "/"];
    expect(paths.map((each) => find(each))).toEqual([2, 1, 3, 2, undefined, 5, undefined, undefined]);
    expect([find("/", ["v", "ab"]), find("/", ["v", "abc"])]).toEqual([4, undefined]);
  });

  test("no regular expression can stall other requests", () => {
    const find = finder(withRules({ ...weighted(1), matches: [{ path: expression("/(a+)+(a|b){100}") }] }));
    expect(find(`/${"a".repeat(200)}!`)).toBeUndefined();
    expect(() => find(`/${"a".repeat(30_000)}`)).toThrow(MatchBudgetError);
    const many = Array.from({ length: 20 }, () => "a{400}");
    for (const values of [["a)|(b"], ["(a{100}){100}"], ["(?=a)"], many]) {
      const found = withRules({ matches: values.map((value) => ({ path: expression(value) })) });
      const refusals = new Set(found.ports.get(80)!.routes.map(({ isRefused }) => isRefused));
      expect([ofRoute(found), refusals]).toEqual([[["Accepted=False:UnsupportedValue"]], new Set([true])]);
    }
  });

  test("gRPC calls match by service and method, by either of them, or by regular expression", () => {
    const methods = [{ method: "Get" }, { service: "a.S" }, { service: "a.S", method: "Put" }, {}];
    const all = [...methods, { type: "RegularExpression", service: "^b\\..*$", method: "List|Watch" }];
    const rules = all.map((method, index): GrpcRouteRule => ({ ...weighted(index), matches: [{ method }] }));
    const grpcRoutes = collection({
      metadata: namespacedMeta(metadata("a/r")),
      spec: { parentRefs: [{ name: "g" }], rules },
    });
    const find = finder(plan({ gateways: [gateway("a/g")] }, { grpcRoutes }));
    const calls = ["/x.S/Get", "/a.S/Get", "/a.S/Put", "/x.S/ForGet", "/b.S/Watch", "/x.S/Watch"];
    expect(calls.map((each) => find(each))).toEqual([0, 1, 2, 3, 4, 3]);
  });

  test("a rewritten path cannot inject lines into a request", () => {
    const path = { type: "ReplaceFullPath", replaceFullPath: "/ HTTP/1.1\r\nx: y" };
    const found = withRules({ filters: [{ type: "URLRewrite", urlRewrite: { path } }] });
    expect(ofRoute(found)).toEqual([["Accepted=False:UnsupportedValue"]]);
  });

  test("a route's status reports an older route with the same match", () => {
    const httpRoutes = ["a/1", "a/2"].map((key) => route(key, { rules: [{}] }));
    const found = plan({ gateways: [gateway("a/g")], httpRoutes });
    expect([ofRoute(found, 0), ofRoute(found, 1)]).toEqual([[[]], [["kubun.dev/Shadowed=True:MatchConflict"]]]);
  });

  test("backendRef filters support only header modification", () => {
    const set = [{ name: "X-To", value: "web" }];
    const withFilter = (filter: HttpRouteFilter) => {
      const rules = [{ backendRefs: [backend("web", { filters: [filter] })] }];
      return plan({ gateways: [gateway("a/g")], httpRoutes: [route("a/r", { rules })] });
    };
    const found = withFilter({ type: "RequestHeaderModifier", requestHeaderModifier: { set } });
    const [target] = found.ports.get(80)!.routes[0]!.backends;
    expect(target!.requestHeaders?.set).toEqual([{ name: "x-to", value: "web" }]);
    const refused = withFilter({ type: "URLRewrite", urlRewrite: { hostname: "a" } });
    expect(ofRoute(refused)).toEqual([["Accepted=False:UnsupportedValue"]]);
  });

  test("wildcards match subdomains of any depth, and the older route wins", () => {
    const rules = (name: string) => [{ backendRefs: [backend("web", { weight: name.length })] }];
    const httpRoutes = [
      route("a/young", { hostnames: ["*.test"], rules: rules("young") }, "2026-02-01T00:00:00Z"),
      route("a/old", { hostnames: ["*.test"], rules: rules("old") }),
      route("a/exact", { hostnames: ["a.b.test"], rules: rules("exactly") }),
    ];
    const table = new RouteTable(plan({ gateways: [gateway("a/g")], httpRoutes }).ports.get(80)!.routes);
    const owner = (host: string) => table.find({ method: "GET", path: "/", target: "/", headers: [], host })?.owner;
    expect([owner("x.test"), owner("x.b.test"), owner("a.b.test"), owner("test")]).toEqual([
      "HTTPRoute a/old",
      "HTTPRoute a/old",
      "HTTPRoute a/exact",
      undefined,
    ]);
  });
});

describe("Gateways that share node addresses", () => {
  const rules = [{ backendRefs: [backend("web")] }];
  const own = (key: string) => {
    const namespace = key.split("/")[0];
    return route(key, { parentRefs: [{ name: "g", namespace }], hostnames: ["shop.test"], rules });
  };

  test("a hostname is owned by the first namespace with a route for it", () => {
    const found = plan({ gateways: [gateway("a/g"), gateway("b/g")], httpRoutes: [own("a/r"), own("b/r")] });
    expect([ofRoute(found, 0), ofRoute(found, 1)]).toEqual([[[]], [["Accepted=False:HostConflict"]]]);
    expect(found.ports.get(80)!.routes.map(({ owner }) => owner)).toEqual(["HTTPRoute a/r"]);
  });

  test("a HostClaim takes precedence over route age", () => {
    const claims = [{ metadata: liveMeta({ name: "shop" }), spec: { host: "shop.test", namespace: "b" } }];
    const input = inputOf({ gateways: [gateway("a/g"), gateway("b/g")], httpRoutes: [own("a/r"), own("b/r")] });
    const found = planRouting([], input, claims).gateways!;
    expect([ofRoute(found, 0), ofRoute(found, 1)]).toEqual([[["Accepted=False:HostConflict"]], [[]]]);
  });

  test("routes in different namespaces share a hostname only if the Gateway listener specifies it", () => {
    const outcome = (hostname: string) => {
      const listener = { ...http, hostname, allowedRoutes: { namespaces: { from: "All" } } };
      const httpRoutes = ["a/r", "b/r"].map((key, at) =>
        route(key, {
          parentRefs: [{ name: "g", namespace: "infra" }],
          hostnames: ["shop.test"],
          rules: [{ matches: [{ path: { value: `/${at}` } }] }],
        }),
      );
      return ofRoute(plan({ gateways: [gateway("infra/g", listener)], httpRoutes }), 1);
    };
    expect([outcome("*.test"), outcome("shop.test")]).toEqual([[["Accepted=False:HostConflict"]], [[]]]);
  });

  test("a newer Ingress in another namespace cannot take over a route's hostname", () => {
    const ingress = {
      metadata: namespacedMeta(metadata("b/thief", "2026-02-01T00:00:00Z")),
      spec: { rules: [{ host: "shop.test" }], defaultBackend: { service: { name: "web", port: { number: 80 } } } },
    };
    const { ingresses, gateways } = planRouting(
      [ingress],
      inputOf({ gateways: [gateway("a/g")], httpRoutes: [own("a/r")] }),
    );
    expect(ofRoute(gateways!)).toEqual([[]]);
    expect([ingresses.problems.map(({ reason }) => reason), ingresses.certificates]).toEqual([["HostConflict"], []]);
  });
});

test("Gateways with dedicated addresses do not share ports", () => {
  const listener: GatewayListener = { ...http, port: 443 };
  const gateways = ["a/g", "b/g"].map((key): Gateway => {
    const { metadata: known, ...rest } = gateway(key, http, { ...listener, name: "odd" });
    return { ...rest, metadata: { ...known, uid: key } };
  });
  const services = gateways.map((each, index): Service => {
    const wanted = asCreated(newGatewayService(each, undefined));
    const ports = wanted.spec.ports!.map((port) => ({ ...port, nodePort: 30_000 + 1_000 * index + port.port }));
    return { ...wanted, spec: { ...wanted.spec, ports } };
  });
  const rules = [{ backendRefs: [backend("web")] }];
  const httpRoutes = ["a/r", "b/r"].map((key) => route(key, { rules }));
  const found = plan(
    { gateways, httpRoutes },
    { services: collection(service("a/web"), service("b/web"), ...services), userOfPort: () => "the cluster" },
  );
  expect([ofRoute(found, 0), ofRoute(found, 1)]).toEqual([[[]], [[]]]);
  const ports = [...found.ports].map(([at, { port, routes }]) => [at, port, routes.map(({ owner }) => owner)]);
  expect(ports).toEqual([
    [30_080, 80, ["HTTPRoute a/r"]],
    [30_443, 443, ["HTTPRoute a/r"]],
    [31_080, 80, ["HTTPRoute b/r"]],
    [31_443, 443, ["HTTPRoute b/r"]],
  ]);
});

describe("an HTTPS listener without certificateRefs", () => {
  const https: GatewayListener = { name: "https", port: 443, protocol: "HTTPS" };
  const secretsOf = ({ ports }: GatewayPlan) =>
    [...ports.values()].flatMap(({ certificates }) => certificates.map((each) => `${each.namespace}/${each.secret}`));

  test("gets a certificate for each host of its routes, which the nodes may read", () => {
    const httpRoutes = [route("a/r", { hostnames: ["a.test", "*.b.test"] }), route("a/s", {})];
    const found = plan({ gateways: [gateway("a/g", https)], httpRoutes });
    expect(secretsOf(found)).toEqual(["a/a.test-kubun-tls", "a/b.test-wildcard-kubun-tls"]);
    expect([ofRoute(found, 0), ofRoute(found, 1)]).toEqual([[[]], [["kubun.dev/CertificateMissing=True:NoHostnames"]]]);
    const mayRead = (key: string, listener = https) => {
      const [namespace = "", name = ""] = key.split("/");
      return isReferencedByGateway(gateway("a/g", listener), collection(), { kind: "Secret", namespace, name });
    };
    expect(["a/a.test-kubun-tls", "a/password", "b/a.test-kubun-tls"].map((key) => mayRead(key))).toEqual([
      true,
      false,
      false,
    ]);
    expect(mayRead("a/a.test-kubun-tls", http)).toBe(false);
  });

  test("gets no certificate for another namespace's host, even with a dedicated address", () => {
    const thief = { ...gateway("b/g", https), metadata: namespacedMeta({ ...metadata("b/g"), uid: "b" }) };
    const wanted = asCreated(newGatewayService(thief, undefined));
    const services = collection({ ...wanted, spec: { ...wanted.spec, ports: [{ port: 443, nodePort: 30_443 }] } });
    const httpRoutes = ["a/r", "b/r"].map((key) => route(key, { hostnames: ["a.test"] }));
    const found = plan({ gateways: [gateway("a/g", https), thief], httpRoutes }, { services });
    expect(secretsOf(found)).toEqual(["a/a.test-kubun-tls"]);
    expect(ofRoute(found, 1)).toEqual([["Accepted=False:HostConflict"]]);
  });
});

describe("a third-party security policy", () => {
  const objects = {
    gateways: [gateway("a/g")],
    httpRoutes: [
      {
        ...route("a/r", { rules: [{ backendRefs: [backend("web")] }] }),
        metadata: namespacedMeta({ ...metadata("a/r"), labels: { team: "x" } }),
      },
    ],
  };
  const planWith = (key: string, spec: object) =>
    plan(objects, {
      foreignPolicies: collection({ kind: "SecurityPolicy", metadata: namespacedMeta(metadata(key)), spec }),
    });

  test.each([
    ["names the route", { targetRefs: [{ kind: "HTTPRoute", name: "r" }] }],
    ["names one of its rules, in the old field", { targetRef: { kind: "HTTPRoute", name: "r", sectionName: "x" } }],
    ["names the Gateway", { targetRefs: [{ kind: "Gateway", name: "g" }] }],
    ["names the listener", { targetRefs: [{ kind: "Gateway", name: "g", sectionName: "http" }] }],
    ["selects the route", { targetSelectors: [{ kind: "HTTPRoute", matchLabels: { team: "x" } }] }],
    ["cannot be read", { targetRefs: 7 }],
  ])("that %s makes the route return 503", (_, spec) => {
    const found = planWith("a/p", spec);
    expect(found.ports.get(80)!.routes).toMatchObject([{ isRefused: true, backends: [] }]);
    expect(found.routes[0]!.parents[0]!.plannedConditions[0]!.message).toContain("SecurityPolicy a/p");
  });

  test.each([
    ["is in another namespace", "b/p", { targetRefs: [{ kind: "HTTPRoute", name: "r" }] }],
    ["names another listener", "a/p", { targetRefs: [{ kind: "Gateway", name: "g", sectionName: "admin" }] }],
    ["selects other labels", "a/p", { targetSelectors: [{ kind: "HTTPRoute", matchLabels: { team: "y" } }] }],
  ])("that %s changes nothing", (_, key, spec) => {
    expect(ofRoute(planWith(key, spec))).toEqual([[]]);
  });
});

test("the Cilium LB IPAM annotation propagates from a Gateway to its Service, as does its removal", () => {
  const plain = gateway("a/g");
  const annotations = { "lbipam.cilium.io/ips": "192.0.2.7" };
  const fixed = newGatewayService({ ...plain, spec: { ...plain.spec, infrastructure: { annotations } } }, undefined);
  expect(fixed.metadata.annotations).toEqual(annotations);
  expect(newGatewayService(plain, asCreated(fixed)).metadata.annotations).toEqual({});
});

describe("the incremental planner", () => {
  test("returns the same plan as a fresh planner after each random change", () => {
    const random = mulberry32(firstSeed);
    const pick = <T>(...choices: readonly T[]): T => choices[Math.floor(random() * choices.length)]!;
    const some = <T>(...choices: readonly T[]): T[] => choices.filter(() => random() < 0.6);
    const host = () => pick("one.test", "two.test", "*.test");
    const randomRoute = (index: number) =>
      route(`${pick("a", "b")}/r${index}`, {
        parentRefs: [{ name: "g", namespace: "a" }],
        hostnames: [host()],
        rules: [{ backendRefs: [backend("web", pick({}, { namespace: "b" }))] }],
      });
    const randomGateway = (): Gateway => {
      const selector = { matchLabels: { team: "b" } };
      const allowedRoutes = { namespaces: { from: pick("All", "Same", "Selector"), selector } } as const;
      const tls = pick({}, { certificateRefs: [{ name: "s" }] });
      const https = { name: "https", port: 443, protocol: "HTTPS", allowedRoutes, tls };
      const { spec } = gateway("a/g", ...some<GatewayListener>(https, { ...http, allowedRoutes, hostname: host() }));
      return { metadata: namespacedMeta({ ...metadata("a/g"), labels: { tier: pick("open", "closed") } }), spec };
    };
    const grant = {
      metadata: namespacedMeta(metadata("b/grant")),
      spec: {
        from: [{ group: "gateway.networking.k8s.io", kind: "HTTPRoute", namespace: "a" }],
        to: [{ group: "", kind: "Service" }],
      },
    };
    const policy = {
      metadata: namespacedMeta(metadata("a/login")),
      spec: { targetSelectors: [{ kind: "Gateway", matchLabels: { tier: "closed" } }] },
    };
    const tlsPolicy = {
      metadata: namespacedMeta(metadata("a/tls")),
      spec: {
        targetRefs: [{ group: "", kind: "Service", name: "web" }],
        validation: { hostname: "web", wellKnownCACertificates: "System" as const },
      },
    };
    const answering = (answer: string | undefined) => () => answer;
    let routes = [0, 1, 2, 3].map(randomRoute);
    const changes: readonly (() => Partial<GatewayInput>)[] = [
      () => {
        const index = pick(0, 1, 2, 3);
        routes = routes.with(index, randomRoute(index));
        return { httpRoutes: collection(...routes) };
      },
      () => ({ gateways: collection(randomGateway()) }),
      () => ({ services: collection(...some(service("a/web"), service("b/web"))) }),
      () => ({ grants: collection(...some(grant)) }),
      () => ({ foreignPolicies: collection(...some(policy)) }),
      () => ({ tlsPolicies: collection(...some(tlsPolicy)) }),
      () => ({ namespaces: collection({ metadata: { name: "b", labels: { team: pick("b", "c") } } }) }),
      () => ({ userOfPort: answering(pick(undefined, undefined, "ssh")) }),
      () => ({ problemOfData: answering(pick(undefined, "it does not exist")) }),
      () => ({ isSharedPort: pick<(port: number) => boolean>(Boolean, Boolean, (port) => port === 80) }),
    ];
    const planner = new IncrementalPlanner();
    let input = inputOf({ gateways: [randomGateway()], httpRoutes: routes });
    let claims: HostClaim[] = [];
    for (let step = 0; step < 1_000; step++) {
      if (random() < 0.1)
        claims = some({ metadata: liveMeta({ name: "c" }), spec: { host: host(), namespace: pick("a", "b") } });
      else input = { ...input, ...pick(...changes)() };
      expect(planner.plan([], input, claims)).toEqual(planRouting([], input, claims));
    }
  });

  test("reuses the cached plan, and reuses unaffected routes after a change", () => {
    const routes = ["one", "two"].map((name) => route(`a/${name}`, { hostnames: [`${name}.test`] }));
    const input = inputOf({ gateways: [gateway("a/g")], httpRoutes: routes });
    const planner = new IncrementalPlanner();
    const before = planner.plan([], input, []);
    expect(planner.plan([], { ...input }, [])).toBe(before);
    const changed = { ...input, httpRoutes: collection(routes[0]!, route("a/two", { hostnames: ["new.test"] })) };
    expect(planner.plan([], changed, []).gateways!.routes[0]).toBe(before.gateways!.routes[0]);
  });
});
