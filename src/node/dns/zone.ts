/** The cluster's zone, read from informers. */
import { canonicalIp, type Cidr, type Clock } from "#lib/base/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Informer } from "#api/client/index.ts";
import { clusterIps, serviceNameLabel, type Zone } from "./answers.ts";

export interface LiveZoneOptions {
  readonly clock: Clock;
  readonly services: Informer<Service>;
  readonly endpointSlices: Informer<EndpointSlice>;
  readonly domain: string;
  readonly address: string;
  readonly networks: readonly Cidr[];
}

/** The TTL is short, so that clients notice new endpoints of a headless Service during a roll-out. */
const ttlSeconds = 5;

export interface LiveZone extends Zone {
  /** Until this is true, names must not be denied, because their Services may not have arrived yet. */
  readonly hasSynced: boolean;
  close(): void;
}

export function createLiveZone(options: LiveZoneOptions): LiveZone {
  const { clock, services, endpointSlices } = options;
  let serial = Math.floor(clock.now() / 1000);
  const bump = () => void serial++;
  endpointSlices.addIndex("service", (slice) => {
    const name = slice.metadata.labels?.[serviceNameLabel];
    return name === undefined ? [] : [`${slice.metadata.namespace}/${name}`];
  });
  endpointSlices.addIndex("address", (slice) =>
    (slice.endpoints ?? []).map((each) => canonicalIp(each.addresses[0] ?? "") ?? ""),
  );
  services.addIndex("clusterIP", clusterIps);
  const perNamespace = new Map<string, number>();
  function count(service: Service, step: 1 | -1): void {
    const namespace = service.metadata.namespace ?? "";
    const left = (perNamespace.get(namespace) ?? 0) + step;
    if (left === 0) perNamespace.delete(namespace);
    else perNamespace.set(namespace, left);
  }
  const unsubscribe = [
    endpointSlices.subscribe(bump),
    services.subscribe((change) => {
      bump();
      if (change.type === "added") count(change.object, 1);
      if (change.type === "deleted") count(change.object, -1);
    }),
  ];
  return {
    domain: options.domain,
    ttl: ttlSeconds,
    address: options.address,
    networks: options.networks,
    get serial() {
      return serial >>> 0;
    },
    get hasSynced() {
      return services.hasSynced && endpointSlices.hasSynced;
    },
    service: (key) => services.get(key),
    slices: (key) => endpointSlices.byIndex("service", key),
    hasNamespace: (namespace) => perNamespace.has(namespace),
    servicesAt: (address) => services.byIndex("clusterIP", address),
    slicesAt: (address) => endpointSlices.byIndex("address", address),
    close() {
      for (const each of unsubscribe) each();
    },
  };
}
