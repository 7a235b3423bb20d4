import { expect, test } from "bun:test";
import type { Pod, PodSpec } from "#api/types/core.v1.ts";
import { dnsConfigOf } from "./dns.ts";

const names = { clusterDns: ["10.43.0.10"], clusterDomain: "cluster.local" };
const machine = { servers: ["127.0.0.53"], searches: ["lan"], options: ["edns0"] };

const serversOf = (spec: Partial<PodSpec>, of = machine, cluster = names) =>
  dnsConfigOf({ metadata: { name: "a", namespace: "b" }, spec } as Pod, cluster, of).servers;

test("a pod with a network of its own gets no server on the loopback address of the machine", () => {
  expect(serversOf({ dnsPolicy: "Default" })).toEqual(["10.43.0.10"]);
  const both = { ...machine, servers: ["127.0.0.53", "192.0.2.1"] };
  expect(serversOf({ dnsPolicy: "Default" }, both)).toEqual(["192.0.2.1"]);
  expect(serversOf({}, both, { ...names, clusterDns: [] })).toEqual(["192.0.2.1"]);
});

test("a pod in the network of the machine uses the machine's servers, unless it asks for those of the cluster", () => {
  expect(serversOf({ hostNetwork: true })).toEqual(["127.0.0.53"]);
  expect(serversOf({ hostNetwork: true, dnsPolicy: "Default" })).toEqual(["127.0.0.53"]);
  expect(serversOf({ hostNetwork: true, dnsPolicy: "ClusterFirstWithHostNet" })).toEqual(["10.43.0.10"]);
});
