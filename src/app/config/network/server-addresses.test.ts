import { expect, test } from "bun:test";
import { withNewAddresses } from "./server-addresses.ts";

const servers = [2, 3].map((number) => ({ name: `m${number}`, address: `10.0.0.${number}`, port: 6443 }));
const moved = (addresses: Record<string, string>) => withNewAddresses(servers, { ownName: "m1", addresses });

test("only the specified servers' addresses are updated", () => {
  expect(moved({ m1: "10.1.0.1", m3: "10.1.0.3" })).toEqual([
    servers[0]!,
    { ...servers[1]!, address: "10.1.0.3", advertised: { address: "10.0.0.3", port: 6443 } },
  ]);
});

test("an invalid name or address is rejected", () => {
  expect(() => moved({ m4: "10.1.0.4" })).toThrow("this node knows no server called m4; it knows m2, m3");
  expect(() => moved({ m2: "10.1.0.2:6443" })).toThrow("m2=10.1.0.2:6443 is not an IP address");
  expect(() => moved({ m2: "0.0.0.0" })).toThrow("is a wildcard address");
  expect(() => moved({ m2: "127.0.0.1" })).toThrow("is a loopback address");
  expect(() => moved({ m1: "10.1.0.1", m2: "10.1.0.1" })).toThrow("m1 and m2 cannot both have");
});
