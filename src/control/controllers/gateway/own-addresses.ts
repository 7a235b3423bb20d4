/** Gives Gateways addresses of their own where the cluster has AddressPools. */
import { type AddressPool, type Gateway, isControlledBy, isReason } from "#api/index.ts";
import { type Client, ifAbsent, type Informer, resourceReferences } from "#api/client/index.ts";
import { ownEndpoints, ownService, ownServiceOf } from "#api/routing/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { equalJson } from "#lib/base/index.ts";
import { unlessChanged } from "../shared/writes.ts";

const resources = resourceReferences;

export interface OwnAddressesOptions {
  readonly client: Client;
  readonly pools: Informer<AddressPool>;
  readonly services: Informer<Service>;
  readonly slices: Informer<EndpointSlice>;
}

export class OwnAddresses {
  readonly #options: OwnAddressesOptions;

  constructor(options: OwnAddressesOptions) {
    this.#options = options;
  }

  /**
   * Resolves with false if the informers do not show the Service of the Gateway yet. A Gateway whose namespace may have
   * no such Service shares the addresses of the nodes.
   */
  async keep(gateway: Gateway, nodes: readonly Node[]): Promise<boolean> {
    try {
      return await this.#keep(gateway, nodes);
    } catch (error) {
      if (isReason(error, "Forbidden", "Invalid", "NotFound")) return true;
      throw error;
    }
  }

  async #keep(gateway: Gateway, nodes: readonly Node[]): Promise<boolean> {
    const { client, services, slices } = this.#options;
    if (gateway.metadata.deletionTimestamp !== undefined) return true;
    const before = ownServiceOf(gateway, services);
    const wanted = ownService(gateway, before);
    if (before === undefined) {
      // Its address must not change.
      const isShared = (gateway.status?.addresses ?? []).length > 0;
      const isTaken = services.get(`${wanted.metadata.namespace}/${wanted.metadata.name}`) !== undefined;
      if (isShared || isTaken || [...this.#options.pools.list()].length === 0) return true;
      await ifAbsent(client.create(resources.services, wanted));
      return false;
    }
    if (!equalJson(before.spec!.ports, wanted.spec!.ports)) {
      await unlessChanged(client.update(resources.services, wanted));
      return false;
    }
    const slice = ownEndpoints(before, nodes);
    const old = slices.get(`${slice.metadata.namespace}/${slice.metadata.name}`);
    if (old === undefined) await ifAbsent(client.create(resources.endpointSlices, slice));
    else if (
      isControlledBy(old, before) &&
      !equalJson([old.endpoints ?? [], old.ports], [slice.endpoints, slice.ports])
    ) {
      await unlessChanged(client.update(resources.endpointSlices, { ...slice, metadata: old.metadata }));
    }
    return true;
  }

  /** Returns undefined if the Gateway has the addresses of the nodes. */
  of(gateway: Gateway): readonly string[] | undefined {
    const service = ownServiceOf(gateway, this.#options.services);
    return service && (service.status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => (ip ? [ip] : []));
  }
}
