import { existsSync, readFileSync } from "node:fs";
import { formatIpBytes } from "#lib/base/index.ts";

/** Returns all addresses of this machine. It reads procfs, because the confined HTTP proxy cannot open a netlink socket. */
export function localAddresses(): readonly string[] {
  const ipv4 = readTable("fib_trie").matchAll(/\|-- (\S+)\n(?: +\/.*\n)*? +\/32 host LOCAL/g);
  const ipv6 = readTable("if_inet6").matchAll(/^[0-9a-f]{32}/gm);
  return [
    ...Array.from(ipv4, ([, address]) => address!),
    ...Array.from(ipv6, ([hex]) => formatIpBytes(Uint8Array.fromHex(hex))),
  ];
}

/** A kernel without IPv6 lacks the table of that family. */
function readTable(name: string): string {
  const path = `/proc/self/net/${name}`;
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}
