import { expect, test } from "bun:test";
import { parseResolvConf } from "./resolv-conf.ts";

test("comments, duplicates and invalid addresses are skipped, and the last search list wins", () => {
  const text = `# nameserver 192.0.2.1
nameserver 192.0.2.53 ; the router
nameserver 192.0.2.53
nameserver router
  nameserver\tfe80::1%eth0\r
domain old.example
search LAN. . example.com # from DHCP
options edns0 trust-ad`;
  expect(parseResolvConf(text)).toEqual({
    servers: ["192.0.2.53", "fe80::1%eth0"],
    searches: ["lan", "example.com"],
    options: ["edns0", "trust-ad"],
  });
});
