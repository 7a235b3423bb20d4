/** The cluster zone, backed by informers. */
import { canonicalIp, type Cidr, type Clock, ipFamilies } from "#lib/base/index.ts";
import {
  type LiveObject,
  serviceAliasesOf,
  joinedNetworksOf,
  networkNamesOf,
  nodeAddressOf,
  serviceNameLabel,
} from "#api/index.ts";
import { hasGrant, networkLabelPrefix } from "#api/kubun/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Informer } from "#api/client/index.ts";
import { clusterIps, tasksPrefix, type Zone } from "./answers.ts";
import type { NodeNames } from "./custom-dns-records.ts";

export interface ClusterDnsZoneOptions {
  readonly clock: Clock;
  readonly services: Informer<Service>;
  readonly endpointSlices: Informer<EndpointSlice>;
  readonly nodes?: Informer<Node> | undefined;
  /** Without it, no name resolves across a shared network. */
  readonly namespaces?: Informer<LiveObject> | undefined;
  readonly domain: string;
  readonly address: string;
  readonly networks: readonly Cidr[];
  /** Defaults to true. */
  readonly hasVirtualIps?: boolean | undefined;
}

/** Short, so that clients notice new endpoints of a headless Service during a rollout. */
const ttlSeconds = 5;

const none: readonly string[] = [];

export interface ClusterDnsZone extends Zone {
  /** Until this is true, the server must not return NXDOMAIN, because the Service may simply not be cached yet. */
  readonly hasSynced: boolean;
  readonly nodes: NodeNames;
  /** Returns false if no namespace has a Service with this name, so that most queries need no further lookup. */
  mayBeShortName(name: string): boolean;
  close(): void;
}

export function createClusterDnsZone(options: ClusterDnsZoneOptions): ClusterDnsZone {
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
  services.addIndex("alias", (service) =>
    serviceAliasesOf(service).map((name) => `${service.metadata.namespace}/${name}`),
  );
  services.addIndex("network", (service) =>
    joinedNetworksOf(service).map((network) => `${service.metadata.namespace}/${network}`),
  );
  services.addIndex("networkName", (service) => networkNamesOf(service).map(({ name }) => name));
  services.addIndex("nameOnNetwork", (service) =>
    networkNamesOf(service).map(({ network, name }) => `${network}/${name}`),
  );
  services.addIndex("shortName", (service) => [service.metadata.name, ...serviceAliasesOf(service)]);
  const isGranted = (namespace: string, network: string) =>
    hasGrant(options.namespaces?.get(namespace), networkLabelPrefix + network);
  // The grants come first, because only administrators control them.
  const networksOf = (namespace: string) =>
    Object.keys(options.namespaces?.get(namespace)?.metadata.labels ?? {})
      .flatMap((label) => (label.startsWith(networkLabelPrefix) ? label.slice(networkLabelPrefix.length) : []))
      .filter(
        (network) => isGranted(namespace, network) && services.byIndex("network", `${namespace}/${network}`).length > 0,
      );
  const perNamespace = new Map<string, number>();
  function count(service: Service, step: 1 | -1): void {
    const namespace = service.metadata.namespace ?? "";
    const left = (perNamespace.get(namespace) ?? 0) + step;
    if (left === 0) perNamespace.delete(namespace);
    else perNamespace.set(namespace, left);
  }
  const nodeAddresses = new Map<string, readonly string[]>();
  const unsubscribe = [
    options.nodes?.subscribe(({ type, object }) => {
      const name = object.metadata.name;
      const addresses = type === "deleted" ? none : internalAddresses(object);
      // Nodes update their status regularly, and that must not flush the cache.
      if (addresses.join() === (nodeAddresses.get(name) ?? none).join()) return;
      if (addresses.length === 0) nodeAddresses.delete(name);
      else nodeAddresses.set(name, addresses);
      bump();
    }),
    options.namespaces?.subscribe(bump),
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
    hasVirtualIps: options.hasVirtualIps ?? true,
    get serial() {
      return serial >>> 0;
    },
    get hasSynced() {
      return services.hasSynced && endpointSlices.hasSynced;
    },
    service: (key) => services.get(key),
    servicesWithAlias: (key) => services.byIndex("alias", key),
    servicesOnNetworks: (namespace, name) =>
      networksOf(namespace).flatMap((network) =>
        services
          .byIndex("nameOnNetwork", `${network}/${name}`)
          .filter(({ metadata }) => isGranted(metadata.namespace, network)),
      ),
    mayBeShortName: (name) =>
      name.startsWith(tasksPrefix) || ["shortName", "networkName"].some((by) => services.byIndex(by, name).length > 0),
    slices: (key) => endpointSlices.byIndex("service", key),
    hasNamespace: (namespace) => perNamespace.has(namespace),
    servicesAt: (address) => services.byIndex("clusterIP", address),
    slicesAt: (address) => endpointSlices.byIndex("address", address),
    nodes: {
      addressesOf: (name) => nodeAddresses.get(name) ?? none,
      nameAt: (address) => nodeAddresses.entries().find(([, addresses]) => addresses.includes(address))?.[0],
    },
    close() {
      for (const each of unsubscribe) each?.();
    },
  };
}

const internalAddresses = (node: Node): readonly string[] =>
  ipFamilies.flatMap((family) => nodeAddressOf(node, "InternalIP", family) ?? []);
