/** The firewalls of a host that deny by default, and the commands that open ports in them. Pure. */
import * as v from "valibot";
import type { IpFamily } from "#lib/base/index.ts";

/** These names come from other software or from another node, and end up in a command for root. */
const nftName = v.pipe(v.string(), v.regex(/^[\w.-]{1,255}$/));

export const blockingFirewallSchema = v.variant("type", [
  v.object({ type: v.picklist(["ufw", "firewalld"]) }),
  v.object({ type: v.literal("iptables"), variant: v.picklist(["nft", "legacy"]) }),
  v.object({ type: v.literal("nftables"), family: v.picklist(["ip", "ip6", "inet"]), table: nftName, chain: nftName }),
]);

export type BlockingFirewall = v.InferOutput<typeof blockingFirewallSchema>;

export const hostFirewallSchema = v.object({
  family: v.optional(v.picklist(["IPv4", "IPv6"]), "IPv4"),
  firewalls: v.pipe(v.array(blockingFirewallSchema), v.minLength(1), v.maxLength(32)),
  /** The ranges of ports that each of the firewalls names in a rule that accepts. */
  named: v.array(v.array(v.tuple([v.number(), v.number()]))),
});

export type HostFirewall = v.InferOutput<typeof hostFirewallSchema>;

export interface PortsToOpen {
  readonly family: IpFamily;
  /** All ports have the same protocol. */
  readonly ports: readonly { readonly protocol: string; readonly number: number }[];
  /** The only address or CIDR that may reach the ports. Defaults to any address. */
  readonly from?: string;
}

export interface FirewallOpening {
  /** Their names, for a message. */
  readonly firewalls: string;
  /** For a shell. */
  readonly command: string;
}

export const firewallOpeningOf = (firewalls: readonly BlockingFirewall[], ports: PortsToOpen): FirewallOpening => ({
  firewalls: [...new Set(firewalls.map(nameOf))].join(" and "),
  command: firewalls.map((firewall) => commandOf(firewall, ports)).join(" && "),
});

function nameOf(firewall: BlockingFirewall): string {
  if (firewall.type === "nftables") return `the table ${firewall.family} ${firewall.table} of nftables`;
  return firewall.type === "iptables" ? `iptables-${firewall.variant}` : firewall.type;
}

function commandOf(firewall: BlockingFirewall, { family, ports, from }: PortsToOpen): string {
  const { protocol } = ports[0]!;
  const numbers = ports.map(({ number }) => number);
  const ip = family === "IPv4" ? "ip" : "ip6";
  switch (firewall.type) {
    case "ufw":
      return `ufw allow from ${from ?? "any"} to any port ${numbers.join()} proto ${protocol}`;
    case "firewalld": {
      const flags = numbers.map((number) =>
        from === undefined
          ? `--add-port=${number}/${protocol}`
          : `--add-rich-rule='rule family=${family.toLowerCase()} source address=${from} port port=${number} protocol=${protocol} accept'`,
      );
      const command = `firewall-cmd ${flags.join(" ")}`;
      return `${command} && ${command} --permanent`;
    }
    case "iptables":
      return `${ip}tables-${firewall.variant} -I INPUT ${from ? `-s ${from} ` : ""}-p ${protocol} -m multiport --dports ${numbers.join()} -j ACCEPT`;
    case "nftables": {
      const rule = `${from ? `${ip} saddr ${from} ` : ""}${protocol} dport { ${numbers.join(", ")} } accept`;
      return `nft 'insert rule ${firewall.family} ${firewall.table} ${firewall.chain} ${rule}'`;
    }
  }
}
