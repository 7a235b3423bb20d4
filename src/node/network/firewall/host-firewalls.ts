/**
 * Detects the host's firewalls, and keeps one IP family's pod traffic allowed in each
 * (docs/internals/networking.md#host-firewalls).
 */
import {
  type BlockingFirewall,
  type FirewallOpening,
  firewallOpeningOf,
  type PortsToOpen,
} from "#lib/firewall/index.ts";
import { type Diagnosis, errorMessage, type IpFamily, type Logger } from "#lib/base/index.ts";
import { NftSocket } from "#lib/netlink/index.ts";
import type { Firewall } from "./firewall.ts";
import { Firewalld, firewalldTable } from "./firewalld.ts";
import { hasLegacyTable, Iptables } from "./iptables.ts";
import { NftTable } from "./nftables.ts";
import type { PodTraffic } from "./plan.ts";

const tablesOfIptables: ReadonlySet<string> = new Set(["filter", "nat", "mangle", "raw", "security"]);

export class HostFirewalls {
  readonly #log: Logger;
  readonly #firewalld = new Firewalld();
  /** nf_tables firewalls need no check while the ruleset generation and the traffic match these. */
  #settled: { readonly generation: number; readonly traffic: PodTraffic } | undefined;

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Returns one problem for each firewall that could not be changed. */
  async admit(traffic: PodTraffic): Promise<readonly Diagnosis<"HostNetworkConflict">[]> {
    using socket = new NftSocket();
    const generation = socket.generation();
    const isSettled = this.#settled?.generation === generation && this.#settled.traffic === traffic;
    const problems: Diagnosis<"HostNetworkConflict">[] = [];
    for (const firewall of [
      ...(isSettled ? [] : firewallsOfNftables(traffic.podCidr.family, this.#firewalld)),
      ...legacyFirewallOf(traffic.podCidr.family),
    ]) {
      try {
        if (await firewall.admit(traffic)) this.#log.info(`pod traffic is admitted through ${firewall.name}`);
      } catch (error) {
        const detail = `kubun cannot allow pod traffic through ${firewall.name}: ${errorMessage(error)}`;
        problems.push({ code: "HostNetworkConflict", detail });
      }
    }
    this.#settled = problems.length === 0 ? { generation, traffic } : undefined;
    return problems;
  }

  /** Only logs failures, because a firewall that cannot be changed must not block the node's removal. */
  async withdraw(traffic: PodTraffic): Promise<void> {
    for (const firewall of [
      ...firewallsOfNftables(traffic.podCidr.family, this.#firewalld),
      ...legacyFirewallOf(traffic.podCidr.family),
    ]) {
      await firewall.withdraw(traffic).catch((error: unknown) => {
        this.#log.error(
          `failed to remove kubun's pod rules from ${firewall.name}: ${errorMessage(error)}. Reload that firewall to remove them`,
        );
      });
    }
  }
}

function firewallsOfNftables(ipFamily: IpFamily, firewalld: Firewalld): readonly Firewall[] {
  const iptables = new Iptables("nft");
  return ([ipFamily, "inet"] as const).flatMap((family) => {
    using socket = new NftSocket(family);
    const foreign = socket.chains().filter(({ table, hook }) => hook !== undefined && !table.startsWith("kub"));
    return [...Map.groupBy(foreign, ({ table }) => table)].flatMap(([table, chains]): Firewall | [] => {
      if (family === "inet" && table === firewalldTable) return firewalld;
      const isOfIptables =
        family !== "inet" &&
        tablesOfIptables.has(table) &&
        chains.every(({ name }) => name === name.toUpperCase()) &&
        iptables.programFor(ipFamily) !== undefined;
      if (isOfIptables) return table === "filter" ? withFallback(iptables, new NftTable(family, table)) : [];
      return new NftTable(family, table);
    });
  });
}

/**
 * Falls back to nf_tables only if iptables reports the `filter` table as incompatible, which means that `nft` wrote the
 * table. After any other error, iptables may still own the table, and iptables could no longer list the table if kubun
 * added native rules.
 */
function withFallback(iptables: Firewall, table: Firewall): Firewall {
  const either = <T>(call: (firewall: Firewall) => Promise<T>): Promise<T> =>
    call(iptables).catch((error: unknown) =>
      /incompatible|nftables rule|unsupported/i.test(errorMessage(error)) ? call(table) : Promise.reject(error),
    );
  return {
    name: iptables.name,
    admit: (traffic) => either((firewall) => firewall.admit(traffic)),
    withdraw: (traffic) => either((firewall) => firewall.withdraw(traffic)),
    findBlocking: (family) => either((firewall) => firewall.findBlocking(family)),
    mirrorInput: (published) => either((firewall) => firewall.mirrorInput(published)),
  };
}

/** If the iptables command is not installed, the table is almost always empty. */
export function legacyFirewallOf(family: IpFamily): readonly Firewall[] {
  const firewall = new Iptables("legacy");
  return hasLegacyTable(family, "filter") && firewall.programFor(family) !== undefined ? [firewall] : [];
}

export const firewallsOf = (family: IpFamily): readonly Firewall[] => [
  ...firewallsOfNftables(family, new Firewalld()),
  ...legacyFirewallOf(family),
];

/**
 * Returns the firewalls that block ports on this host, and the shell command that opens `ports` in those firewalls.
 * Returns undefined if no firewall blocks ports. Changes nothing.
 */
export async function findBlockingFirewalls(ports: PortsToOpen): Promise<FirewallOpening | undefined> {
  const firewalls = await listBlockingFirewalls(ports.family);
  return firewalls.length > 0 ? firewallOpeningOf(firewalls, ports) : undefined;
}

export async function listBlockingFirewalls(family: IpFamily): Promise<BlockingFirewall[]> {
  // A firewall that cannot be read is reported by `admit`.
  return (await Promise.all(firewallsOf(family).map((each) => each.findBlocking(family).catch(() => [])))).flat();
}
