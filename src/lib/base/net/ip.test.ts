import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  addressAt,
  canonicalIp,
  cidrContains,
  cidrContainsIpString,
  cidrOf,
  formatCidr,
  formatIp,
  formatIpBytes,
  ipBytes,
  isIp,
  joinHostPort,
  parseCidr,
  parseIp,
  splitHostPort,
} from "./ip.ts";

test("IP addresses round-trip through formatting and parsing", async () => {
  await fc.assert(fc.property(fc.ipV4(), (text) => expect(formatIp(parseIp(text)!)).toBe(text)));
  await fc.assert(
    fc.property(fc.ipV6(), (text) => {
      const address = parseIp(text)!;
      expect(parseIp(formatIp(address))).toEqual(address);
    }),
  );
});

test.each([
  ["0:0:0:0:0:0:0:0", "::"],
  ["1:0:0:2:0:0:0:3", "1:0:0:2::3"],
  ["1:0:0:2:0:0:3:4", "1::2:0:0:3:4"],
  ["1:0:2:3:4:5:6:7", "1:0:2:3:4:5:6:7"],
  ["2001:DB8::0A:1.2.3.4", "2001:db8::a:102:304"],
  ["0:0:10:0:0:10:0:0", "::10:0:0:10:0:0"],
  ["::ffff:102:304", "::ffff:1.2.3.4"],
])("%s is printed as %s, as Go prints it", (text, canonical) => expect(formatIp(parseIp(text)!)).toBe(canonical));

test.each([
  "1.2.3",
  "1.2.3.256",
  "01.2.3.4",
  "1.2.3.4.5",
  "1.2.3.4 ",
  "::1::",
  "1::2::3",
  "g::",
  "12345::",
  "",
  "1:2:3:4:5:6:7",
  ":::1",
  "::1.2.3.4:1",
  "fe80::1%eth0",
])("%p is rejected as an IP address", (text) => expect(isIp(text)).toBe(false));

test("a CIDR block contains exactly its own addresses", () => {
  const block = parseCidr("10.42.0.0/16")!;
  expect(cidrContains(block, parseIp("10.42.255.255")!)).toBe(true);
  expect(cidrContains(block, parseIp("10.43.0.0")!)).toBe(false);
  expect(cidrContains(parseCidr("::/0")!, parseIp("10.43.0.0")!)).toBe(false);
  expect(cidrContains(parseCidr("0.0.0.0/0")!, parseIp("10.43.0.0")!)).toBe(true);
  for (const text of ["10.0.0.0/33", "10.0.0.0", "::/129", "10.0.0.0/08", "x/8"])
    expect(parseCidr(text)).toBeUndefined();
});

test("addresses convert between bytes and canonical text", async () => {
  const address = fc.oneof(fc.ipV4(), fc.ipV6());
  await fc.assert(fc.property(address, (text) => expect(formatIpBytes(ipBytes(text))).toBe(canonicalIp(text)!)));
});

test.each([
  ["10.42.7.9/16", "10.42.0.0/16", "10.42.0.10", "10.43.0.0"],
  ["FD00:43::7:9/112", "fd00:43::7:0/112", "fd00:43::7:a", "fd00:43::8:0"],
])("the CIDR %s is normalized to %s", (text, network, tenth, outside) => {
  const block = cidrOf(text);
  expect([formatCidr(block), addressAt(block, 10)]).toEqual([network, tenth]);
  expect([tenth, outside, "x"].map((each) => cidrContainsIpString(block, each))).toEqual([true, false, false]);
});

test("IPv6 addresses are bracketed in host:port strings", () => {
  for (const host of ["192.0.2.1", "2001:db8::1", "example.com"]) {
    expect(splitHostPort(joinHostPort(host, 80))).toEqual({ host, port: "80" });
    expect(splitHostPort(host)).toEqual({ host, port: undefined });
  }
  expect(joinHostPort("::1", 80)).toBe("[::1]:80");
  expect(splitHostPort("[::1]")).toEqual({ host: "::1", port: undefined });
});
