/**
 * Keeps other software from rewriting the source address of the HTTP proxy's connections to pods.
 *
 * Istio's ambient mode takes every connection from a node's own sockets for a kubelet probe, and translates its source
 * to an address that is exempt from mTLS and authorization. That would exempt every client of an Ingress. Only the first
 * source NAT applies to a connection, so an earlier rule translates the proxy's address to itself.
 *
 * The rule has its own table, because a node may run neither kubun's pod network nor its Service proxy.
 */
import {
  type Cancel,
  type Cidr,
  type Clock,
  errorMessage,
  formatCidr,
  loopbackNetworks,
  repeat,
} from "#lib/base/index.ts";
import { nft, NftBatch, NftSocket } from "#lib/netlink/index.ts";
import { proxyUid } from "./proxy-user.ts";

const table = "kubun-ingress";
const chain = "postrouting";
/** Runs before iptables' nat table, whose priority is 100. */
const priority = 99;
const repairMs = 2_000;

/**
 * Installs the rules, and restores them if other software removes them. Cancelling leaves the rules in place, because
 * the proxy can outlive the agent.
 *
 * @param fail called if the rules cannot be restored
 * @throws NetlinkError if the kernel rejects the rules
 */
export function pinSourceAddress(clock: Clock, podCidrs: readonly Cidr[], fail: (error: Error) => void): Cancel {
  for (const podCidr of podCidrs) ensureRule(podCidr);
  return repeat(clock, repairMs, () => {
    try {
      for (const podCidr of podCidrs) ensureRule(podCidr);
    } catch (error) {
      fail(
        new Error(`failed to restore the source NAT rule of the HTTP proxy: ${errorMessage(error)}`, { cause: error }),
      );
    }
  });
}

export function unpinSourceAddress({ family }: Cidr): void {
  using socket = new NftSocket(family);
  socket.commit(new NftBatch(family).addTable(table).deleteTable(table));
}

function ensureRule(podCidr: Cidr): void {
  const { family } = podCidr;
  const comment = `keep the source address toward ${formatCidr(podCidr)}`;
  using socket = new NftSocket(family);
  if (socket.rules(table).some((rule) => rule.comment === comment)) return;
  const { first } = nft.registers;
  const rule = [
    nft.loadMeta("skuid", first),
    nft.compare(first, "==", nft.hostU32(proxyUid)),
    ...nft.inNetwork("destination", "==", podCidr),
    // A pod cannot reply to a loopback address, so such a connection must be masqueraded.
    ...nft.inNetwork("source", "!=", loopbackNetworks[family]),
    nft.loadAddress(family, "source", first),
    nft.sourceNat(family, first),
  ];
  const batch = new NftBatch(family).addTable(table).deleteTable(table).addTable(table);
  batch.addChain(table, chain, { type: "nat", hook: "postrouting", priority });
  batch.addRule(table, chain, rule, { comment });
  socket.commit(batch);
}
