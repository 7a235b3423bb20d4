import { describe, expect, test } from "bun:test";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { rewriteLinks, rewriteProxiedUrl } from "./proxy-links.ts";
import { checkProxyableAddress, parseProxyName, podAddress, splitProxyPath } from "./proxy-target.ts";

const own = "/api/v1/namespaces/default/services/web/proxy";

test("parses names with a scheme and a port", () => {
  expect(parseProxyName("web", "services")).toEqual({ isTls: false, name: "web", port: "" });
  expect(parseProxyName("web:http", "services")).toEqual({ isTls: false, name: "web", port: "http" });
  expect(parseProxyName("https:web:443", "services")).toEqual({ isTls: true, name: "web", port: "443" });
  expect(parseProxyName("https:web:", "services")).toEqual({ isTls: true, name: "web", port: "" });
  for (const bad of ["ftp:web:1", ":80", "a:b:c:d"]) expect(() => parseProxyName(bad, "services")).toThrow("invalid");
});

test("extracts the part of the path that is forwarded", () => {
  expect(splitProxyPath(`${own}/a%2Fb/c`, "services")).toEqual({ own, passed: "/a%2Fb/c" });
  expect(splitProxyPath(own, "services").passed).toBe("");
  const confusing = "/api/v1/namespaces/services/services/proxy/proxy/x";
  expect(splitProxyPath(confusing, "services").passed).toBe("/x");
});

test("selects a pod's port by number or name, and defaults to the first", () => {
  const ports = [{ name: "web", containerPort: 8080 }, { containerPort: 9090 }];
  const pod = {
    metadata: namespacedMeta({ name: "p" }),
    spec: { containers: [{ name: "c", ports }] },
    status: { podIP: "10.42.0.2" },
  };
  const address = (name: string) => podAddress(pod, parseProxyName(name, "pods"));
  expect(["p", "p:web", "p:9"].map(address)).toEqual(["10.42.0.2:8080", "10.42.0.2:8080", "10.42.0.2:9"]);
  expect(() => address("p:none")).toThrow("not found");
});

test("rejects the server's loopback addresses", () => {
  for (const address of [
    "127.0.0.1:80",
    "[::1]:80",
    "169.254.169.254:80",
    "0.0.0.0:80",
    "[fe80::1]:80",
    "[::ffff:127.0.0.1]:80",
  ]) {
    expect(() => checkProxyableAddress(address)).toThrow("address not allowed");
  }
  checkProxyableAddress("10.42.0.2:80");
  checkProxyableAddress("[fd00::2]:80");
});

describe("links in proxied responses", () => {
  const origin = { host: "api:6443", addresses: ["10.42.0.2:80"] };
  test.each([
    ["/a?b#c", `${own}/a?b#c`],
    ["a/b", "a/b"],
    ["http://10.42.0.2:80/x", `${own}/x`],
    ["https://api:6443/x", `${own}/x`],
    [`${own}/x`, `${own}/x`],
    ["https://elsewhere/x", "https://elsewhere/x"],
    ["//elsewhere/x", "//elsewhere/x"],
    ["mailto:a@b", "mailto:a@b"],
  ])("%s is rewritten to %s", (link, expected) => expect(rewriteProxiedUrl(own, link, origin)).toBe(expected));

  test("are rewritten only in HTML pages and redirects", async () => {
    const page = '<a href="/x">x</a><img src="y.png">';
    const headers = { "content-type": "text/html; charset=utf-8", location: "/next" };
    const shown = rewriteLinks(own, new Response(page, { headers }), origin);
    expect(await shown.text()).toBe(`<a href="${own}/x">x</a><img src="y.png">`);
    expect(shown.headers.get("location")).toBe(`${own}/next`);
    expect(await rewriteLinks(own, new Response(page), origin).text()).toBe(page);
  });
});
