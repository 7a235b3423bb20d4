/**
 * A host belongs to the oldest object that names it. So a change of an old object could take a host from a younger one of
 * another namespace. This file finds such changes. Pure.
 */
import { type Gateway, gatewayGroup, type GatewayRoute } from "../bundled/index.ts";
import { keyOf } from "../index.ts";
import type { Ingress } from "../types/networking.v1.ts";
import { hostsOf } from "./gateway/plan.ts";
import { planIngresses } from "./ingress.ts";
import type { HostOwner } from "./route.ts";

/** Only Ingresses and Gateways that kubun serves. */
export interface HostObjects {
  readonly ingresses: readonly Ingress[];
  readonly gateways: readonly Gateway[];
  readonly routes: readonly GatewayRoute[];
}

export interface HostClaim extends HostOwner {
  readonly host: string;
  /** The key of the Gateway. Undefined for an Ingress. */
  readonly gateway?: string;
}

/** A route counts also while its Gateway refuses it, because that can change without a write to either of them. */
export function claimsOf({ ingresses, gateways, routes }: HostObjects): readonly HostClaim[] {
  const byKey = new Map(gateways.map((gateway) => [keyOf(gateway), gateway]));
  const ofRoute = ({ metadata: { namespace = "", creationTimestamp: since = "" }, spec }: GatewayRoute) =>
    (spec.parentRefs ?? [])
      .filter(({ group = gatewayGroup, kind = "Gateway" }) => group === gatewayGroup && kind === "Gateway")
      .flatMap((parent) => {
        const gateway = `${parent.namespace ?? namespace}/${parent.name}`;
        const listeners = byKey.get(gateway)?.spec.listeners ?? [];
        const hosts = new Set(listeners.flatMap(({ hostname }) => hostsOf(hostname, spec.hostnames ?? [])));
        return [...hosts].filter((host) => host !== "").map((host) => ({ host, namespace, since, gateway }));
      });
  return [
    ...[...planIngresses(ingresses).owners].map(([host, owner]) => ({ host, ...owner })),
    ...routes.flatMap(ofRoute),
  ];
}

export function addedClaims(before: readonly HostClaim[], after: readonly HostClaim[]): readonly HostClaim[] {
  const idOf = ({ host, namespace, since, gateway }: HostClaim) => [host, namespace, since, gateway].join(" ");
  const known = new Set(before.map(idOf));
  return after.filter((claim) => !known.has(idOf(claim)));
}

/** The present claim that would lose its host. Routes of one Gateway share its hosts, as the Gateway API requires. */
export function displacedClaim(present: readonly HostClaim[], added: readonly HostClaim[]): HostClaim | undefined {
  const owners = new Map<string, HostClaim>();
  for (const claim of present) {
    const owner = owners.get(claim.host);
    if (owner === undefined || claim.since < owner.since) owners.set(claim.host, claim);
  }
  for (const { host, namespace, since, gateway } of added) {
    const owner = owners.get(host);
    if (owner === undefined || owner.namespace === namespace || owner.since < since) continue;
    if (gateway === undefined || gateway !== owner.gateway) return owner;
  }
  return undefined;
}
