/** The hosts that kubun must work on, one per row. */
import { expect } from "bun:test";
import { gatewayAddress } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import type { Host, Stop } from "./host.ts";
import { nameServerProfiles } from "./name-servers.ts";
import { leaseAddress, startDocker, startFirewalld, startNginx } from "./programs.ts";
import { inheritanceProfiles } from "./inheritance.ts";

type Step = string | ((host: Host) => Promise<unknown>);

export interface HostProfile {
  /** Prepares the host before the agent starts. A string is a shell script. */
  readonly before?: Step;
  /** Runs after the agent starts, before the application is deployed. */
  readonly afterStart?: Step;
  /** Applied in turn while the application runs. It must recover after each one. */
  readonly changes?: readonly (Step | HostFault)[];
  /** A script that lists the firewall rules. They must be the same before the agent starts and after it is removed. */
  readonly rules?: string;
  /** Whether the firewall closes the host's ports, which pods must then be unable to reach. */
  readonly closesPorts?: boolean;
}

/** A fault that kubun cannot fix. `agent status` must report it, and the suggested remedy must work. */
export interface HostFault {
  readonly cause: Step;
  readonly problem: RegExp;
  /** By default, the test runs the command that the problem prints. */
  readonly remedy?: Step;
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

const deviceOfPod = "$(ip -o route show 10.42.0.2 | cut -d ' ' -f 3)";

/** Set by a fault's cause, so that its remedy can stop the process that it started. */
let stopProgram: Stop;

export const hostProfiles: Readonly<Record<string, HostProfile>> = {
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
        problem: /Pods on this node cannot reach each other/,
        remedy: "ufw route delete deny from 10.42.0.0/16",
      },
      {
        cause: "ufw deny from 10.42.0.0/16",
        problem: /Pods get no answer from the cluster DNS/,
        remedy: "ufw delete deny from 10.42.0.0/16",
      },
    ],
    closesPorts: true,
  },
  "firewalld, which is reloaded": {
    before: startFirewalld,
    changes: ["firewall-cmd --reload"],
    rules: "firewall-cmd --zone=trusted --list-all",
    closesPorts: true,
  },
  "Docker, which is there first, is stopped, and comes back to a machine that forwards nothing": {
    async before(host) {
      await host.sh("echo 0 > /proc/sys/net/ipv4/ip_forward");
      stopProgram = await startDocker(host);
      expect(await host.sh("iptables -S")).toContain("-P FORWARD DROP");
    },
    changes: [
      async (host) => {
        await stopProgram();
        await host.sh("iptables -F; iptables -X");
        await startDocker(host);
      },
    ],
  },
  "rules of iptables that end with a rejection, and are flushed and loaded again": {
    before: closedByIptables("iptables"),
    changes: [`iptables -F; ${closedByIptables("iptables")}`],
    rules: "iptables -S",
    closesPorts: true,
  },
  "rules in the shape of CSF, and then one that keeps the machine from its pods": {
    before: `
      iptables -N LOGDROP; iptables -A LOGDROP -j DROP
      for chain in INPUT OUTPUT; do iptables -A $chain -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT; done
      iptables -A INPUT ! -i lo -j LOGDROP; iptables -A OUTPUT ! -o lo -j LOGDROP; iptables -P FORWARD DROP`,
    changes: [
      {
        cause: "iptables -I OUTPUT -d 10.42.0.0/16 -m conntrack --ctstate NEW -j DROP",
        problem: /This machine and its own pods cannot exchange packets/,
        remedy: "iptables -D OUTPUT 1",
      },
    ],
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
  "nginx, which takes port 80 while nothing is routed, and later gets it by a redirection": {
    changes: [
      {
        async cause(host) {
          const stdin = await host.node.must(["get", "ingress", "web", "-o", "json"]);
          await host.node.must(["delete", "ingress", "web"]);
          await eventually("a free port", () => host.sh("! grep -q ':0050 00000000:0000 0A' /proc/net/tcp"));
          stopProgram = await startNginx(host, 80);
          await host.node.must(["create", "-f", "-"], { stdin: stdin.replace(/"resourceVersion": "\d+",/, "") });
          const https = () => host.sh("curl --silent --insecure --noproxy '*' https://127.0.0.1/");
          expect(await eventually("HTTPS", https)).toBe("hello\n");
        },
        problem: /:80: the port is taken by nginx.*--http-port/,
        remedy: () => stopProgram(),
      },
      {
        async cause(host) {
          await startNginx(host, 8080);
          await host.sh(
            "iptables -t nat -A PREROUTING -p tcp -d 192.168.78.1 --dport 80 -j DNAT --to 192.168.78.1:8080",
          );
        },
        problem: /Something other than the HTTP proxy answers at 192.168.78.1:80/,
        remedy: "iptables -t nat -F PREROUTING",
      },
      {
        cause: "iptables -t nat -A PREROUTING -p tcp -d 192.168.78.1 --dport 443 -j DNAT --to 192.168.78.1:6443",
        problem: /Something other than the HTTP proxy answers at 192.168.78.1:443/,
        remedy: "iptables -t nat -F PREROUTING",
      },
    ],
  },
  ...inheritanceProfiles,
  "a proxy in the environment, and no exceptions": {
    before: async (host) => (host.variables = ["HTTPS_PROXY=http://192.0.2.1:1", "NO_PROXY=", "no_proxy="]),
  },
  "a DHCP client, which gets its first address after the start of the node, and later another one": {
    before: "ip address flush dev eth0",
    afterStart: (host) => leaseAddress(host, "192.168.78.61"),
    changes: [(host) => leaseAddress(host, "192.168.78.62")],
  },
  "a network manager that removes routes, addresses and forwarding, lowers the MTU, and starts VPNs": {
    changes: [
      "ip route flush root 10.42.0.0/16; ip address delete 10.42.0.1/32 dev lo; echo 0 > /proc/sys/net/ipv4/conf/eth0/forwarding",
      async (host) => {
        await host.sh("ip link set eth0 mtu 1300");
        await eventually("the MTU in the pod", async () => /mtu 1300/.test(await host.inPod("ip link show eth0")));
      },
      `ip link set ${deviceOfPod} address 02:00:00:00:00:07`,
      {
        cause: `ip route add ${gatewayAddress} dev ${deviceOfPod}`,
        problem: /Other software routes packets for 192.168.78.254\/32 into the device of a pod/,
      },
      {
        cause: `
          ip link add vpn0 type veth peer name vpn1; ip link set vpn0 up; ip link set vpn1 up
          ip route add 10.0.0.0/8 dev vpn0 table 52; ip rule add priority 5270 lookup 52`,
        problem: /Another program's routing rule sends their packets to vpn0/,
      },
      {
        cause: "ip address add 10.42.9.7/24 dev vpn0",
        problem: /vpn0 has the address 10.42.9.7, which is in the cluster's range/,
        remedy: "ip address delete 10.42.9.7/24 dev vpn0; ip address add 172.30.9.7/24 dev vpn0",
      },
    ],
  },
  "a disk that stalls": {
    changes: [
      {
        async cause(host) {
          const delay = "-e trace=fdatasync -e inject=fdatasync:delay_enter=2500ms:when=1+3";
          stopProgram = host.serve(`strace -qq -f -o /dev/null ${delay} -p ${host.node.agent!.pid}`);
        },
        problem: /the disk of \S+ has stalled repeatedly, the last time for \d+ s/,
        async remedy(host) {
          await stopProgram();
          const metrics = await host.node.must(["get", "--raw", "/metrics"]);
          expect(metrics).toMatch(/^etcd_disk_wal_fsync_duration_seconds_count [1-9]/m);
          // Restart the node, as if its data directory had moved.
          await host.node.stop();
          await host.node.start();
        },
      },
    ],
  },
  "a first card that leads nowhere, and a new address on the second": {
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
