import { expect, test } from "bun:test";
import type { Pod, PodSpec } from "#api/types/core.v1.ts";
import { dnsConfigOf, omittedSearchDomains } from "./dns.ts";

const names = { clusterDns: ["10.43.0.10"], clusterDomain: "cluster.local" };
const machine = { servers: ["127.0.0.53"], searches: ["lan"], options: ["edns0"] };

const serversOf = (spec: Partial<PodSpec>, of = machine, cluster = names) =>
  dnsConfigOf({ metadata: { name: "a", namespace: "b" }, spec } as Pod, cluster, of).servers;

test("a pod without hostNetwork does not get the host's loopback name servers", () => {
  expect(serversOf({ dnsPolicy: "Default" })).toEqual(["10.43.0.10"]);
  const both = { ...machine, servers: ["127.0.0.53", "192.0.2.1"] };
  expect(serversOf({ dnsPolicy: "Default" }, both)).toEqual(["192.0.2.1"]);
  expect(serversOf({}, both, { ...names, clusterDns: [] })).toEqual(["192.0.2.1"]);
});

test("a hostNetwork pod uses the host's name servers, unless dnsPolicy is ClusterFirstWithHostNet", () => {
  expect(serversOf({ hostNetwork: true })).toEqual(["127.0.0.53"]);
  expect(serversOf({ hostNetwork: true, dnsPolicy: "Default" })).toEqual(["127.0.0.53"]);
  expect(serversOf({ hostNetwork: true, dnsPolicy: "ClusterFirstWithHostNet" })).toEqual(["10.43.0.10"]);
});

test("the host's search domains are truncated to fit musl's limit, after the pod's own domains", () => {
  const many = { ...machine, searches: Array.from({ length: 40 }, (_, index) => `site${index}.example.com`) };
  const pod = (spec: Partial<PodSpec>) => ({ metadata: { name: "a", namespace: "b" }, spec }) as Pod;
  const own = pod({ dnsConfig: { searches: ["own.example"] } });
  const cluster = ["b.svc.cluster.local", "svc.cluster.local", "cluster.local"];
  expect(dnsConfigOf(own, names, many).searches).toEqual([...cluster, ...many.searches.slice(0, 10), "own.example"]);
  expect(omittedSearchDomains(own, names, many)).toEqual(many.searches.slice(10));
  expect(dnsConfigOf(pod({ dnsPolicy: "Default" }), names, many).searches).toEqual(many.searches.slice(0, 32));
  expect(omittedSearchDomains(own, names, machine)).toEqual([]);
});
