import { isIp } from "#lib/base/index.ts";
/** Parses /etc/resolv.conf (resolv.conf(5)). */

/** Returns name servers in order, without those in `skip`; at most three, as resolvers have it. */
export function nameServers(text: string, skip: ReadonlySet<string>): string[] {
  const servers = text.split("\n").flatMap((line) => {
    const [keyword, address = ""] = line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/);
    return keyword === "nameserver" && (isIp(address) || address.includes(":")) ? [address] : [];
  });
  return [...new Set(servers)].filter((server) => !skip.has(server)).slice(0, 3);
}
