import { describe, expect, test } from "bun:test";
import type { HTTPIngressPath, Ingress, IngressSpec } from "#api/types/networking.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { planRouting } from "./plan.ts";
import type { Route } from "./route.ts";
import { isManagedIngress } from "./settings.ts";
import { expandTemplate, parseTemplate } from "./template.ts";
import { type RoutedRequest, RouteTable } from "./table.ts";

const planIngresses = (ingresses: readonly Ingress[]) => planRouting(ingresses, undefined).ingresses;

const path = (text: string, service: string, pathType = "Prefix"): HTTPIngressPath => ({
  path: text,
  pathType,
  backend: { service: { name: service, port: { number: 80 } } },
});
const ingress = (key: string, spec: IngressSpec, created = "2026-01-01T00:00:00Z"): Ingress => {
  const [namespace = "", name = ""] = key.split("/");
  return { metadata: namespacedMeta({ namespace, name, creationTimestamp: created }), spec };
};
const rule = (host: string, ...paths: HTTPIngressPath[]) => ({ host, http: { paths } });

/** Returns the Service that a request is routed to, or undefined. */
function serviceOf(table: RouteTable, request: Partial<RoutedRequest>): string | undefined {
  const { path: asked = "/" } = request;
  const found = table.find({ method: "GET", host: "h", path: asked, target: asked, headers: [], ...request });
  return found?.backends[0]!.service;
}

function asker(...ingresses: Ingress[]) {
  const table = new RouteTable(planIngresses(ingresses).routes);
  return (host: string, target: string) => serviceOf(table, { host, path: target });
}

describe("request routing", () => {
  test("an Exact path takes precedence, then the longest prefix", () => {
    const ask = asker(
      ingress("a/x", {
        rules: [rule("h", path("/", "root"), path("/a", "a"), path("/a/b", "b"), path("/a", "exact", "Exact"))],
      }),
    );
    const table: readonly (readonly [string, string])[] = [
      ["/", "root"],
      ["/ab", "root"],
      ["/a", "exact"],
      ["/a/", "a"],
      ["/a/c", "a"],
      ["/a/b", "b"],
      ["/a/b/", "b"],
      ["/a/bc", "a"],
    ];
    for (const [asked, service] of table) expect([asked, ask("h", asked)]).toEqual([asked, service]);
  });

  test("an exact host wins over a wildcard, and a wildcard over a catch-all", () => {
    const ask = asker(
      ingress("a/x", { rules: [rule("*.b.c", path("/", "wild")), rule("A.b.c", path("/own", "own"))] }),
      ingress("a/y", { defaultBackend: path("/", "any").backend }),
    );
    expect(ask("a.b.c", "/own")).toBe("own");
    expect(ask("a.b.c", "/")).toBe("wild");
    expect(ask("x.b.c", "/")).toBe("wild");
    expect(ask("x.y.b.c", "/")).toBe("any");
    expect(ask("b.c", "/")).toBe("any");
  });
});

describe("routes with additional match conditions", () => {
  const route = (service: string, conditions: Partial<Route>): Route => ({
    owner: "",
    namespace: "n",
    host: "",
    path: { type: "prefix", value: "/" },
    needsTls: false,
    backends: [{ namespace: "n", service, port: 80, weight: 1 }],
    ...conditions,
  });
  const a = { name: "a", value: "1" };
  const b = { name: "b", value: "2" };
  // The routes are listed in reverse order of precedence.
  const table = new RouteTable([
    route("any", {}),
    route("later", {}),
    route("query", { query: [a] }),
    route("header", { headers: [a] }),
    route("headers", { headers: [a, b] }),
    route("method", { method: "POST" }),
    route("longer", { path: { type: "prefix", value: "/long" } }),
    route("exact", { path: { type: "exact", value: "/e" }, method: "GET" }),
  ]);

  test("the more specific route wins, and the first wins a tie", () => {
    const cases: readonly (readonly [string, Partial<RoutedRequest>])[] = [
      ["any", {}],
      ["any", { target: "/?a=2&a=1" }],
      ["query", { target: "/?x&a=1&a=2" }],
      ["query", { target: "/?%61=1" }],
      ["header", { target: "/?a=1", headers: [["a", "1"]] }],
      ["any", { headers: [["a", "12"]] }],
    ];
    const more: readonly (readonly [string, Partial<RoutedRequest>])[] = [
      ["headers", { headers: Object.entries({ b: "2", c: "3", a: "1" }) }],
      ["method", { method: "POST", headers: [["a", "1"]] }],
      ["longer", { method: "POST", path: "/long/er" }],
      ["exact", { path: "/e" }],
      ["method", { path: "/e", method: "POST" }],
    ];
    for (const [service, request] of [...cases, ...more]) {
      expect([request, serviceOf(table, request)]).toEqual([request, service]);
    }
  });
});

describe("conflicting Ingresses", () => {
  const web = (service: string) => ({ rules: [rule("shop.test", path("/", service))] });

  test("a host belongs to the namespace of the oldest Ingress, in whatever order they are seen", () => {
    const old = ingress("owner/a", web("mine"), "2025-01-01T00:00:00Z");
    const taker = ingress("thief/a", { ...web("theirs"), tls: [{ hosts: ["shop.test"], secretName: "s" }] });
    for (const order of [
      [old, taker],
      [taker, old],
    ]) {
      const { routes, problems, certificates } = planIngresses(order);
      expect(routes.map(({ backends }) => backends[0]!.service)).toEqual(["mine"]);
      expect(problems).toEqual([
        {
          key: "thief/a",
          reason: "HostConflict",
          message: "the host shop.test belongs to the namespace owner",
          subject: "shop.test",
        },
      ]);
      expect(certificates.filter(({ namespace }) => namespace === "thief")).toEqual([]);
    }
  });

  test("Ingresses of one namespace share a host, and a path has one owner", () => {
    const api = ingress("n/b", { rules: [rule("shop.test", path("/api", "api"), path("/", "late"))] });
    const ask = asker(ingress("n/a", web("web")), api);
    expect([ask("shop.test", "/"), ask("shop.test", "/api")]).toEqual(["web", "api"]);
    expect(planIngresses([ingress("n/a", web("web")), api]).problems.map(({ reason }) => reason)).toEqual([
      "PathConflict",
    ]);
  });
});

test("TLS hosts redirect to HTTPS unless an annotation disables it", () => {
  const tls = [{ hosts: ["a"], secretName: "s" }];
  const plain = ingress("n/a", { tls, rules: [rule("a", path("/", "x")), rule("b", path("/", "x"))] });
  expect(planIngresses([plain]).routes.map(({ needsTls }) => needsTls)).toEqual([true, false]);
  const other = { ...plain, metadata: { ...plain.metadata, annotations: { "kubun.dev/ssl-redirect": "false" } } };
  expect(planIngresses([other]).routes.map(({ needsTls }) => needsTls)).toEqual([false, false]);
});

test("only kubun's IngressClasses are served", () => {
  const get = (name: string) => ({
    metadata: { name, annotations: { "kubun.dev/class-aliases": "nginx, traefik" } },
    spec: { controller: name === "ours" ? "kubun.dev/ingress" : "nginx" },
  });
  expect(isManagedIngress(ingress("n/a", { ingressClassName: "ours" }), { get })).toBe(true);
  expect(isManagedIngress(ingress("n/a", { ingressClassName: "other" }), { get })).toBe(false);
  expect(isManagedIngress(ingress("n/a", { ingressClassName: "nginx" }), { get })).toBe(true);
  expect(isManagedIngress(ingress("n/a", {}), { get })).toBe(false);
});

test("an Ingress with thousands of hosts is served, but its certificates are capped and that is reported", () => {
  const hosts = Array.from({ length: 5_000 }, (_, index) => `h${index}.test`);
  const spec = { tls: [{ hosts }], rules: hosts.map((host) => rule(host, path("/", "web"))) };
  const { routes, certificates, problems } = planIngresses([ingress("a/x", spec)]);
  expect([routes.length, certificates.length]).toEqual([5_000, 200]);
  expect(problems).toMatchObject([{ reason: "TooManyCertificates", subject: "h200.test" }]);
});

test("a namespace whose Ingresses expand to too many routes is not served, and that is reported", () => {
  const count = (length: number, make: (index: number) => string) => Array.from({ length }, (_, index) => make(index));
  const withAliases = (key: string, aliases: readonly string[]): Ingress => {
    const paths = count(300, (index) => `/${index}`).map((each) => path(each, "web"));
    const { metadata, spec } = ingress(key, { rules: [rule(`${key[0]}.test`, ...paths)] });
    const annotations = { "nginx.ingress.kubernetes.io/server-alias": aliases.join() };
    return { metadata: { ...metadata, annotations }, spec };
  };
  const { routes, problems } = planIngresses([
    withAliases(
      "a/many",
      count(200, (index) => `h${index}.test`),
    ),
    withAliases(
      "b/same",
      count(1_000, () => "alias.test"),
    ),
  ]);
  expect(routes.length).toBe(600);
  expect(problems).toMatchObject([{ key: "a/many", reason: "TooManyRoutes" }]);
});

test("a template has few variables, and expands to a bounded text", () => {
  expect(parseTemplate("$uri".repeat(17))).toBeUndefined();
  expect(expandTemplate(parseTemplate("$uri".repeat(16))!, () => "x".repeat(30_000)).length).toBe(65_536);
});
