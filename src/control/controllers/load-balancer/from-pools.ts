/** Assigns Services one address per IP family from the address pools. Pure. */
import { thirdPartyKeys } from "#api/kubun/index.ts";
import { canonicalIp, cidrContains, ipFamilyOf, ipFamilies, type IpFamily, parseIp } from "#lib/base/index.ts";
import { announcingNodesOf, serviceIpFamiliesOf, keyOf, networkSegmentsOf } from "#api/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import { chooseAnnouncers } from "./announcers.ts";
import {
  type LoadBalancerPlan,
  type LoadBalancerInput,
  type LoadBalancerPlans,
  loadBalancerIngressOf,
  backendNodesFor,
  noAvailableNodesMessage,
} from "./input.ts";
import { type AddressAllocation, allocatePoolAddresses } from "./pools.ts";
import { groupByAddress, ipSharingConflict, ipSharingKeyOf } from "./sharing.ts";

const noNearNodes =
  "no node in the network of its address is available; with externalTrafficPolicy Local, one of these nodes needs a ready pod";

export function assignPoolAddresses(services: readonly Service[], input: LoadBalancerInput): LoadBalancerPlans {
  const byFamily = new Map(ipFamilies.map((family) => [family, grantsOf(family, services, input)]));
  /** A dual-stack Service is served as soon as it has one address. */
  const outcomeOf = (service: Service): LoadBalancerPlan => {
    const grants = serviceIpFamiliesOf(service).map((family) => byFamily.get(family)!.get(keyOf(service))!);
    const ingress = grants.flatMap((grant) => ("address" in grant ? [{ ip: grant.address, ipMode: "VIP" }] : []));
    return { ingress, ...grants.find((grant) => "problem" in grant) };
  };
  const served = services.filter((service) => outcomeOf(service).ingress.length > 0);
  const namesOf = (nodes: readonly Node[]): ReadonlySet<string> => new Set(nodes.map(({ metadata }) => metadata.name));
  const all = namesOf(input.eligible);
  // Services that share an address must share announcers, or two nodes would compete for the address.
  const groups = groupByAddress(served, (service) => outcomeOf(service).ingress.map(({ ip }) => ip!));
  const nodesFarFrom = distantNodes(input.nodes);
  const unheard = new Set<Service>();
  const ofGroups = chooseAnnouncers(
    groups.map((group) => {
      const [candidates = all, ...others] = group
        .map((service) => backendNodesFor(service, input))
        .flatMap((nodes) => (nodes === input.eligible ? [] : [namesOf(nodes)]));
      const common = others.reduce((a, b) => a.intersection(b), candidates);
      const present = group.map(announcingNodesOf).find((each) => each.length > 0) ?? [];
      const able = common.size > 0 ? common : candidates;
      const near = able.difference(nodesFarFrom(outcomeOf(group[0]!).ingress[0]!.ip!));
      if (able.size > 0 && near.size === 0) for (const service of group) unheard.add(service);
      return { service: keyOf(group[0]!), present, candidates: near };
    }),
  );
  const announcers = new Map(
    groups.flatMap((group) => group.map((each) => [keyOf(each), ofGroups.get(keyOf(group[0]!))])),
  );
  return services.map((service): readonly [string, LoadBalancerPlan] => {
    const key = keyOf(service);
    const outcome = outcomeOf(service);
    const chosen = announcers.get(key);
    if (chosen === undefined) return [key, outcome];
    if (unheard.has(service)) return [key, { ...outcome, announcers: chosen, problem: noNearNodes }];
    return [
      key,
      chosen.length === 0 ? { ...outcome, problem: noAvailableNodesMessage } : { ...outcome, announcers: chosen },
    ];
  });
}

/**
 * Returns a function that lists the nodes outside an address's subnet, such as nodes at other sites. No client would
 * receive announcements from those nodes. If no node at all is in the subnet, the function returns no nodes, because a
 * router may forward the address.
 */
function distantNodes(nodes: readonly Node[]): (address: string) => ReadonlySet<string> {
  const known = nodes.flatMap((node) => {
    const segments = networkSegmentsOf(node);
    return segments ? [{ name: node.metadata.name, segments }] : [];
  });
  return (address) => {
    const ip = parseIp(address)!;
    const distant = known.filter(({ segments }) => !segments.some((segment) => cidrContains(segment, ip)));
    return new Set(distant.length < known.length ? distant.map(({ name }) => name) : []);
  };
}

/** Returns the grants for Services with this IP family, by Service key. */
function grantsOf(
  family: IpFamily,
  services: readonly Service[],
  input: LoadBalancerInput,
): ReadonlyMap<string, AddressAllocation> {
  const ofNodes = new Set(input.nodes.flatMap(({ status }) => status?.addresses ?? []).map(({ address }) => address));
  const isOfFamily = (address = ""): boolean => ipFamilyOf(address) === family;
  const claims = services
    .filter((service) => serviceIpFamiliesOf(service).includes(family))
    .map((service) => ({
      service: keyOf(service),
      createdAt: service.metadata.creationTimestamp ?? "",
      requested: requestedAddresses(service).find(isOfFamily),
      pool: requestedPool(service),
      held: loadBalancerIngressOf(service).find(({ ip }) => isOfFamily(ip))?.ip,
      sharingKey: ipSharingKeyOf(service),
    }));
  const byKey = new Map(services.map((service) => [keyOf(service), service]));
  const conflictOf = (service: string, holder: string) => ipSharingConflict(byKey.get(service)!, byKey.get(holder)!);
  const ranges = (input.pools?.ranges ?? []).filter((range) => range.family === family);
  const listed = [...input.services, ...(input.unmanaged ?? [])].flatMap((service) =>
    loadBalancerIngressOf(service).map(({ ip = "" }) => [canonicalIp(ip) ?? ip, keyOf(service)] as const),
  );
  const floating = input.proxy?.floating;
  return allocatePoolAddresses(
    claims,
    ranges,
    listed,
    (address) => ofNodes.has(address) || address === input.apiAddress,
    conflictOf,
    floating && { ...floating, address: canonicalIp(floating.address) ?? floating.address },
  );
}

export const requestedPool = ({ metadata }: Service): string | undefined =>
  thirdPartyKeys.addressPool.map((name) => metadata.annotations?.[name]).find(Boolean);

/** Returns the addresses that the Service explicitly requests, ignoring IP families that it does not use. */
export function requestedAddresses(service: Service): readonly string[] {
  const {
    metadata: { annotations },
    spec,
  } = service;
  const listed = thirdPartyKeys.fixedAddress
    .flatMap((name) => annotations?.[name]?.split(",") ?? [])
    .map((each) => each.trim());
  return [...listed, spec?.loadBalancerIP ?? ""]
    .filter((address) => address !== "" && serviceIpFamiliesOf(service).includes(ipFamilyOf(address)))
    .map((address) => canonicalIp(address) ?? address);
}
