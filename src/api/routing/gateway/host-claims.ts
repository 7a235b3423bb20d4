/**
 * Which Gateway may serve a host. Gateways without an address of their own share those of the nodes. There, a host belongs to the
 * namespace of the oldest Ingress that names it, or to the Gateway of an older route. Pure.
 */
import type { Gateway, GatewayRoute } from "#api/bundled/index.ts";
import { keyOf } from "#api/index.ts";
import type { HostOwner } from "../route.ts";
import type { GatewayFacts } from "./facts.ts";

/** Routes must claim their hosts in the order of their age. */
export class HostClaims {
  /** `owners` holds the hosts that Gateways have on the addresses of the nodes, with the first route for each. */
  readonly owners = new Map<string, HostOwner & { readonly gateway: Gateway }>();
  readonly #ownerOfIngresses: GatewayFacts["ownerOfHost"];
  /** `#first` holds the first Gateway with the host, at whatever address. */
  readonly #first = new Map<string, Gateway>();

  constructor(ownerOfIngresses: GatewayFacts["ownerOfHost"]) {
    this.#ownerOfIngresses = ownerOfIngresses;
  }

  /**
   * Returns the Gateway or Ingress that owns `host`, as words for a message. Returns undefined if `route` may serve
   * `host`.
   */
  claim(host: string, gateway: Gateway, route: GatewayRoute, hasOwnAddress: boolean): string | undefined {
    if (host === "") return undefined;
    const rival = hasOwnAddress ? undefined : this.#claimShared(host, gateway, route);
    if (rival === undefined && !this.#first.has(host)) this.#first.set(host, gateway);
    return rival;
  }

  /**
   * Returns whether the cluster may get a certificate for a claimed host. Its key is valid at all addresses, so the
   * Gateway must not have it if the host belongs to others elsewhere.
   */
  mayCertify(host: string, gateway: Gateway, route: GatewayRoute): boolean {
    if (this.owners.get(host)?.gateway === gateway) return true;
    const owner = this.#ownerOfIngresses(host);
    if (owner !== undefined) return owner.namespace === route.metadata.namespace;
    return this.#first.get(host)?.metadata.namespace === gateway.metadata.namespace;
  }

  #claimShared(host: string, gateway: Gateway, route: GatewayRoute): string | undefined {
    const { namespace = "", creationTimestamp: since = "" } = route.metadata;
    const holder = this.owners.get(host)?.gateway;
    if (holder !== undefined) return holder === gateway ? undefined : `the Gateway ${keyOf(holder)}`;
    const owner = this.#ownerOfIngresses(host);
    if (owner?.namespace === namespace) return undefined;
    if (owner !== undefined && owner.since <= since) return `an Ingress of the namespace ${owner.namespace}`;
    this.owners.set(host, { namespace, since, gateway });
    return undefined;
  }
}
