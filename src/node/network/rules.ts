/** Builds the pod network's nf_tables table for one IP family: masquerading, host ports and source checks. */
import {
  anyAddress,
  canonicalIp,
  type Cidr,
  cidrContainsIpString,
  cidrOf,
  concatBytes,
  ipFamilyOf,
  hostCidr,
  ipBytes,
  ipFamilies,
  type IpFamily,
  isLoopbackIp,
  loopbackNetworks,
} from "#lib/base/index.ts";
import { nft, NftBatch, type NftElement, type Expression } from "#lib/netlink/index.ts";
import { addMetadataChains, type MetadataRules } from "./metadata-rules.ts";
import { podNetworkPorts } from "./overlay-port.ts";
import type { IpReservation } from "./pool.ts";
import type { Listener } from "./listeners.ts";
import { proberAddressOf } from "./ranges.ts";
import { documentationAddresses } from "./uplinks.ts";

type PortMapping = IpReservation["portMappings"][number];

export interface NetworkRules extends Pick<MetadataRules, "metadataClients"> {
  readonly table: string;
  /** Name prefix of the pod interfaces on the host. */
  readonly devicePrefix: string;
  readonly podCidr: Cidr;
  /** The cluster's pod CIDR. Traffic within it keeps its source address. */
  readonly clusterCidr: Cidr;
  readonly reserved?: ReservedHostPorts | undefined;
  /**
   * The pod CIDRs that are reached without a tunnel. `source` is the address by which the CIDR's node knows this node.
   */
  readonly directRoutes?: readonly { readonly podCidr: string; readonly source: string }[];
}

/** What a pod's host port must not take. */
export interface ReservedHostPorts {
  /** The node's own TCP ports. */
  readonly ports: readonly number[];
  /** Excluded because the node holds some Service addresses locally, such as the DNS address. */
  readonly serviceCidrs: readonly Cidr[];
}

export const egressProbeChain = "egress-probe";
const sets = { hostPorts: "host-ports", hairpin: "hairpin" } as const;
/** Key in the host port map that stands for all IPv4 loopback addresses. */
const anyLoopback = "127.0.0.0";
/** systemd-resolved listens on 127.0.0.53 and 127.0.0.54, and may start later than a pod. */
const stubResolvers = cidrOf("127.0.0.52/30");
const protocols = { TCP: 6, UDP: 17 } as const;

/** Builds a new table. */
export function podNetworkTableBatch(rules: NetworkRules, reservations: Iterable<IpReservation>): NftBatch {
  const { table, devicePrefix, podCidr, clusterCidr } = rules;
  const { family } = podCidr;
  const batch = new NftBatch(family).addTable(table);
  batch.addSet(table, sets.hostPorts, { key: ["address", "protocol", "port"], data: ["address", "port"] });
  batch.addSet(table, sets.hairpin, { key: ["address", "address"] });
  batch.addChain(table, "guard", { type: "filter", hook: "prerouting", priority: -300 });
  batch.addChain(table, "prerouting", { type: "nat", hook: "prerouting", priority: -101 });
  batch.addChain(table, "output", { type: "nat", hook: "output", priority: -101 });
  batch.addChain(table, "postrouting", { type: "nat", hook: "postrouting", priority: 101 });

  const isPodDevice = (key: "iifname" | "oifname") => [
    nft.loadMeta(key, 8),
    nft.nameMatches(8, devicePrefix, { exact: false }),
  ];
  const refuse = (when: readonly Expression[]) =>
    batch.addRule(table, "guard", [...isPodDevice("iifname"), ...when, nft.verdict({ type: "drop" })]);
  // rp_filter is not enough. A loose setting for all interfaces overrides the per-interface setting, and many
  // distributions use the loose setting.
  refuse(nft.hasForeignSource(8));
  // route_localnet would let a pod reach the host's loopback. IPv6 has no such setting.
  if (family === "IPv4") refuse(nft.inNetwork("destination", "==", loopbackNetworks.IPv4));
  for (const chain of ["prerouting", "output"]) {
    for (const rule of hostPortRules(rules)) batch.addRule(table, chain, rule);
  }
  const masquerade = (...when: readonly Expression[]) =>
    batch.addRule(table, "postrouting", [...when, nft.masquerade()]);
  masquerade(
    ...nft.connectionIs("status", nft.ctStatus.dnat, 8),
    nft.loadAddress(family, "source", 8),
    nft.loadAddress(family, "destination", 8 + nft.addressRegisters(family)),
    nft.lookup({ set: sets.hairpin, key: 8 }),
  );
  masquerade(...isPodDevice("oifname"), ...nft.inNetwork("source", "==", loopbackNetworks[family]));
  masquerade(...nft.inNetwork("source", "==", podCidr), ...nft.inNetwork("destination", "!=", clusterCidr));
  // By this point, the probe's outbound packets have passed every firewall.
  batch.addChain(table, egressProbeChain, { type: "filter", hook: "postrouting", priority: 90 });
  batch.addRule(table, egressProbeChain, [
    ...nft.inNetwork("source", "==", cidrOf(hostCidr(proberAddressOf(podCidr)))),
    ...nft.inNetwork("destination", "==", cidrOf(hostCidr(documentationAddresses[family]))),
    nft.counter(),
    nft.verdict({ type: "drop" }),
  ]);
  addMetadataChains(batch, rules, isPodDevice("iifname"));
  setDirectRoutes(batch, rules);
  for (const reservation of reservations) addHostPorts(batch, rules, reservation);
  return batch;
}

/**
 * Sets the source address of external connections that a Service forwards to a pod on another node. That node's forward
 * guard knows this node by a single address, whereas masquerading might pick a different address, such as a temporary
 * IPv6 address.
 */
export function setDirectRoutes(batch: NftBatch, { table, clusterCidr, directRoutes = [] }: NetworkRules): void {
  const chain = "direct-routes";
  // Run before the Service proxy's masquerading at priority 99, because only the first NAT rule applies.
  batch.addChain(table, chain, { type: "nat", hook: "postrouting", priority: 98 }).flushChain(table, chain);
  if (directRoutes.length === 0) return;
  batch.addRule(table, chain, [...nft.inNetwork("source", "==", clusterCidr), nft.verdict({ type: "return" })]);
  for (const { podCidr, source } of directRoutes) {
    batch.addRule(table, chain, [
      ...nft.connectionIs("status", nft.ctStatus.dnat, 8),
      ...nft.inNetwork("destination", "==", cidrOf(podCidr)),
      nft.immediate(8, ipBytes(source)),
      nft.sourceNat(batch.family, 8),
    ]);
  }
}

/** Returns one rule for host ports on a specific address, and the rules for wildcard host ports. */
function hostPortRules({ podCidr: { family }, reserved }: NetworkRules): readonly Expression[][] {
  const excluded = (reserved?.serviceCidrs ?? []).filter((range) => range.family === family);
  // The kernel does not route packets from ::1 to another interface, so a connection would hang instead of being
  // refused.
  if (family === "IPv6") excluded.push(loopbackNetworks.IPv6);
  // Match only local addresses: the pod's author chooses `hostIP`, and must not be able to hijack other traffic.
  const toNode = [
    ...nft.isLocalAddress("destination", "==", 8),
    ...excluded.flatMap((range) => nft.inNetwork("destination", "!=", range)),
  ];
  const next = 8 + nft.addressRegisters(family);
  // Before the lookup, the registers hold the address, protocol and port. After the lookup, they hold the pod's address
  // and port.
  const toPod = [
    nft.loadMeta("l4proto", next),
    nft.loadDestinationPort(next + 1),
    nft.lookup({ set: sets.hostPorts, key: 8, into: 8 }),
    nft.destinationNat(family, { address: 8, port: next }),
  ];
  const destination = nft.loadAddress(family, "destination", 8);
  const loopback = loopbackNetworks.IPv4;
  const addresses =
    family === "IPv6"
      ? [[destination], nft.loadAnyAddress(family, 8)]
      : [
          [destination],
          [...nft.inNetwork("destination", "!=", loopback), ...nft.loadAnyAddress(family, 8)],
          [
            ...nft.inNetwork("destination", "==", loopback),
            ...nft.inNetwork("destination", "!=", stubResolvers),
            destination,
            nft.truncateAddress(family, 8, loopback.prefixLength),
          ],
        ];
  return addresses.map((address) => [...toNode, ...address, ...toPod]);
}

/** Existing elements stay as they are. */
export function addHostPorts(batch: NftBatch, { table, reserved }: NetworkRules, reservation: IpReservation): void {
  const elements = hostPortElements(reservation, batch.family, reserved);
  if (elements.length === 0) return;
  batch.addElements(table, sets.hostPorts, elements);
  batch.addElements(table, sets.hairpin, [hairpinElement(reservation, batch.family)]);
}

/** Fails with ENOENT when an element is missing. */
export function removeHostPorts(batch: NftBatch, { table, reserved }: NetworkRules, reservation: IpReservation): void {
  const elements = hostPortElements(reservation, batch.family, reserved);
  if (elements.length === 0) return;
  batch.deleteElements(table, sets.hostPorts, elements);
  batch.deleteElements(table, sets.hairpin, [hairpinElement(reservation, batch.family)]);
}

/** Returns the first mapping of `wanted` whose host port is reserved by another sandbox. */
export function hostPortConflict(
  wanted: readonly PortMapping[],
  reservations: Iterable<IpReservation>,
): PortMapping | undefined {
  for (const { portMappings } of reservations) {
    for (const taken of portMappings) {
      const clash = wanted.find(
        (each) =>
          each.protocol === taken.protocol && each.hostPort === taken.hostPort && overlap(each.hostIp, taken.hostIp),
      );
      if (clash !== undefined) return clash;
    }
  }
  return undefined;
}

/**
 * Returns the mapping, adjusted so that it takes no connections from host processes, or undefined if no adjustment can
 * achieve that. A wildcard host port does not take the loopback addresses from a process that listens on them, such as
 * Ubuntu's stub resolver.
 */
export function avoidHostListeners(
  mapping: PortMapping,
  listeners: readonly Listener[],
  reserved: ReservedHostPorts | undefined,
): PortMapping | undefined {
  const { hostPort, hostIp } = mapping;
  const affected = listeners.filter(({ address, port }) => {
    if (port !== hostPort) return false;
    if (reserved?.serviceCidrs.some((range) => cidrContainsIpString(range, address))) return false;
    return overlap(hostIp, address === anyAddress.IPv6 ? "" : address);
  });
  if (affected.length === 0) return mapping;
  const canYield = !isLoopbackIp(hostIp) && affected.every(({ address }) => isLoopbackIp(address));
  return canYield ? { ...mapping, skipsLoopback: true } : undefined;
}

/**
 * Returns the address in this IP family that a `hostIP` stands for. An empty `hostIP` means all addresses of both
 * families.
 */
function hostAddress(hostIp: string, family: IpFamily): string | undefined {
  if (hostIp === "") return anyAddress[family];
  // A pod must not use this key to take the port from a process on another loopback address.
  if (hostIp === anyLoopback) return undefined;
  return ipFamilyOf(hostIp) === family ? canonicalIp(hostIp) : undefined;
}

const overlap = (a: string, b: string): boolean =>
  ipFamilies.some((family) => {
    const both = [hostAddress(a, family), hostAddress(b, family)];
    return !both.includes(undefined) && (both[0] === both[1] || both.includes(anyAddress[family]));
  });

export const isReservedHostPort = (
  { protocol, hostPort }: PortMapping,
  reserved: ReservedHostPorts | undefined,
): boolean => (protocol === "TCP" ? reserved?.ports.includes(hostPort) === true : podNetworkPorts.includes(hostPort));

/** Skips reserved ports, which a running pod can have if the node was restarted with different ports. */
function hostPortElements(
  reservation: IpReservation,
  family: IpFamily,
  reserved: ReservedHostPorts | undefined,
): NftElement[] {
  const pod = addressOf(reservation, family);
  return reservation.portMappings.flatMap((mapping) => {
    const address = hostAddress(mapping.hostIp, family);
    if (pod === undefined || address === undefined || isReservedHostPort(mapping, reserved)) return [];
    const hasLoopback = address === anyAddress.IPv4 && !mapping.skipsLoopback;
    return (hasLoopback ? [address, anyLoopback] : [address]).map((each) => ({
      key: Uint8Array.of(...ipBytes(each), protocols[mapping.protocol], 0, 0, 0, ...portPart(mapping.hostPort)),
      data: Uint8Array.of(...ipBytes(pod), ...portPart(mapping.containerPort)),
    }));
  });
}

function hairpinElement(reservation: IpReservation, family: IpFamily): NftElement {
  const address = ipBytes(addressOf(reservation, family)!);
  return { key: concatBytes([address, address]) };
}

const addressOf = ({ addresses }: IpReservation, family: IpFamily): string | undefined =>
  addresses.find((address) => ipFamilyOf(address) === family);

function portPart(port: number): number[] {
  return [port >> 8, port & 255, 0, 0];
}
