import { expect, test } from "bun:test";
import { KindTester, ago, minute } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { endpointSlices } from "./endpointslice.ts";

const check = new KindTester(endpointSlices, {
  metadata: { name: "web-abc", namespace: "default", creationTimestamp: ago(9 * minute + 59_000) },
  addressType: "IPv4",
  endpoints: [{ addresses: ["10.42.0.5"], conditions: { ready: true }, nodeName: "n1" }],
  ports: [{ port: 80 }],
});
const loopback = "may not be in the loopback range (127.0.0.0/8, ::1/128)";

test("is valid and gets defaults for ports", () => {
  expect(check.create()).toEqual([]);
  expect(check.created().ports).toEqual([{ name: "", port: 80, protocol: "TCP" }]);
});

test.each<readonly [string, (slice: UntypedJson) => void, readonly string[]]>([
  ["no type", (slice) => delete slice.addressType, ["addressType: Required value"]],
  [
    "an unknown type",
    (slice) => (slice.addressType = "IP"),
    ['addressType: Unsupported value: "IP": supported values: "FQDN", "IPv4", "IPv6"'],
  ],
  [
    "no address",
    (slice) => (slice.endpoints[0].addresses = []),
    ["endpoints[0].addresses: Required value: must contain at least 1 address"],
  ],
  [
    "addresses of another family",
    (slice) => (slice.endpoints[0].addresses = ["fd00::1"]),
    ['endpoints[0].addresses[0]: Invalid value: "fd00::1": must be a valid IPv4 address'],
  ],
  [
    "here",
    (slice) => (slice.endpoints[0].addresses = ["127.0.0.1"]),
    [`endpoints[0].addresses[0]: Invalid value: "127.0.0.1": ${loopback}`],
  ],
  [
    "nowhere",
    (slice) => (slice.endpoints[0].addresses = ["0.0.0.0"]),
    ['endpoints[0].addresses[0]: Invalid value: "0.0.0.0": may not be unspecified (0.0.0.0)'],
  ],
  [
    "an FQDN with a single label",
    (slice) => Object.assign(slice, { addressType: "FQDN", endpoints: [{ addresses: ["localhost"] }] }),
    [
      'endpoints[0].addresses[0]: Invalid value: "localhost": should be a domain with at least two segments separated by dots',
    ],
  ],
  [
    "repeated port names",
    (slice) => (slice.ports = [{ port: 80 }, { port: 81 }]),
    ['ports[1].name: Duplicate value: ""'],
  ],
  [
    "an unknown protocol",
    (slice) => (slice.ports[0].protocol = "QUIC"),
    ['ports[0].protocol: Unsupported value: "QUIC": supported values: "SCTP", "TCP", "UDP"'],
  ],
  [
    "too many endpoints",
    (slice) => (slice.endpoints = Array.from({ length: 1001 }, () => ({ addresses: ["10.0.0.1"] }))),
    ["endpoints: Too many: 1001: must have at most 1000 items"],
  ],
  [
    "a repeated zone",
    (slice) => (slice.endpoints[0].hints = { forZones: [{ name: "a" }, { name: "a" }] }),
    ['endpoints[0].hints.forZones[1]: Duplicate value: "a"'],
  ],
])("is rejected with %s", (_, change, expected) => {
  expect(check.create(change)).toEqual([...expected]);
});

test("addressType is immutable", () => {
  expect(check.update((slice) => Object.assign(slice, { addressType: "IPv6", endpoints: [] }))).toEqual([
    'addressType: Invalid value: "IPv6": field is immutable',
  ]);
});

test("the table row shows at most three ports and three addresses", () => {
  const slice = check.created((each) => {
    each.endpoints = ["1", "2", "3", "4"].map((last) => ({ addresses: [`10.42.0.${last}`] }));
    each.ports = [{ port: 80 }, { name: "any" }];
  });
  expect(check.row(slice)).toEqual({
    Name: "web-abc",
    AddressType: "IPv4",
    Ports: "80,any",
    Endpoints: "10.42.0.1,10.42.0.2,10.42.0.3 + 1 more...",
    Age: "9m59s",
  });
  expect(check.row({ metadata: {} })).toMatchObject({ Ports: "<unset>", Endpoints: "<unset>" });
});
