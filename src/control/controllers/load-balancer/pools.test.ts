import { describe, expect, test } from "bun:test";
import type { AddressPool } from "#api/index.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { chooseAnnouncers } from "./announcers.ts";
import { allocatePoolAddresses, parseAddressRange, usablePools } from "./pools.ts";

const pool = (name: string, createdAt: string, ...addresses: readonly string[]): AddressPool => ({
  metadata: liveMeta({ name, creationTimestamp: createdAt }),
  spec: { addresses },
});

describe("address pools", () => {
  test("the older of two overlapping pools is used, and reserved networks cannot be in a pool", () => {
    const pools = [
      pool("young", "2", "192.0.2.20-192.0.2.30", "198.51.100.1"),
      pool("old", "1", "192.0.2.0/27"),
      pool("pods", "3", "10.42.7.0/24"),
      pool("wrong", "4", "192.0.2.90-192.0.2.80"),
      pool("fine", "5", "2001:db8::1-2001:db8::f", "198.51.100.1"),
    ];
    const { ranges, reports } = usablePools(pools, new Map([["the addresses of pods", "10.42.0.0/16"]]));
    expect(Object.fromEntries([...reports].map(([name, { problem }]) => [name, problem?.message]))).toEqual({
      old: undefined,
      young: "192.0.2.20-192.0.2.30 overlaps with the pool old",
      pods: "10.42.7.0/24 overlaps with the addresses of pods",
      wrong: "192.0.2.90-192.0.2.80 is not a valid address, range or CIDR",
      fine: undefined,
    });
    expect(ranges).toHaveLength(3);
  });
});

/** `name age [=requested] [(held)]` → `name address` or `name: problem` */
function grant(...lines: readonly string[]): string[] {
  const claims = lines.map((line) => {
    const [, service = "", createdAt = "", requested, held] = /^(\w+) (\d)(?: =(\S+))?(?: \((.*)\))?$/.exec(line)!;
    return { service, createdAt, requested, held };
  });
  const grants = allocatePoolAddresses(
    claims,
    [parseAddressRange("192.0.2.1-192.0.2.4")!],
    claims.flatMap(({ service, held }) => (held ? [[held, service] as const] : [])),
    (address) => address === "192.0.2.2",
    () => "no key",
  );
  return claims.map(({ service }) => {
    const found = grants.get(service)!;
    return "address" in found ? `${service} ${found.address}` : `${service}: ${found.problem}`;
  });
}

test.each([
  ["free non-node addresses are assigned by Service age", ["b 2", "a 1"], ["b 192.0.2.3", "a 192.0.2.1"]],
  ["an address is kept", ["a 1", "b 2 (192.0.2.1)"], ["a 192.0.2.3", "b 192.0.2.1"]],
  ["a new request replaces the address", ["a 1 =192.0.2.4 (192.0.2.1)", "b 2"], ["a 192.0.2.4", "b 192.0.2.3"]],
  ["an address changes if it is no longer in a pool", ["a 1 (192.0.2.9)"], ["a 192.0.2.1"]],
  [
    "a requested address is not assigned if it is taken or outside the pools",
    ["a 1 (192.0.2.1)", "b 2 =192.0.2.1", "c 3 =192.0.2.9"],
    [
      "a 192.0.2.1",
      "b: the address 192.0.2.1 belongs to the Service a: no key",
      "c: the address 192.0.2.9 is not in any address pool",
    ],
  ],
  [
    "surplus Services get no address",
    ["a 1", "b 2", "c 3", "d 4"],
    ["a 192.0.2.1", "b 192.0.2.3", "c 192.0.2.4", "d: all address pools are exhausted"],
  ],
])("%s", (_name, claims, expected) => {
  expect(grant(...claims)).toEqual(expected);
});

test.each([
  [
    "addresses are spread over the nodes, each with a standby",
    [
      ["", "n1 n2 n3"],
      ["", "n1 n2 n3"],
    ],
    ["n1,n2", "n2,n3"],
  ],
  ["the announcer and the standby are kept", [["n3,n2", "n1 n2 n3"]], ["n3,n2"]],
  ["the standby takes over from the announcer", [["n3,n2", "n1 n2"]], ["n2,n1"]],
  ["a lost standby is replaced", [["n3,n2", "n1 n3"]], ["n3,n1"]],
  ["without candidates nothing changes", [["n3,n2", ""]], ["n3,n2"]],
  ["a single node has no standby", [["", "n1"]], ["n1"]],
] as const)("%s", (_name, claims, expected) => {
  const words = (text: string, by: string) => text.split(by).filter((word) => word !== "");
  const chosen = chooseAnnouncers(
    claims.map(([present, candidates], index) => ({
      service: String(index),
      present: words(present, ","),
      candidates: new Set(words(candidates, " ")),
    })),
  );
  expect([...chosen.values()].map((nodes) => nodes.join())).toEqual([...expected]);
});
