/** Builds the firewall command that opens kubun's ports. kubun only suggests the command and never runs it. */
import { networkInterfaces } from "node:os";
import {
  cidrContainsIpString,
  cidrOf,
  ipFamilyOf,
  formatCidr,
  isIp,
  isLoopbackIp,
  maskedCidr,
} from "#lib/base/index.ts";
import { overlayPort } from "#node/network/index.ts";
import { findBlockingFirewalls } from "#node/network/io.ts";
import { clusterIpFamilies, nodeAddress } from "../config/network/addresses.ts";
import { withPreferredAddresses } from "../config/network/preferred-addresses.host.ts";
import type { NodeConfig } from "../config/node-config.ts";

/**
 * Returns the firewalls that block this machine's ports, and a command that opens the cluster ports to the local subnet
 * and the `config.join` peer, and the Ingress ports to everyone. Returns undefined if there is no firewall or the node
 * has only a loopback address.
 */
export async function findFirewallCommand(config: NodeConfig): ReturnType<typeof findBlockingFirewalls> {
  const { apiPort, kubeletPort, peerPort, httpPort, httpsPort, disabled, join } = config;
  const address = nodeAddress(
    config.preferredAddresses ? config : withPreferredAddresses(config, []),
    clusterIpFamilies(config),
  );
  const cidr = Object.values(networkInterfaces())
    .flat()
    .find((each) => each?.address === address)?.cidr;
  if (!cidr || isLoopbackIp(address)) return undefined;
  const family = ipFamilyOf(address);
  const network = maskedCidr(cidrOf(cidr));
  const peer = join?.peer.address ?? "";
  const isElsewhere = isIp(peer) && ipFamilyOf(peer) === family && !cidrContainsIpString(network, peer);
  const tcp = (...numbers: readonly number[]) => numbers.map((number) => ({ protocol: "tcp", number }) as const);
  const wanted = [
    ...[formatCidr(network), ...(isElsewhere ? [peer] : [])].flatMap((from) => [
      { ports: tcp(apiPort, kubeletPort, peerPort), from },
      ...(config.podNetwork === "cni" ? [] : [{ ports: [{ protocol: "udp", number: overlayPort } as const], from }]),
    ]),
    ...(disabled.has("ingress") ? [] : [{ ports: tcp(httpPort, httpsPort) }]),
  ];
  const openings = (await Promise.all(wanted.map((each) => findBlockingFirewalls({ family, ...each })))).flatMap(
    (each) => each ?? [],
  );
  return (
    openings[0] && { firewalls: openings[0].firewalls, command: openings.map(({ command }) => command).join(" && ") }
  );
}
