import { cidrOf } from "#lib/base/index.ts";
import { describe, expect, test } from "bun:test";
import {
  aliasesAnnotation,
  type LiveObject,
  networkNamesAnnotation,
  networksAnnotation,
  preferReadyAnnotation,
  virtualIpAnnotation,
} from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { systemClock } from "#lib/base/io.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { notReady, service, slice } from "#test/netns/objects.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { resolveName, type Zone } from "./answers.ts";
import { recordTypes } from "./wire.ts";
import { createClusterDnsZone } from "./zone.ts";

const services = new MemoryInformer<Service>().put(
  service("web", "10.43.0.80", [
    { name: "http", port: 80 },
    { name: "https", port: 443 },
  ]),
  service("db", "None", [{ name: "sql", port: 5432 }]),
  service("empty", "None", [{ port: 1 }]),
  service("away", "", [], { type: "ExternalName", externalName: "Example.COM.", clusterIPs: [] }),
  service("dual", "fd00::1", [{ port: 80 }], { clusterIPs: ["fd00::1", "10.43.0.99"] }),
);
const endpointSlices = new MemoryInformer<EndpointSlice>().put(
  slice("web", ["10.42.0.5"], [{ name: "http", port: 8080 }]),
  slice(
    "db",
    [
      { address: "10.42.0.7", hostname: "db-0" },
      { address: "10.42.1.8", hostname: "db-1" },
      { address: "10.42.1.9", hostname: "db-2", conditions: notReady },
      "10.42.2.10",
    ],
    [{ name: "sql", port: 5432 }],
  ),
  slice("db", ["fd00::7"], [{ name: "sql", port: 5432 }], { suffix: "v6", addressType: "IPv6" }),
);
const aliased = service("my-db", "None", [], { publishNotReadyAddresses: true });
const annotations = { [aliasesAnnotation]: "my_db,db.internal,web", [preferReadyAnnotation]: "true" };
services.put({ ...aliased, metadata: { ...aliased.metadata, annotations } });
const serving = (address: string, isServing: boolean) => ({ address, conditions: { ready: true, serving: isServing } });
endpointSlices.put(slice("my-db", [serving("10.42.3.1", false), serving("10.42.3.2", true)], []));
const zone = createClusterDnsZone({
  clock: systemClock,
  services,
  endpointSlices,
  domain: "cluster.local",
  address: "10.43.0.10",
  networks: [cidrOf("10.42.0.0/16"), cidrOf("10.43.0.0/16"), cidrOf("fd00::/64")],
});

/** Formats the answer as its code, its records, then additional records after `+`, and `soa` if the SOA is included. */
function ask(name: string, type: keyof typeof recordTypes): string {
  const resolution = resolveName({ name, type: recordTypes[type] }, zone);
  if (resolution.type === "forward") return "forward";
  if (resolution.type === "alias") return `alias ${resolution.target}`;
  const text = (record: object): string =>
    Object.entries(record)
      .filter(([key]) => !["ttl", "serial", "minimumTtl"].includes(key))
      .map(([, value]) => value)
      .join(" ");
  return [
    resolution.code,
    ...resolution.answers.map(text),
    ...(resolution.additional ?? []).map((each) => `+ ${text(each)}`),
    ...(resolution.authority?.some((each) => each.type === "SOA") === true ? ["soa"] : []),
  ].join("\n");
}

describe("cluster names", () => {
  /** The reverse zone of fd00::/124. */
  const ip6Arpa = `${"0.".repeat(29)}d.f.ip6.arpa`;
  const table: [string, keyof typeof recordTypes, string][] = [
    ["web.default.svc.cluster.local", "A", "NOERROR\nweb.default.svc.cluster.local A 10.43.0.80"],
    ["web.default.svc.cluster.local", "AAAA", "NOERROR\nsoa"],
    ["web.default.svc.cluster.local", "TXT", "NOERROR\nsoa"],
    ["dual.default.svc.cluster.local", "A", "NOERROR\ndual.default.svc.cluster.local A 10.43.0.99"],
    ["nope.default.svc.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["web.other.svc.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["www.example.com.default.svc.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["www.example.com.svc.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["www.example.com.cluster.local", "AAAA", "NXDOMAIN\nsoa"],
    ["default.svc.cluster.local", "A", "NOERROR\nsoa"],
    ["other.svc.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["svc.cluster.local", "A", "NOERROR\nsoa"],
    ["pod.cluster.local", "A", "NOERROR\nsoa"],
    ["cluster.local", "SOA", "NOERROR\ncluster.local SOA ns.dns.cluster.local hostmaster.cluster.local"],
    ["cluster.local", "NS", "NOERROR\ncluster.local NS ns.dns.cluster.local"],
    ["cluster.local", "A", "NOERROR\nsoa"],
    ["ns.dns.cluster.local", "A", "NOERROR\nns.dns.cluster.local A 10.43.0.10"],
    ["dns-version.cluster.local", "TXT", "NOERROR\ndns-version.cluster.local TXT 1.1.0"],
    ["10-42-0-5.default.pod.cluster.local", "A", "NOERROR\n10-42-0-5.default.pod.cluster.local A 10.42.0.5"],
    ["10-42-0-500.default.pod.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["a.10-42-0-5.default.pod.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["away.default.svc.cluster.local", "A", "alias example.com"],
    ["x.away.default.svc.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["empty.default.svc.cluster.local", "A", "NOERROR\nsoa"],
    [
      "db.default.svc.cluster.local",
      "A",
      "NOERROR\ndb.default.svc.cluster.local A 10.42.0.7\ndb.default.svc.cluster.local A 10.42.1.8\ndb.default.svc.cluster.local A 10.42.2.10",
    ],
    ["db-1.db.default.svc.cluster.local", "A", "NOERROR\ndb-1.db.default.svc.cluster.local A 10.42.1.8"],
    ["db-1.db.default.svc.cluster.local", "AAAA", "NOERROR\nsoa"],
    ["db-2.db.default.svc.cluster.local", "A", "NXDOMAIN\nsoa"],
    ["10-42-2-10.db.default.svc.cluster.local", "A", "NOERROR\n10-42-2-10.db.default.svc.cluster.local A 10.42.2.10"],
    ["10-42-0-5.web.default.svc.cluster.local", "A", "NXDOMAIN\nsoa"],
    [
      "_https._tcp.web.default.svc.cluster.local",
      "SRV",
      "NOERROR\n_https._tcp.web.default.svc.cluster.local SRV 0 100 443 web.default.svc.cluster.local\n+ web.default.svc.cluster.local A 10.43.0.80",
    ],
    ["_https._udp.web.default.svc.cluster.local", "SRV", "NXDOMAIN\nsoa"],
    ["https.tcp.web.default.svc.cluster.local", "SRV", "NXDOMAIN\nsoa"],
    ["_https._tcp.web.default.svc.cluster.local", "A", "NOERROR\nsoa"],
    [
      "_sql._tcp.db.default.svc.cluster.local",
      "SRV",
      [
        "NOERROR",
        "_sql._tcp.db.default.svc.cluster.local SRV 0 25 5432 db-0.db.default.svc.cluster.local",
        "_sql._tcp.db.default.svc.cluster.local SRV 0 25 5432 db-1.db.default.svc.cluster.local",
        "_sql._tcp.db.default.svc.cluster.local SRV 0 25 5432 10-42-2-10.db.default.svc.cluster.local",
        "_sql._tcp.db.default.svc.cluster.local SRV 0 25 5432 fd00--7.db.default.svc.cluster.local",
        "+ db-0.db.default.svc.cluster.local A 10.42.0.7",
        "+ db-1.db.default.svc.cluster.local A 10.42.1.8",
        "+ 10-42-2-10.db.default.svc.cluster.local A 10.42.2.10",
        "+ fd00--7.db.default.svc.cluster.local AAAA fd00::7",
      ].join("\n"),
    ],
    ["80.0.43.10.in-addr.arpa", "PTR", "NOERROR\n80.0.43.10.in-addr.arpa PTR web.default.svc.cluster.local"],
    ["7.0.42.10.in-addr.arpa", "PTR", "NOERROR\n7.0.42.10.in-addr.arpa PTR db-0.db.default.svc.cluster.local"],
    ["5.0.42.10.in-addr.arpa", "PTR", "NXDOMAIN\nsoa"],
    ["1.1.168.192.in-addr.arpa", "PTR", "forward"],
    ["dual.default.svc.cluster.local", "AAAA", "NOERROR\ndual.default.svc.cluster.local AAAA fd00::1"],
    ["fd00--7.db.default.svc.cluster.local", "AAAA", "NOERROR\nfd00--7.db.default.svc.cluster.local AAAA fd00::7"],
    ["fd00--5.default.pod.cluster.local", "AAAA", "NOERROR\nfd00--5.default.pod.cluster.local AAAA fd00::5"],
    [
      "dual.default.svc.cluster.local",
      "SRV",
      [
        "NOERROR",
        "dual.default.svc.cluster.local SRV 0 100 80 dual.default.svc.cluster.local",
        "+ dual.default.svc.cluster.local AAAA fd00::1",
        "+ dual.default.svc.cluster.local A 10.43.0.99",
      ].join("\n"),
    ],
    [`1.${ip6Arpa}`, "PTR", `NOERROR\n1.${ip6Arpa} PTR dual.default.svc.cluster.local`],
    [`7.${ip6Arpa}`, "PTR", `NOERROR\n7.${ip6Arpa} PTR fd00--7.db.default.svc.cluster.local`],
    [`8.${ip6Arpa}`, "PTR", "NXDOMAIN\nsoa"],
    [`x.${ip6Arpa}`, "PTR", "forward"],
    [ip6Arpa, "PTR", "forward"],
    ["example.com", "A", "forward"],
    ["xcluster.local", "A", "forward"],
    ["", "NS", "forward"],
  ];
  test.each(table)("answers the query %s %s", (name, type, expected) => {
    expect(ask(name, type)).toBe(expected);
  });
});

test("an alias resolves to ready pods, only in its namespace, and never shadows a Service", () => {
  for (const alias of ["my_db", "db.internal"]) {
    expect(ask(`${alias}.default.svc.cluster.local`, "A")).toMatch(/^NOERROR\n[^\n]* 10.42.3.2$/);
  }
  expect(ask("my_db.other.svc.cluster.local", "A")).toStartWith("NXDOMAIN");
  expect(ask("web.default.svc.cluster.local", "A")).toEndWith("10.43.0.80");
});

describe("Docker-compatible service names", () => {
  const inNamespace = <T extends Service | EndpointSlice>(namespace: string, object: T, annotations = {}): T => ({
    ...object,
    metadata: { ...object.metadata, namespace, annotations },
  });
  const options = {
    clock: systemClock,
    services: new MemoryInformer<Service>().put(
      inNamespace("shop", service("app", "None", []), {
        [virtualIpAnnotation]: "app--vip",
        [aliasesAnnotation]: "my_app",
        [networkNamesAnnotation]: "proxy/app,proxy/db,other/secret",
      }),
      inNamespace("shop", service("app--vip", "10.43.0.7", [{ port: 9 }])),
      inNamespace("edge", service("db", "10.43.0.8", [{}]), { [networksAnnotation]: "proxy" }),
      inNamespace("intruder", service("own", "10.43.0.9", [{}]), {
        [networksAnnotation]: "proxy",
        [networkNamesAnnotation]: "proxy/app,proxy/bank",
      }),
    ),
    namespaces: new MemoryInformer<LiveObject>().put(
      ...["shop", "edge"].map((name) => ({
        metadata: namespacedMeta({ name, namespace: "", labels: { "network.compose.kubun.dev/proxy": "true" } }),
      })),
    ),
    endpointSlices: new MemoryInformer<EndpointSlice>().put(
      inNamespace("shop", slice("app", ["10.42.0.5", "10.42.0.6"], [])),
    ),
    domain: "cluster.local",
    address: "10.43.0.10",
    networks: [],
  };
  const withProxy = createClusterDnsZone(options);
  const addressesOf = (name: string, of: Zone = withProxy) => {
    const found = resolveName({ name: `${name}.svc.cluster.local`, type: recordTypes.A }, of);
    return found.type === "answer" ? found.answers.flatMap((each) => (each.type === "A" ? each.address : [])) : found;
  };

  test.each([
    ["app.shop", ["10.43.0.7"]],
    ["my_app.shop", ["10.43.0.7"]],
    ["tasks.app.shop", ["10.42.0.5", "10.42.0.6"]],
    ["tasks.my_app.shop", ["10.42.0.5", "10.42.0.6"]],
    ["app.edge", ["10.43.0.7"]],
    ["db.edge", ["10.43.0.8"]],
    ["my_app.edge", []],
    ["secret.edge", []],
    ["app.unrelated", []],
    ["app.intruder", []],
    ["bank.edge", []],
  ])("%s resolves to %j", (name, addresses) => expect(addressesOf(name)).toEqual(addresses));

  test("a node without virtual IP support returns pod IPs", () => {
    expect(addressesOf("app.shop", { ...withProxy, hasVirtualIps: false })).toEqual(["10.42.0.5", "10.42.0.6"]);
  });
});

test("the SRV answer for a Service with very many ports is bounded", () => {
  const ports = Array.from({ length: 3_000 }, (_, index) => ({ name: `p${index}`, port: index + 1 }));
  const large = createClusterDnsZone({
    clock: systemClock,
    services: new MemoryInformer<Service>().put(service("ip", "10.43.0.7", ports), service("headless", "None", ports)),
    endpointSlices: new MemoryInformer<EndpointSlice>().put(slice("headless", ["10.42.0.5", "10.42.0.6"], ports)),
    domain: "cluster.local",
    address: "10.43.0.10",
    networks: [],
  });
  for (const name of ["ip", "headless"]) {
    const answer = resolveName({ name: `${name}.default.svc.cluster.local`, type: recordTypes.SRV }, large);
    expect(answer.type === "answer" && answer.answers.length).toBe(1_000);
  }
});
