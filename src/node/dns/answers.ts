/**
 * Resolves names in the cluster domain from Services and EndpointSlices, as specified by "Kubernetes DNS-Based Service
 * Discovery" 1.1.0.
 *
 * ```
 * <service>.<ns>.svc.<domain>              A: the cluster IP, or each ready endpoint of a headless Service
 * <alias>.<ns>.svc.<domain>                A: the addresses of all Services with this alias (kubun only)
 *                                          or with this name on one of the namespace's networks (kubun only)
 * tasks.<name>.<ns>.svc.<domain>           A: the endpoints behind a name that has a virtual IP (kubun only)
 * <host>.<service>.<ns>.svc.<domain>       A: one endpoint of a headless Service
 * _<port>._<protocol>.<service>.<ns>.svc…  SRV: port and target, one per endpoint for headless Services
 * <a-b-c-d>.<ns>.pod.<domain>              A: the address itself
 * <d.c.b.a>.in-addr.arpa                   PTR: the Service of a cluster IP, or a headless endpoint's host name
 * <32 digits>.ip6.arpa                     PTR: the same for IPv6
 * ```
 *
 * IPv6 addresses yield AAAA records instead of A records, and use dashes for colons inside names.
 *
 * A name without records of the requested type gets an empty answer, and an unknown name gets NXDOMAIN. Both carry the
 * SOA, so that resolvers can cache them. With `ndots:5`, a pod queries several nonexistent names before the real one,
 * and those queries must not leave the node.
 */
import {
  canonicalIp,
  type Cidr,
  cidrContainsIpString,
  ipFamilyOf,
  formatIpBytes,
  isIp,
  parseIp,
} from "#lib/base/index.ts";
import { keyOf, preferReadyAnnotation, serviceNameLabel, virtualIpAnnotation } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Endpoint, EndpointSlice } from "#api/types/discovery.v1.ts";
import { recordTypes, type DnsAnswer, type DnsRecord } from "./wire.ts";

/** The cluster state from which names are resolved. */
export interface Zone {
  /** For example, `cluster.local`. */
  readonly domain: string;
  readonly ttl: number;
  readonly serial: number;
  /** The server's own address, to which the zone's NS record points. */
  readonly address: string;
  /** Cluster networks. Reverse lookups of addresses in them are answered from the zone, and never forwarded. */
  readonly networks: readonly Cidr[];
  /** False if this node's Service proxy does not forward all ports of a cluster IP. */
  readonly hasVirtualIps: boolean;
  service(key: string): Service | undefined;
  /** The key is `namespace/alias`. */
  servicesWithAlias(key: string): readonly Service[];
  /** Returns the Services that have this name on one of the namespace's networks. */
  servicesOnNetworks(namespace: string, name: string): readonly Service[];
  slices(serviceKey: string): readonly EndpointSlice[];
  hasNamespace(namespace: string): boolean;
  servicesAt(clusterIp: string): readonly Service[];
  slicesAt(endpointAddress: string): readonly EndpointSlice[];
}

export type Resolution =
  | ({ readonly type: "answer" } & DnsAnswer)
  /** An ExternalName Service. The answer is this CNAME record, followed by the target's records. */
  | { readonly type: "alias"; readonly record: DnsRecord; readonly target: string }
  /** The name is outside the zone. */
  | { readonly type: "forward" };

export interface NameAndType {
  /** Lowercase, without the trailing dot. */
  readonly name: string;
  readonly type: number;
}

const specificationVersion = "1.1.0";
const forward: Resolution = { type: "forward" };

/** Resolves a question against the zone. The result is deterministic: addresses keep the order of their slices. */
export function resolveName(question: NameAndType, zone: Zone): Resolution {
  const { name } = question;
  if (name === zone.domain) return apex(question, zone);
  if (name.endsWith(`.${zone.domain}`)) {
    return below(name.slice(0, -zone.domain.length - 1).split("."), question, zone);
  }
  const address = addressFromPtrName(name);
  return address === undefined ? forward : reverse(address, question, zone);
}

/** Returns the address encoded in an `in-addr.arpa` or `ip6.arpa` name (RFC 1035 §3.5, RFC 3596 §2.5). */
export function addressFromPtrName(name: string): string | undefined {
  if (!name.endsWith(".arpa")) return undefined;
  const [, zone, ...parts] = name.split(".").reverse();
  if (zone === "in-addr") return parseIp(parts.join("."))?.family === "IPv4" ? parts.join(".") : undefined;
  const isComplete = zone === "ip6" && parts.length === 32 && parts.every((digit) => /^[0-9a-f]$/.test(digit));
  return isComplete ? formatIpBytes(Uint8Array.fromHex(parts.join(""))) : undefined;
}

export function addressRecord(name: string, address: string, { ttl }: Zone): DnsRecord {
  return { name, ttl, type: ipFamilyOf(address) === "IPv4" ? "A" : "AAAA", address };
}

function apex(question: NameAndType, zone: Zone): Resolution {
  const name = zone.domain;
  if (question.type === recordTypes.SOA) return found([startOfAuthority(zone)], question, zone);
  const records: DnsRecord[] = [{ name, ttl: zone.ttl, type: "NS", target: serverName(zone) }];
  return found(records, question, zone);
}

function below(labels: readonly string[], question: NameAndType, zone: Zone): Resolution {
  const kind = labels.at(-1);
  if (kind === "svc") {
    const own = labels.slice(0, -1);
    const resolution = serviceName(own, question, zone);
    const isAbsent = resolution.type === "answer" && resolution.code === "NXDOMAIN";
    return (isAbsent && aliasName(own, question, zone)) || resolution;
  }
  if (kind === "pod") return podName(labels.slice(0, -1), question, zone);
  const { name } = question;
  const { ttl } = zone;
  if (name === `dns-version.${zone.domain}`) {
    return found([{ name, ttl, type: "TXT", text: specificationVersion }], question, zone);
  }
  if (name === serverName(zone)) return found([addressRecord(name, zone.address, zone)], question, zone);
  if (name === `dns.${zone.domain}`) return found([], question, zone);
  return absent(zone);
}

/** `labels` is the part of the name before `svc`. */
function serviceName(labels: readonly string[], question: NameAndType, zone: Zone): Resolution {
  const namespace = labels.at(-1);
  const name = labels.at(-2);
  if (namespace === undefined) return found([], question, zone);
  if (name === undefined) return zone.hasNamespace(namespace) ? found([], question, zone) : absent(zone);
  const service = zone.service(`${namespace}/${name}`);
  if (service?.spec === undefined) return absent(zone);
  const owner: Owner = { service, slices: zone.slices(`${namespace}/${name}`), zone, question };
  const rest = labels.slice(0, -2);
  if (service.spec.type === "ExternalName") return rest.length === 0 ? externalName(owner) : absent(zone);
  switch (rest.length) {
    case 0:
      return wholeService(owner);
    case 1:
      return oneHost(owner, rest[0] ?? "");
    case 2:
      return onePort(owner, rest[0] ?? "", rest[1] ?? "");
    default:
      return absent(zone);
  }
}

/** Resolves the names that Kubernetes does not have. Returns undefined if `labels` is none of them. */
function aliasName(labels: readonly string[], question: NameAndType, zone: Zone): Resolution | undefined {
  const namespace = labels.at(-1)!;
  const name = labels.slice(0, -1).join(".");
  const endpointsOf = (service: Service) => addressesOf(service, zone.slices(keyOf(service)));
  const named = servicesNamed(namespace, name, zone);
  if (named.length > 0) {
    const addresses = named.flatMap((service) => virtualIpsOf(service, zone) ?? endpointsOf(service));
    return withAddresses(addresses, question, zone);
  }
  const ofTasks = name.startsWith(tasksPrefix) ? servicesNamed(namespace, name.slice(tasksPrefix.length), zone) : [];
  const headless = ofTasks.filter(isHeadless);
  return headless.length === 0 ? undefined : withAddresses(headless.flatMap(endpointsOf), question, zone);
}

/** As in Docker Swarm, `tasks.NAME` bypasses the virtual IP. */
export const tasksPrefix = "tasks.";

/** The namespace's own names take precedence over the names on its networks. */
function servicesNamed(namespace: string, name: string, zone: Zone): readonly Service[] {
  const service = zone.service(`${namespace}/${name}`);
  if (service !== undefined) return [service];
  const aliased = zone.servicesWithAlias(`${namespace}/${name}`);
  return aliased.length > 0 ? aliased : zone.servicesOnNetworks(namespace, name);
}

interface Owner {
  readonly service: Service;
  readonly slices: readonly EndpointSlice[];
  readonly zone: Zone;
  readonly question: NameAndType;
}

function wholeService(owner: Owner): Resolution {
  const { service, question, zone } = owner;
  if (question.type === recordTypes.SRV)
    return withTargets(
      portRecords(owner, () => true),
      question,
      zone,
    );
  return withAddresses(virtualIpsOf(service, zone) ?? addressesOf(service, owner.slices), question, zone);
}

function virtualIpsOf(service: Service, zone: Zone): readonly string[] | undefined {
  const { namespace, annotations } = service.metadata;
  const name = annotations?.[virtualIpAnnotation];
  const other = name && zone.hasVirtualIps && isHeadless(service) && zone.service(`${namespace}/${name}`);
  const addresses = other ? clusterIps(other) : [];
  return addresses.length > 0 ? addresses : undefined;
}

function addressesOf(service: Service, slices: readonly EndpointSlice[]): readonly string[] {
  if (!isHeadless(service)) return clusterIps(service);
  const all = readyEndpoints(slices);
  const isReadyFirst = service.metadata.annotations?.[preferReadyAnnotation] === "true";
  // With `publishNotReadyAddresses`, only `serving` tells whether the pod is ready.
  const first = isReadyFirst ? all.filter(({ conditions }) => conditions?.serving && !conditions.terminating) : [];
  return (first.length > 0 ? first : all).map((endpoint) => endpoint.addresses[0] ?? "");
}

function withAddresses(addresses: readonly string[], question: NameAndType, zone: Zone): Resolution {
  const records = [...new Set(addresses)].map((address) => addressRecord(question.name, address, zone));
  return found(records, question, zone);
}

function oneHost(owner: Owner, host: string): Resolution {
  const { question, zone } = owner;
  const { name } = question;
  if (!isHeadless(owner.service)) return absent(zone);
  const records = readyEndpoints(owner.slices)
    .filter((endpoint) => hostNameOf(endpoint) === host)
    .map((endpoint) => addressRecord(name, endpoint.addresses[0] ?? "", zone));
  return records.length === 0 ? absent(zone) : found(records, question, zone);
}

function onePort(owner: Owner, port: string, protocol: string): Resolution {
  if (!port.startsWith("_") || !protocol.startsWith("_")) return absent(owner.zone);
  const records = portRecords(
    owner,
    (each) => `_${each.name ?? ""}` === port && `_${each.protocol ?? "TCP"}`.toLowerCase() === protocol,
  );
  if (records.length === 0) return absent(owner.zone);
  return withTargets(records, owner.question, owner.zone);
}

type ServiceRecord = DnsRecord & { readonly type: "SRV" };

interface NamedPort {
  readonly name?: string;
  readonly protocol?: string;
}

/** About what fits in a message. A Service can have far more ports times endpoints. */
const serviceRecordsMax = 1_000;

/** Returns the SRV records of the matching ports, each with the address of its target. */
function portRecords(
  owner: Owner,
  matches: (port: NamedPort) => boolean,
): { record: ServiceRecord; address: string }[] {
  const { zone, question } = owner;
  const common = { name: question.name, ttl: zone.ttl, type: "SRV", priority: 0 } as const;
  const found = portTargets(owner, matches).take(serviceRecordsMax).toArray();
  const byPort = Map.groupBy(found, ({ port }) => `${port.name ?? ""}/${port.protocol ?? "TCP"}`);
  return [...byPort.values()].flatMap((targets) => {
    // Weights are percentages, with a minimum of 1.
    const weight = isHeadless(owner.service) ? Math.max(1, Math.floor(100 / targets.length)) : 100;
    return targets.map(({ port, target, address }) => ({
      record: { ...common, weight, port: port.port ?? 0, target },
      address,
    }));
  });
}

function* portTargets({ service, slices, zone }: Owner, matches: (port: NamedPort) => boolean) {
  const base = serviceHost(service, zone);
  if (!isHeadless(service)) {
    const addresses = clusterIps(service);
    for (const port of service.spec?.ports ?? [])
      if (matches(port)) for (const address of addresses) yield { port, target: base, address };
    return;
  }
  for (const slice of slices) {
    const endpoints = readyEndpoints([slice]);
    for (const port of (slice.ports ?? []).filter(matches)) {
      for (const endpoint of endpoints)
        yield { port, target: `${hostNameOf(endpoint)}.${base}`, address: endpoint.addresses[0] ?? "" };
    }
  }
}

function withTargets(
  parts: readonly { readonly record: ServiceRecord; readonly address: string }[],
  question: NameAndType,
  zone: Zone,
): Resolution {
  // A dual-stack target appears twice in `parts`.
  const records = new Map(parts.map(({ record }) => [`${record.port} ${record.target}`, record]));
  const answer = found([...records.values()], question, zone);
  if (answer.type !== "answer" || answer.answers.length === 0) return answer;
  const targets = new Map(parts.map((part) => [`${part.address} ${part.record.target}`, part]));
  const additional = Array.from(targets.values(), ({ record, address }) => addressRecord(record.target, address, zone));
  return { ...answer, additional };
}

function externalName({ service, question, zone }: Owner): Resolution {
  const target = (service.spec?.externalName ?? "").toLowerCase().replace(/\.$/, "");
  if (target === "") return absent(zone);
  const record: DnsRecord = { name: question.name, ttl: zone.ttl, type: "CNAME", target };
  return { type: "alias", record, target };
}

/**
 * `labels` is the part of the name before `pod`. Every address resolves in every namespace: the answer only echoes the
 * question, and the zone does not know namespaces that have no Services.
 */
function podName(labels: readonly string[], question: NameAndType, zone: Zone): Resolution {
  const { name } = question;
  const namespace = labels.at(-1);
  if (namespace === undefined) return found([], question, zone);
  if (labels.length > 2) return absent(zone);
  if (labels.length === 1) return found([], question, zone);
  const address = [".", ":"].map((mark) => labels[0]!.replaceAll("-", mark)).find(isIp);
  return address === undefined ? absent(zone) : found([addressRecord(name, address, zone)], question, zone);
}

function reverse(address: string, question: NameAndType, zone: Zone): Resolution {
  const { name } = question;
  const ttl = zone.ttl;
  const targets = [
    ...zone.servicesAt(address).map((service) => serviceHost(service, zone)),
    ...zone.slicesAt(address).flatMap((slice) => endpointHosts(slice, address, zone)),
  ];
  const records = [...new Set(targets)].map((target): DnsRecord => ({ name, ttl, type: "PTR", target }));
  if (records.length > 0) return found(records, question, zone);
  return zone.networks.some((network) => cidrContainsIpString(network, address)) ? absent(zone) : forward;
}

/** Returns the host names of an endpoint. Only endpoints of headless Services have one. */
function endpointHosts(slice: EndpointSlice, address: string, zone: Zone): string[] {
  const service = zone.service(`${slice.metadata.namespace}/${slice.metadata.labels?.[serviceNameLabel]}`);
  if (service === undefined || !isHeadless(service)) return [];
  return readyEndpoints([slice])
    .filter((endpoint) => canonicalIp(endpoint.addresses[0] ?? "") === address)
    .map((endpoint) => `${hostNameOf(endpoint)}.${serviceHost(service, zone)}`);
}

function isHeadless(service: Service): boolean {
  return service.spec?.clusterIP === "None" || service.spec?.clusterIPs?.[0] === "None";
}

export function clusterIps(service: Service): string[] {
  const { clusterIP = "", clusterIPs = [] } = service.spec ?? {};
  return (clusterIPs.length > 0 ? clusterIPs : [clusterIP]).filter(isIp);
}

function readyEndpoints(slices: readonly EndpointSlice[]): Endpoint[] {
  return slices
    .filter((slice) => slice.addressType !== "FQDN")
    .flatMap((slice) => slice.endpoints ?? [])
    .filter((endpoint) => endpoint.conditions?.ready !== false && isIp(endpoint.addresses[0] ?? ""));
}

function hostNameOf(endpoint: Endpoint): string {
  return endpoint.hostname || (endpoint.addresses[0] ?? "").toLowerCase().replaceAll(/[.:]/g, "-");
}

function serviceHost(service: Service, zone: Zone): string {
  return `${service.metadata.name}.${service.metadata.namespace}.svc.${zone.domain}`;
}

const serverName = (zone: Zone): string => `ns.dns.${zone.domain}`;

/** Answers with the records of the requested type. If there are none, the answer is empty rather than NXDOMAIN. */
function found(records: readonly DnsRecord[], question: NameAndType, zone: Zone): Resolution {
  const { type } = question;
  const answers = records.filter(
    (record) => record.type !== "raw" && (type === recordTypes.ANY || recordTypes[record.type] === type),
  );
  if (answers.length > 0) return { type: "answer", code: "NOERROR", authoritative: true, answers };
  return { type: "answer", code: "NOERROR", authoritative: true, answers, authority: [startOfAuthority(zone)] };
}

function absent(zone: Zone): Resolution {
  const authority = [startOfAuthority(zone)];
  return { type: "answer", code: "NXDOMAIN", authoritative: true, answers: [], authority };
}

function startOfAuthority(zone: Zone): DnsRecord {
  return {
    name: zone.domain,
    ttl: zone.ttl,
    type: "SOA",
    primary: serverName(zone),
    mailbox: `hostmaster.${zone.domain}`,
    serial: zone.serial,
    minimumTtl: zone.ttl,
  };
}
