/**
 * Assigns addresses to all LoadBalancer Services. Pure.
 *
 * - Without address pools, a Service uses the nodes' addresses, and its ports are opened on every node.
 * - With address pools, a Service gets its own or a shared address, which one node announces on the network.
 */
import { keyOf } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { type LoadBalancerPlan, type LoadBalancerInput, loadBalancerIngressOf } from "./input.ts";
import { assignPoolAddresses, requestedAddresses, requestedPool } from "./from-pools.ts";
import { isLoadBalancerNode } from "./node-addresses.ts";
import { assignNodeAddresses } from "./on-nodes.ts";

/** The result is keyed by Service key. */
export function planLoadBalancers(known: Omit<LoadBalancerInput, "eligible">): ReadonlyMap<string, LoadBalancerPlan> {
  const input = { ...known, eligible: known.nodes.filter(isLoadBalancerNode) };
  const groups = Map.groupBy(input.services, (service) => (usesPools(service, input) ? "pools" : "nodes"));
  const onNodes = groups.get("nodes") ?? [];
  const balances = new Map([
    ...assignNodeAddresses(onNodes, input),
    ...assignPoolAddresses(groups.get("pools") ?? [], input),
  ]);
  for (const service of onNodes) balances.set(keyOf(service), withUnmetRequest(service, balances.get(keyOf(service))!));
  return balances;
}

/** Without pools, only the nodes' own addresses can be had. */
function withUnmetRequest(service: Service, balance: LoadBalancerPlan): LoadBalancerPlan {
  const unmet = requestedAddresses(service).find((address) => !balance.ingress.some(({ ip }) => ip === address));
  const pool = requestedPool(service);
  if (unmet === undefined)
    return pool === undefined
      ? balance
      : { ...balance, problem: `it asks for the pool ${pool}; create an AddressPool with that name` };
  return { ...balance, problem: `it asks for the address ${unmet}; create an AddressPool that contains it` };
}

/**
 * Reports whether the Service's address comes from an AddressPool. A Service that already uses node addresses keeps
 * them when the first pool is created, unless it requests a specific address. To tell which came first, this compares
 * creation times, because the controller may see a Service before it sees an older pool.
 */
function usesPools(service: Service, { pools }: Pick<LoadBalancerInput, "pools">): boolean {
  if (pools === undefined) return false;
  const isOnNodes = loadBalancerIngressOf(service).some(({ ports }) => ports !== undefined);
  const isOlder = (service.metadata.creationTimestamp ?? "") < pools.since;
  const pool = requestedPool(service);
  const hasItsPool = pool !== undefined && pools.ranges.some((range) => range.pool === pool);
  return !(isOnNodes && isOlder) || requestedAddresses(service).length > 0 || hasItsPool;
}
