import { expect, test } from "bun:test";
import { mulberry32 } from "#lib/base/index.ts";
import type { PathRewrite, Route } from "../../api/routing/index.ts";
import { parseRequestTarget } from "../request/request-target.ts";
import { applyHeaderChanges, chooseBackend, redirectReply, rewriteRequest } from "./filters.ts";

const route = (path: string, change?: PathRewrite): Route => ({
  owner: "",
  namespace: "",
  host: "",
  path: { type: "prefix", value: path },
  backends: [],
  needsTls: false,
  filters: { rewrite: { path: change } },
});
const request = (target: string, to: Route) => ({
  head: { method: "GET", authority: "a.test:8080", target, headers: [], hasBody: false },
  client: { address: "192.0.2.1", port: 8080, isSecure: false },
  route: to,
  host: "a.test",
  ...parseRequestTarget(target)!,
});

test("prefix rewriting replaces whole path segments", () => {
  const cases: readonly (readonly [string, string, string, string])[] = [
    ["/foo/bar", "/foo", "/xyz", "/xyz/bar"],
    ["/foo/bar", "/foo/", "/xyz/", "/xyz/bar"],
    ["/foo", "/foo", "/xyz", "/xyz"],
    ["/foo/", "/foo", "/xyz", "/xyz/"],
    ["/foo/bar?a=/foo", "/foo", "/", "/bar?a=/foo"],
    ["/foo?a", "/foo", "", "/?a"],
    ["/foo/", "/foo", "/", "/"],
    ["/a//b", "/", "/x", "/x/a/b"],
  ];
  for (const [target, prefix, value, expected] of cases) {
    const { target: changed } = rewriteRequest(request(target, route(prefix, { type: "prefix", value })))!;
    expect([target, prefix, value, changed]).toEqual([target, prefix, value, expected]);
  }
});

test("a rewritten path keeps its percent-encoding and cannot escape the new prefix", () => {
  const toX = route("/foo", { type: "prefix", value: "/x" });
  expect(rewriteRequest(request("/%66oo/a%3Fb%23%25?q", toX))?.target).toBe("/x/a%3Fb%23%25?q");
  expect(rewriteRequest(request("/foo/..%2ffoo/b", toX))?.target).toBe("/x/b");
});

test("a redirect includes a port only if it is not the default", () => {
  const to = (change: object) => redirectReply(request("/p?q", route("/p")), { status: 302, ...change }).headers[0]![1];
  expect([
    to({ host: "b.test" }),
    to({ scheme: "https" }),
    to({ scheme: "https", port: 8443 }),
    to({ port: 80, path: { type: "full", value: "/new" } }),
  ]).toEqual(["http://b.test:8080/p?q", "https://a.test/p?q", "https://a.test:8443/p?q", "http://a.test/new?q"]);
});

test("headers are set, added and removed, except for framing headers", () => {
  const change = {
    set: Object.entries({ a: "new", host: "other", "content-length": "0" }).map(([name, value]) => ({ name, value })),
    add: [
      { name: "b", value: "more" },
      { name: "c", value: "x\r\ntransfer-encoding: chunked" },
    ],
    remove: ["d", "content-length"],
  };
  const before = ["a", "b", "d", "content-length"].map((name) => [name, "7"] as const);
  expect(applyHeaderChanges(before, change)).toEqual([
    ["b", "7"],
    ["content-length", "7"],
    ["a", "new"],
    ["b", "more"],
  ]);
});

test("traffic is split among backends by weight", () => {
  const float = mulberry32(1);
  const weights = { a: 7, b: 0, c: 3 };
  const backends = Object.entries(weights).map(([service, weight]) => ({ namespace: "n", service, port: 80, weight }));
  const chosen = Array.from({ length: 10_000 }, () => chooseBackend(backends, float)!.service);
  expect(Math.round(chosen.filter((each) => each === "a").length / 100)).toBeWithin(68, 73);
  expect(chosen).not.toContain("b");
  expect(chooseBackend([backends[1]!], float)).toBeUndefined();
});
