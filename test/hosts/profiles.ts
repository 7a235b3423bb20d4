/** The hosts on which kubun must work. A new one is one row. */
import { expect } from "bun:test";
import { gatewayAddress } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import type { Host } from "./host.ts";
import { nameServerProfiles } from "./name-servers.ts";

type Step = string | ((host: Host) => Promise<unknown>);

export interface Profile {
  /** The machine is like this before the agent starts. A string is a shell script. */
  readonly before?: Step;
  /** Each of these happens while the application runs, which must then work again. */
  readonly changes?: readonly (Step | Fault)[];
  /** This script lists the rules of the firewall. They must be the same before the agent and after its removal. */
  readonly rules?: string;
  /** The firewall closes the ports of the machine, and pods must not get through to them. */
  readonly closesPorts?: boolean;
}

/** kubun cannot mend a Fault. `agent status` must name it, and the remedy must help. */
export interface Fault {
  readonly cause: Step;
  readonly problem: RegExp;
  readonly remedy: Step;
}

const handWrittenTable = `nft -f - <<END
flush ruleset
table inet filter {
  chain input { type filter hook input priority 0; policy drop; ct state established,related accept; iif lo accept; }
  chain forward { type filter hook forward priority 0; counter reject; }
}
END`;

const closedByIptables = (program: string) => `
  ${program} -A INPUT -i lo -j ACCEPT
  ${program} -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
  ${program} -A INPUT -j REJECT --reject-with icmp-host-prohibited
  ${program} -A FORWARD -j REJECT --reject-with icmp-host-prohibited`;

let stopWebServer: () => Promise<void>;

export const profiles: Readonly<Record<string, Profile>> = {
  "ufw, which is reloaded": {
    before: "ufw --force enable",
    changes: ["ufw reload"],
    rules: "iptables -S | sort",
    closesPorts: true,
  },
  "ufw, which comes later, also closes the way out, and then refuses pods by name": {
    changes: [
      "ufw default reject incoming; ufw default deny outgoing; ufw --force enable",
      {
        cause: "ufw route deny from 10.42.0.0/16",
        problem: /Pods of this node cannot reach each other/,
        remedy: "ufw route delete deny from 10.42.0.0/16",
      },
    ],
    closesPorts: true,
  },
  "firewalld, which is reloaded": {
    async before(host) {
      await host.sh("mkdir -p /run/dbus");
      host.serve("dbus-daemon --system --nofork --nopidfile");
      await eventually("D-Bus", () => host.sh("test -S /run/dbus/system_bus_socket"));
      host.serve("firewalld --nofork --nopid");
      await eventually("firewalld", () => host.sh("firewall-cmd --state"));
    },
    changes: ["firewall-cmd --reload"],
    rules: "firewall-cmd --zone=trusted --list-all",
    closesPorts: true,
  },
  "the rules of Docker, which come later": {
    changes: ["iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP"],
  },
  "rules of iptables that end with a rejection, and are flushed and loaded again": {
    before: closedByIptables("iptables"),
    changes: [`iptables -F; ${closedByIptables("iptables")}`],
    rules: "iptables -S",
    closesPorts: true,
  },
  "rules of iptables-legacy, which come later": { changes: [closedByIptables("iptables-legacy")], closesPorts: true },
  "a table of nftables, whose file flushes all rules": {
    before: handWrittenTable,
    changes: [handWrittenTable],
    rules: "nft --stateless list table inet filter",
    closesPorts: true,
  },
  "dnsmasq on port 53 of all addresses, and forwarding that is turned off": {
    async before(host) {
      host.serve("dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --no-resolv");
      await eventually("dnsmasq", () => host.sh("grep -q ':0035 ' /proc/net/tcp"));
    },
    changes: ["echo 0 > /proc/sys/net/ipv4/ip_forward"],
  },
  ...nameServerProfiles,
  "a web server that takes port 80 while nothing is routed": {
    changes: [
      {
        async cause(host) {
          const stdin = await host.node.must(["get", "ingress", "web", "-o", "json"]);
          await host.node.must(["delete", "ingress", "web"]);
          await eventually("a free port", () => host.sh("! grep -q ':0050 00000000:0000 0A' /proc/net/tcp"));
          stopWebServer = host.serve(`${process.execPath} -e 'Bun.serve({ port: 80, fetch: () => new Response() })'`);
          await eventually("the web server", () => host.sh("curl --silent --noproxy '*' http://127.0.0.1/"));
          await host.node.must(["create", "-f", "-"], { stdin: stdin.replace(/"resourceVersion": "\d+",/, "") });
          const https = () => host.sh("curl --silent --insecure --noproxy '*' https://127.0.0.1/");
          expect(await eventually("HTTPS", https)).toBe("hello\n");
        },
        problem: /:80: the port is taken by bun.*--http-port/,
        remedy: () => stopWebServer(),
      },
    ],
  },
  "a proxy in the environment, and no exceptions": {
    before: async (host) => (host.variables = ["HTTPS_PROXY=http://192.0.2.1:1", "NO_PROXY=", "no_proxy="]),
  },
  "a first card that leads nowhere, and a new address from DHCP": {
    before: `
      ip link set eth0 down; ip link set eth0 name eth1
      ip link add eth0 type veth peer name nat; ip address add 10.0.2.15/24 dev eth0
      for device in nat eth0 eth1; do ip link set $device up; done
      ip route add default via ${gatewayAddress}`,
    changes: [
      async (host) => {
        host.address = "192.168.78.77";
        await host.sh(`ip address flush dev eth1; ip address add ${host.address}/24 dev eth1`);
        await host.sh(`ip route add default via ${gatewayAddress}`);
      },
    ],
  },
};
