/**
 * The addresses of all Services of type LoadBalancer. Pure.
 *
 *   without address pools   those of the nodes, with the ports of the Service open on each node
 *   with address pools      one for each Service or for several that share it, which one node announces to the network
 */
import type { Service } from "#api/types/core.v1.ts";
import { type Balance, type BalancerFacts, ingressOf } from "./facts.ts";
import { balanceFromPools, requestedAddresses } from "./from-pools.ts";
import { isEligible } from "./node-addresses.ts";
import { balanceOnNodes } from "./on-nodes.ts";

/** The result has the keys of the Services. */
export function planBalances(known: Omit<BalancerFacts, "eligible">): ReadonlyMap<string, Balance> {
  const facts = { ...known, eligible: known.nodes.filter(isEligible) };
  const groups = Map.groupBy(facts.services, (service) => (usesPools(service, facts) ? "pools" : "nodes"));
  return new Map([
    ...balanceOnNodes(groups.get("nodes") ?? [], facts),
    ...balanceFromPools(groups.get("pools") ?? [], facts),
  ]);
}

/**
 * A Service with addresses of nodes keeps them when the first pool is created, unless it asks for an address. Its age counts,
 * because the controller may hear of a Service before it hears of a pool that was created first.
 */
function usesPools(service: Service, { pools }: Pick<BalancerFacts, "pools">): boolean {
  if (pools === undefined) return false;
  const isOnNodes = ingressOf(service).some(({ ports }) => ports !== undefined);
  const isOlder = (service.metadata.creationTimestamp ?? "") < pools.since;
  return !(isOnNodes && isOlder) || requestedAddresses(service).length > 0;
}
