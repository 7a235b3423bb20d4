/**
 * A host belongs to the oldest object that names it. So a change of an old object could take a host from a younger one of
 * another namespace. This file finds such changes. Pure.
 */
import { type Gateway, gatewayGroup, type GatewayRoute } from "#api/bundled/index.ts";
import { keyOf, type KubeObject } from "#api/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { admitsNamespace } from "./gateway/listeners.ts";
import { hostsOf } from "./gateway/plan.ts";
import { planIngresses } from "./ingress.ts";
import type { HostOwner } from "./route.ts";

/** The lists hold only Ingresses and Gateways that kubun serves. */
export interface HostObjects {
  readonly ingresses: readonly Ingress[];
  readonly gateways: readonly Gateway[];
  readonly routes: readonly GatewayRoute[];
  readonly namespaces: { get(name: string): KubeObject | undefined };
}

export interface HostClaim extends HostOwner {
  readonly host: string;
  /** `gateway` is the key of the Gateway. It is undefined for an Ingress. */
  readonly gateway?: string;
  /**
   * `isAdmitted` is false for a route whose namespace the listener does not admit. Any namespace can write such a
   * route, so it owns no host.
   */
  readonly isAdmitted: boolean;
}

/** A route counts also while its Gateway refuses it, because that can change without a write to either of them. */
export function claimsOf({ ingresses, gateways, routes, namespaces }: HostObjects): readonly HostClaim[] {
  const byKey = new Map(gateways.map((gateway) => [keyOf(gateway), gateway]));
  const ofRoute = ({ metadata: { namespace = "", creationTimestamp: since = "" }, spec }: GatewayRoute) =>
    (spec.parentRefs ?? [])
      .filter(({ group = gatewayGroup, kind = "Gateway" }) => group === gatewayGroup && kind === "Gateway")
      .flatMap((parent) => {
        const key = `${parent.namespace ?? namespace}/${parent.name}`;
        const gateway = byKey.get(key);
        if (gateway === undefined) return [];
        return gateway.spec.listeners.flatMap((listener) => {
          const isAdmitted = admitsNamespace({ gateway, listener }, namespace, namespaces);
          const hosts = hostsOf(listener.hostname, spec.hostnames ?? []).filter((host) => host !== "");
          return hosts.map((host) => ({ host, namespace, since, gateway: key, isAdmitted }));
        });
      });
  return [
    ...[...planIngresses(ingresses).owners].map(([host, owner]) => ({ host, ...owner, isAdmitted: true })),
    ...routes.flatMap(ofRoute),
  ];
}

export function addedClaims(before: readonly HostClaim[], after: readonly HostClaim[]): readonly HostClaim[] {
  const idOf = ({ host, namespace, since, gateway, isAdmitted }: HostClaim) =>
    [host, namespace, since, gateway, isAdmitted].join(" ");
  const known = new Set(before.map(idOf));
  return after.filter((claim) => !known.has(idOf(claim)));
}

/**
 * Returns the present claim that would lose its host. Routes of one Gateway share its hosts, as the Gateway API
 * requires.
 */
export function displacedClaim(present: readonly HostClaim[], added: readonly HostClaim[]): HostClaim | undefined {
  const owners = new Map<string, HostClaim>();
  for (const claim of present.filter(({ isAdmitted }) => isAdmitted)) {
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
