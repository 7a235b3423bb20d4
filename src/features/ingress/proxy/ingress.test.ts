import { expect, test } from "bun:test";
import { mulberry32 } from "#lib/base/index.ts";
import type { Backend } from "#node/proxy/index.ts";
import { hostFromAuthority, parseRequestTarget } from "./request/request-target.ts";
import { chooseEndpoint, chooseEndpointByHash } from "./upstream/load-balancer.ts";

const endpoints: readonly Backend[] = Array.from({ length: 10 }, (_, index) => ({
  address: `10.42.0.${index}`,
  port: 80,
  local: true,
}));

test("request paths are normalized before route matching", () => {
  const table: readonly (readonly [string, string | undefined])[] = [
    ["/a?b/../c", "/a"],
    ["/a%62", "/ab"],
    ["/a/../b", "/b"],
    ["/a/./b", "/a/b"],
    ["/a/..", "/"],
    ["/public/..%2fadmin", "/admin"],
    ["/public/%2e%2e/admin", "/admin"],
    ["/../../x", undefined],
    ["/public//../admin/x", "/admin/x"],
    ["/caf%C3%A9%E9%ED%A0%80", "/café\udce9\udced\udca0\udc80"],
    ["/a/b/..", "/a/"],
    ["/.well-known/x", "/.well-known/x"],
    ["/%zz", undefined],
    ["*", "*"],
  ];
  for (const [target, path] of table) expect([target, parseRequestTarget(target)?.path]).toEqual([target, path]);
});

test("extracts the host from an HTTP authority", () => {
  expect(["a.b", "a.b:80", "[::1]", "[::1]:80"].map(hostFromAuthority)).toEqual(["a.b", "a.b", "[::1]", "[::1]"]);
});

test("load balancing prefers endpoints with fewer active requests", () => {
  const load = new Map(endpoints.map((each) => [each, 0]));
  const float = mulberry32(1);
  for (let count = 0; count < 10_000; count++) {
    const chosen = chooseEndpoint(endpoints, { load: (each) => load.get(each)!, random: float })!;
    load.set(chosen, load.get(chosen)! + 1);
  }
  const counts = [...load.values()];
  expect(Math.max(...counts) - Math.min(...counts)).toBeLessThan(10);
  expect(chooseEndpoint([], { load: () => 0, random: float })).toBeUndefined();
});

test("with session affinity, only a removed endpoint's clients are reassigned", () => {
  const clients = Array.from({ length: 1_000 }, (_, index) => `192.0.2.${index}`);
  const before = clients.map((client) => chooseEndpointByHash(endpoints, client)!);
  const [gone, ...rest] = endpoints;
  clients.forEach((client, index) => {
    const after = chooseEndpointByHash(rest, client)!;
    if (before[index] !== gone) expect(after).toBe(before[index]!);
  });
  for (const each of endpoints) {
    expect(before.filter((chosen) => chosen === each).length).toBeGreaterThan(50);
  }
});
