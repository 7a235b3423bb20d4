/** Faults that administrators and their tools cause on a host. Each affects only the victim's network namespace. */
import { assert, hostCidr } from "#lib/base/index.ts";
import { RouteSocket, RTPROT_KUBUN, writeSysctl } from "#lib/netlink/index.ts";
import { dnsAddress } from "./agent.ts";
import type { Fault, FaultContext } from "./fault.ts";

const podCidr = "10.42.0.0/16";
/** The ports listed in docs/reference/ports.md, plus the etcd API port for the run's store clients. */
const openPorts = "80,443,2379,2380,6443,10250";

const closedTable = `nft '
  table inet filter {
    chain input {
      type filter hook input priority 0; policy drop;
      ct state established,related accept; iif lo accept; iifname eth0 tcp dport { ${openPorts} } accept;
    }
    chain forward { type filter hook forward priority 0; policy drop; }
  }'`;
const deleteTable = "nft delete table inet filter";

const closedChains = (program: string): string => `
  ${program} -A INPUT -i lo -j ACCEPT
  ${program} -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
  ${program} -A INPUT -i eth0 -p tcp -m multiport --dports ${openPorts} -j ACCEPT
  ${program} -A INPUT -j REJECT
  ${program} -A FORWARD -j REJECT`;
const flushChains = (program: string): string => `${program} -P FORWARD ACCEPT; ${program} -F; ${program} -X`;

/** Returns a fault that runs the scripts a few seconds apart, waits, and then removes their rules with `undo`. */
const firewall =
  ([first, ...reloads]: readonly string[], undo: string): Fault["inflict"] =>
  async ({ victim, last }) => {
    await victim.sh(first!);
    for (const script of reloads) {
      await last(6_000, 10_000);
      await victim.sh(script);
    }
    await last();
    await victim.sh(undo);
  };

export const hostFaults: readonly Fault[] = [
  {
    name: "nftables",
    what: "an nftables firewall with a default drop policy is installed",
    needs: "nft",
    inflict: firewall([closedTable], deleteTable),
  },
  {
    name: "reload nftables",
    what: "an nftables firewall is installed, then reloaded from a file that flushes all rules",
    needs: "nft",
    inflict: firewall([closedTable, `nft flush ruleset; ${closedTable}`], deleteTable),
  },
  {
    name: "reload iptables",
    what: "an iptables firewall that rejects by default is installed, then flushed and reloaded",
    needs: "iptables",
    inflict: firewall([closedChains("iptables"), `iptables -F; ${closedChains("iptables")}`], flushChains("iptables")),
  },
  {
    name: "iptables-legacy",
    what: "an iptables-legacy firewall that rejects by default is installed",
    needs: "iptables-legacy",
    inflict: firewall([closedChains("iptables-legacy")], flushChains("iptables-legacy")),
  },
  {
    name: "docker",
    what: "Docker's rules, which drop forwarded packets, are installed",
    needs: "iptables",
    inflict: firewall(
      ["iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP"],
      flushChains("iptables"),
    ),
  },
  {
    name: "refuse pods",
    what: "a firewall rule drops forwarded pod traffic",
    needs: "iptables",
    inflict: firewall([`iptables -I FORWARD -s ${podCidr} -j DROP`], flushChains("iptables")),
  },
  {
    name: "refuse pods at the host",
    what: "a firewall rule drops traffic from pods to the host",
    needs: "iptables",
    inflict: firewall([`iptables -I INPUT -s ${podCidr} -j DROP`], flushChains("iptables")),
  },
  {
    name: "flush rules",
    what: "all rules of nftables are flushed",
    needs: "nft",
    inflict: ({ victim }) => victim.sh("nft flush ruleset"),
  },
  {
    name: "stop forwarding",
    what: "IP forwarding is disabled in the kernel",
    inflict: ({ victim }) => victim.machine.run(() => writeSysctl("net/ipv4/ip_forward", "0")),
  },
  {
    name: "delete a pod's route",
    what: "the route to a pod is deleted",
    inflict: (context) => remove(context, (route) => route.deleteRoute({ destination: anyPodOf(context) })),
  },
  {
    name: "delete a node's route",
    what: "the route to the pods of another node is deleted",
    nodesMin: 2,
    inflict: (context) =>
      remove(context, (route) => {
        const routes = route
          .routes("IPv4")
          .filter(
            ({ protocol, gateway, destination }) => protocol === RTPROT_KUBUN && gateway && destination !== "0.0.0.0/0",
          );
        return route.deleteRoute({ destination: context.random.pick(routes).destination });
      }),
  },
  {
    name: "delete a pod's device",
    what: "the network device of a pod is deleted",
    inflict: (context) =>
      remove(context, (route) => {
        const pod = anyPodOf(context);
        const found = route.routes("IPv4").find(({ destination }) => destination === pod);
        return found !== undefined && route.deleteLink(found.interfaceIndex);
      }),
  },
  {
    name: "delete the DNS address",
    what: "the cluster DNS address is removed from the machine",
    inflict: (context) =>
      remove(context, (route) =>
        route.deleteAddress({ interfaceIndex: route.link("lo")!.index, address: hostCidr(dnsAddress), scope: "host" }),
      ),
  },
  {
    name: "lower the MTU",
    what: "the MTU of the network interface drops to 1280",
    async inflict(context) {
      const setMtu = (mtu: number) => withRoutes(context, (route) => route.setLink(route.link("eth0")!.index, { mtu }));
      setMtu(1280);
      await context.last();
      setMtu(1500);
    },
  },
  {
    name: "new address",
    what: "the machine's IP address changes, as with a new DHCP lease",
    inflict: ({ victim }) => victim.machine.changeAddress(),
  },
  {
    name: "take port 80",
    what: "the machine reboots, and another process binds port 80 before the agent does",
    async inflict({ victim, last }) {
      // Restarting only the agent would not free the port.
      await victim.powerOff();
      victim.powerOn();
      const socket = { open: (connection: Bun.Socket) => connection.terminate(), data() {} };
      using _program = victim.machine.run(() => Bun.listen({ hostname: "0.0.0.0", port: 80, socket }));
      await victim.restart();
      await last();
    },
  },
  {
    name: "pull the cable",
    what: "the machine is disconnected from the network",
    nodesMin: 2,
    async inflict({ victim, last }) {
      victim.machine.setConnected(false);
      await last();
      victim.machine.setConnected(true);
    },
  },
  {
    name: "power loss",
    what: "the machine loses power, along with its unsynced writes, processes, devices and rules",
    needs: "mkfs.ext4",
    needsOwnDisk: true,
    async inflict({ victim, last }) {
      await victim.powerOff();
      await last();
      victim.powerOn();
      await victim.restart();
    },
  },
];

const anyPodOf = ({ random, podAddresses }: FaultContext): string => hostCidr(random.pick(podAddresses));

function withRoutes<T>({ victim }: FaultContext, body: (route: RouteSocket) => T): T {
  return victim.machine.run(() => {
    using route = new RouteSocket();
    return body(route);
  });
}

/** Asserts that something was removed, because a fault with no effect would pass every check. */
function remove(context: FaultContext, removes: (route: RouteSocket) => boolean): void {
  assert(withRoutes(context, removes), "there was nothing to delete");
}
