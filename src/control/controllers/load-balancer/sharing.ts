/**
 * Decides which Services may share an address. Follows MetalLB's rules (https://metallb.io/usage/#ip-address-sharing),
 * because charts such as Pi-hole's are written for them. Pure.
 */
import { keyOf, labelPairs } from "#api/index.ts";
import { thirdPartyKeys } from "#api/kubun/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { formatServicePort } from "./ports.ts";

/** Returns undefined if the Service does not allow address sharing. */
export const ipSharingKeyOf = ({ metadata }: Service): string | undefined =>
  thirdPartyKeys.sharedAddress.map((name) => metadata.annotations?.[name]).find(Boolean);

/** Returns the reason that `service` cannot share `holder`'s address, or undefined if it can. */
export function ipSharingConflict(service: Service, holder: Service): string | undefined {
  const key = ipSharingKeyOf(service);
  if (key === undefined || key !== ipSharingKeyOf(holder))
    return `to share it, both need the same value in the annotation ${thirdPartyKeys.sharedAddress[0]}`;
  if (!admits(holder, service) || !admits(service, holder))
    return `to share it, each must list the other's namespace in the annotation ${thirdPartyKeys.sharedAddressNamespaces}`;
  const taken = new Set(holder.spec?.ports?.map(formatServicePort));
  const clash = service.spec?.ports?.map(formatServicePort).find((port) => taken.has(port));
  if (clash !== undefined) return `both have the port ${clash}`;
  // A single node announces the address, so it must run pods for both Services.
  const isLocal = [service, holder].some(({ spec }) => spec?.externalTrafficPolicy === "Local");
  return isLocal && podsOf(service) !== podsOf(holder)
    ? "with externalTrafficPolicy Local, both must select the same pods"
    : undefined;
}

/** A key can be guessed, and an older Service that shares an address can evict the holder by adding one of its ports. */
function admits({ metadata }: Service, { metadata: { namespace } }: Service): boolean {
  const listed = metadata.annotations?.[thirdPartyKeys.sharedAddressNamespaces]?.split(",") ?? [];
  return [metadata.namespace, ...listed].some((each) => ["*", namespace].includes(each.trim()));
}

/**
 * Returns a key that identifies the Service's pods. A selectorless Service has its own endpoints, so its key is unique.
 */
function podsOf(service: Service): string {
  const pairs = labelPairs(service.spec?.selector).toSorted();
  return pairs.length === 0 ? keyOf(service) : `${service.metadata.namespace} ${pairs.join()}`;
}

/** Groups Services that share an address, directly or transitively. A dual-stack Service can merge two groups. */
export function groupByAddress(
  services: readonly Service[],
  addressesOf: (service: Service) => readonly string[],
): readonly (readonly Service[])[] {
  const groups = new Map<string, readonly Service[]>();
  for (const service of services) {
    const joined = new Set(addressesOf(service).map((address) => groups.get(address) ?? []));
    const group = [...[...joined].flat(), service];
    for (const address of group.flatMap(addressesOf)) groups.set(address, group);
  }
  return [...new Set(groups.values())];
}
