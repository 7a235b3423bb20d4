/** Finds the firewalls of the machine, and keeps pod traffic of one IP family admitted in each (decision 0101). */
import { existsSync, readFileSync } from "node:fs";
import { errorMessage, type IpFamily, type Logger } from "#lib/base/index.ts";
import { NftSocket } from "#lib/netlink/index.ts";
import { type Firewall, ofFamily } from "./firewall.ts";
import { Firewalld, firewalldTable } from "./firewalld.ts";
import { Iptables } from "./iptables.ts";
import { NftTable } from "./nftables.ts";
import type { OwnPort, PodTraffic } from "./plan.ts";

const tablesOfIptables: ReadonlySet<string> = new Set(["filter", "nat", "mangle", "raw", "security"]);

export class HostFirewalls {
  readonly #log: Logger;
  readonly #firewalld = new Firewalld();
  /** While the generation of nf_tables and the traffic are these, its firewalls need no look. */
  #settled: { readonly generation: number; readonly traffic: PodTraffic } | undefined;

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Resolves with one sentence for each firewall that could not be changed. */
  async admit(traffic: PodTraffic): Promise<readonly string[]> {
    using socket = new NftSocket();
    const generation = socket.generation();
    const isSettled = this.#settled?.generation === generation && this.#settled.traffic === traffic;
    const problems: string[] = [];
    for (const firewall of [...(isSettled ? [] : this.#ofNftables(traffic)), ...legacyFirewallOf(traffic)]) {
      try {
        if (await firewall.admit(traffic)) this.#log.info(`pod traffic is admitted through ${firewall.name}`);
      } catch (error) {
        problems.push(`kubun cannot admit pod traffic through ${firewall.name}: ${errorMessage(error)}`);
      }
    }
    this.#settled = problems.length === 0 ? { generation, traffic } : undefined;
    return problems;
  }

  /** A firewall that cannot be changed is reported in the log, because it must not keep a node from being removed. */
  async withdraw(traffic: PodTraffic): Promise<void> {
    for (const firewall of [...this.#ofNftables(traffic), ...legacyFirewallOf(traffic)]) {
      await firewall.withdraw(traffic).catch((error: unknown) => {
        this.#log.warn(`rules for pods stay in ${firewall.name}: ${errorMessage(error)}`);
      });
    }
  }

  #ofNftables(traffic: PodTraffic): readonly Firewall[] {
    const iptables = new Iptables("nft");
    return ([traffic.podCidr.family, "inet"] as const).flatMap((family) => {
      using socket = new NftSocket(family);
      const foreign = socket.chains().filter(({ table, hook }) => hook !== undefined && !table.startsWith("kub"));
      return [...Map.groupBy(foreign, ({ table }) => table)].flatMap(([table, chains]): Firewall | [] => {
        if (family === "inet" && table === firewalldTable) return this.#firewalld;
        const isOfIptables =
          family !== "inet" &&
          tablesOfIptables.has(table) &&
          chains.every(({ name }) => name === name.toUpperCase()) &&
          iptables.programFor(traffic) !== undefined;
        if (isOfIptables) return table === "filter" ? withFallback(iptables, new NftTable(family, table)) : [];
        return new NftTable(family, table);
      });
    });
  }
}

/** iptables refuses a table `filter` that `nft` has written, although its chains have the usual names. */
const withFallback = (first: Firewall, second: Firewall): Firewall => ({
  name: first.name,
  admit: (traffic) => first.admit(traffic).catch(() => second.admit(traffic)),
  withdraw: (traffic) => first.withdraw(traffic).catch(() => second.withdraw(traffic)),
});

/** To read this file loads no table, unlike a call of the program. A table without the program is nearly always empty. */
function legacyFirewallOf(traffic: PodTraffic): readonly Firewall[] {
  const path = `/proc/thread-self/net/${ofFamily(traffic.podCidr.family, "ip_tables_names", "ip6_tables_names")}`;
  const firewall = new Iptables("legacy");
  const isLoaded = existsSync(path) && /^filter$/m.test(readFileSync(path, "utf8"));
  return isLoaded && firewall.programFor(traffic) !== undefined ? [firewall] : [];
}

/**
 * Returns the command with which an administrator opens a port of this machine to one address. Returns undefined if no
 * known firewall is in force.
 */
export function commandToOpen({ protocol, number }: OwnPort, from: string, family: IpFamily): string | undefined {
  using inet = new NftSocket("inet");
  using own = new NftSocket(family);
  if (inet.table(firewalldTable) !== undefined) {
    const source = `family=${ofFamily(family, "ipv4", "ipv6")} source address=${from}`;
    const add = `firewall-cmd --add-rich-rule='rule ${source} port port=${number} protocol=${protocol} accept'`;
    return `${add} && ${add} --permanent`;
  }
  const input = own.rules("filter", "INPUT").map(({ always }) => (typeof always === "object" ? always.jump : ""));
  if (input.some((chain) => chain.startsWith("ufw")))
    return `ufw allow from ${from} to any port ${number} proto ${protocol}`;
  if (!input.some((chain) => chain.startsWith("kub"))) return undefined;
  return `${ofFamily(family, "iptables", "ip6tables")} -I INPUT -s ${from} -p ${protocol} --dport ${number} -j ACCEPT`;
}
