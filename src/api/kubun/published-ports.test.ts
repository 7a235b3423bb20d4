import { expect, test } from "bun:test";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { findFilteredPorts, firewalledLabel, hostFirewallAnnotation } from "./published-ports.ts";

function commandsFor(firewall: object): readonly string[] {
  const annotations = { [hostFirewallAnnotation]: JSON.stringify({ named: [[]], ...firewall }) };
  const metadata = namespacedMeta({ name: "web", namespace: "shop", labels: { [firewalledLabel]: "true" } });
  return findFilteredPorts({
    nodes: [{ metadata: liveMeta({ name: "m1", annotations }), spec: {} }],
    services: [{ metadata, spec: { ports: [{ port: 80, nodePort: 30080 }] } }],
  }).map(({ command }) => command);
}

test("the command opens the port in each of the node's firewalls", () => {
  const firewalls = [{ type: "ufw" }, { type: "nftables", family: "inet", table: "filter", chain: "input" }];
  expect(commandsFor({ firewalls })).toEqual([
    "ufw allow from any to any port 30080 proto tcp && nft 'insert rule inet filter input tcp dport { 30080 } accept'",
  ]);
});

test.each([
  { name: "ufw", command: "ufw allow {port} && reboot" },
  { firewalls: [{ type: "iptables", program: "reboot" }] },
  { firewalls: [{ type: "nftables", family: "inet", table: "a' && reboot '", chain: "input" }] },
])("a node cannot choose the command: %j", (firewall) => {
  expect(commandsFor(firewall)).toEqual([]);
});
