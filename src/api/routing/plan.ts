/** Ingresses and Gateways together. They share the addresses of the nodes, where a host belongs to the oldest object that names it. Pure. */
import type { Ingress } from "#api/types/networking.v1.ts";
import type { GatewayFacts } from "./gateway/facts.ts";
import { type GatewayPlan, planGateways } from "./gateway/plan.ts";
import { planIngresses } from "./ingress.ts";
import type { Routes } from "./route.ts";

export interface RoutingPlan {
  readonly ingresses: Routes;
  readonly gateways: GatewayPlan | undefined;
}

/** `ingresses` are those that kubun serves. `facts` is undefined if the cluster has no Gateways. */
export function planRouting(
  ingresses: readonly Ingress[],
  facts: Omit<GatewayFacts, "ownerOfHost"> | undefined,
): RoutingPlan {
  const alone = planIngresses(ingresses);
  if (facts === undefined) return { ingresses: alone, gateways: undefined };
  const gateways = planGateways({ ...facts, ownerOfHost: (host) => alone.owners.get(host) });
  const isContested = gateways.owners.keys().some((host) => alone.owners.has(host));
  return { ingresses: isContested ? planIngresses(ingresses, gateways.owners) : alone, gateways };
}
