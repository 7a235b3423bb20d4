/** Parses /etc/resolv.conf (resolv.conf(5)). */
import { isIp } from "./ip.ts";

export interface ResolvConf {
  /** An IPv6 address may include a zone, as in `fe80::1%eth0`. */
  readonly servers: readonly string[];
  /** Search domains, in lowercase and without the trailing dot. */
  readonly searches: readonly string[];
  readonly options: readonly string[];
}

/** Skips lines that a resolver would not understand. */
export function parseResolvConf(text: string): ResolvConf {
  const servers = new Set<string>();
  let searches: string[] = [];
  const options: string[] = [];
  for (const line of text.split("\n")) {
    const [keyword, ...values] = line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/);
    if (keyword === "nameserver" && isIp(values[0]?.split("%")[0] ?? "")) servers.add(values[0]!);
    if (keyword === "search" || keyword === "domain") searches = values.map(canonicalDomain).filter(Boolean);
    if (keyword === "options") options.push(...values);
  }
  return { servers: [...servers], searches, options };
}

/** Returns the name in lowercase and without the trailing dot. The root domain is the empty string. */
export const canonicalDomain = (name: string): string => name.toLowerCase().replace(/\.$/, "");
