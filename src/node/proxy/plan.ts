/**
 * Turns a Service and its EndpointSlices into forwarding targets, separately for each IP family.
 *
 * A Service yields one frontend per address and port that clients may use. Each frontend's target is either a list of
 * endpoints or a reject or drop. Endpoints are selected by the traffic policy (KEP-1669, KEP-2086):
 *
 * - `Cluster`: the ready endpoints, or if there are none, the terminating endpoints that are still serving. Ready
 *   endpoints hinted for this node, or else for its zone, are preferred (KEP-4444, KEP-3015).
 * - `Local`: the same, among this node's endpoints. If this node has no endpoints, packets are dropped, so that a load
 *   balancer or client tries another node. If no node has endpoints, packets are rejected, so that the client fails
 *   fast.
 *
 * Endpoints on ejected nodes are left out, unless no ready endpoint would remain.
 *
 * With `kubun.dev/all-ports`, each cluster IP has one more frontend for all packets that no other frontend matches.
 *
 * @see k8s.io/kubernetes/pkg/proxy
 */
import { anyAddress, canonicalIp, canonicalIpsOf, type IpFamily, parseCidr } from "#lib/base/index.ts";
import {
  allPortsAnnotation,
  serviceIpFamiliesOf,
  usesBuiltInLoadBalancer,
  keyOf,
  onLoopbackAnnotation,
  sourceRangesOf,
} from "#api/index.ts";
import type { Endpoint, EndpointHints, EndpointSlice } from "#api/types/discovery.v1.ts";
import type { LoadBalancerIngress, Service, ServicePort } from "#api/types/core.v1.ts";

export type Protocol = "TCP" | "UDP" | "SCTP";

export interface Frontend {
  /**
   * Such as `10.43.0.1/TCP/443`, or `/TCP/30080` for a node port. Unique within an IP family, except for conflicting
   * externalIPs.
   */
  readonly key: string;
  /** Empty for a node port, which matches any address of this host. */
  readonly address: string;
  /** `ALL` matches every protocol and port, and keeps the port. Such a frontend and its endpoints have port 0. */
  readonly protocol: Protocol | "ALL";
  readonly port: number;
  /** `namespace/name` and the port name, for messages. */
  readonly servicePort: string;
  /** Target for all traffic, or only for external traffic if `internalTarget` is set. */
  readonly target: FrontendTarget;
  /** Target for traffic from pods and from this node. Defaults to `target`. */
  readonly internalTarget?: FrontendTarget;
  /** A client keeps its endpoint for this long after its last new connection. 0 means no affinity. */
  readonly affinitySeconds: number;
  /** If set, only clients in these CIDRs are served. Processes on this node are always served. */
  readonly sourceRanges?: readonly string[];
  /** If true, a host process that listens on the port keeps the port. */
  readonly yieldsToHostListeners?: boolean;
  /** If true, the node port is not served on loopback addresses. */
  readonly skipsLoopback?: boolean;
}

export type FrontendTarget =
  | { readonly type: "endpoints"; readonly endpoints: readonly Backend[] }
  | { readonly type: "reject" }
  | { readonly type: "drop" };

export interface Backend {
  readonly address: string;
  readonly port: number;
  /** The endpoint is on this node, so it may need hairpin NAT. */
  readonly local: boolean;
}

/** The node that selects the endpoints. */
export interface NodeLocality {
  readonly nodeName: string;
  /** The nodes whose pods this node cannot reach at present. Defaults to none. */
  readonly ejectedNodes?: ReadonlySet<string>;
}

export interface ServicePlanOptions extends NodeLocality {
  /** Addresses and endpoints of the other family are left out. */
  readonly family: IpFamily;
  /** This node's `topology.kubernetes.io/zone`. */
  readonly zone?: string | undefined;
  /** Cluster IPs that this node serves itself, such as the DNS address. They get no rules. */
  readonly servedAddresses: ReadonlySet<string>;
  /** Returns whether an external address and port belong to the cluster itself, so that no Service may take them. */
  readonly isReserved?: (address: string, port: number, protocol: string) => boolean;
  /**
   * All of this node's addresses. A cloud provider may translate the external address to the internal address before a
   * packet arrives. Defaults to none.
   */
  readonly ownAddresses?: readonly string[];
  /** TCP ports that the administrator lets the Service take even while a process listens on them. Defaults to none. */
  readonly yieldedPorts?: readonly number[];
  /**
   * Set if an autoscaler starts a pod when the first client connects. While there are no endpoints, packets are then
   * dropped instead of rejected, so that clients retransmit.
   */
  readonly holdsConnections?: boolean;
}

const proxyNameLabel = "service.kubernetes.io/service-proxy-name";
const defaultAffinitySeconds = 10_800;
/**
 * Maximum endpoints per Service, shared among its ports. Without a limit, one Service's rules could delay the rules of
 * all other Services.
 */
export const endpointsMax = 10_000;

/** Returns the frontends in an arbitrary but deterministic order. Headless and ExternalName Services have none. */
export function planService(
  service: Service,
  slices: readonly EndpointSlice[],
  options: ServicePlanOptions,
): Frontend[] {
  const { spec, metadata } = service;
  if (spec === undefined || spec.type === "ExternalName" || metadata.labels?.[proxyNameLabel] !== undefined) return [];
  const { family } = options;
  if (!serviceIpFamiliesOf(service).includes(family)) return [];
  const clusterIps = ofFamily(clusterIpsOf(service), family).filter((address) => !options.servedAddresses.has(address));
  const externalIps = ofFamily(spec.externalIPs ?? [], family);
  const sourceRanges = sourceRangesIn(service, family);
  const affinitySeconds =
    spec.sessionAffinity === "ClientIP"
      ? (spec.sessionAffinityConfig?.clientIP?.timeoutSeconds ?? defaultAffinitySeconds)
      : 0;

  const nodePortLimits = nodePortLimitsOf(service);

  const sources = sourcesByPort(slices, family);
  const countMax = Math.ceil(endpointsMax / (spec.ports?.length || 1));
  const ofPorts = (spec.ports ?? []).flatMap((port) => {
    const protocol = (port.protocol ?? "TCP") as Protocol;
    const own = sources.get(portId(port)) ?? [];
    const endpoints = endpointsOf(own, options, countMax);
    const cluster = chooseTarget(endpoints, "Cluster", options);
    const internal = chooseTarget(endpoints, spec.internalTrafficPolicy ?? "Cluster", options);
    const external = chooseTarget(endpoints, spec.externalTrafficPolicy ?? "Cluster", options);
    const common = {
      protocol,
      servicePort: `${metadata.namespace}/${metadata.name}${port.name ? `:${port.name}` : ""}`,
      affinitySeconds,
    };
    const frontend = (address: string, number: number): Pick<Frontend, "key" | "address" | "port"> => ({
      key: `${address}/${protocol}/${number}`,
      address,
      port: number,
    });
    const outside = isSameTarget(external, cluster)
      ? { target: external }
      : { target: external, internalTarget: cluster };
    const hasNodePort = (spec.type === "NodePort" || spec.type === "LoadBalancer") && (port.nodePort ?? 0) > 0;
    const isFree = (address: string): boolean => !options.isReserved?.(address, port.port, protocol);
    const balanced = balancedAddresses(service, { port: port.port, protocol }, options).filter(
      ({ address }) => !externalIps.includes(address) && isFree(address),
    );
    const atOutside = (address: string): Frontend => ({ ...frontend(address, port.port), ...common, ...outside });
    return [
      ...clusterIps.map((address): Frontend => ({ ...frontend(address, port.port), ...common, target: internal })),
      ...externalIps.filter(isFree).map(atOutside),
      ...balanced.map(({ address, ...more }) => ({ ...atOutside(address), ...sourceRanges, ...more })),
      ...(hasNodePort ? [{ ...frontend("", port.nodePort ?? 0), ...common, ...outside, ...nodePortLimits }] : []),
    ];
  });
  if (metadata.annotations?.[allPortsAnnotation] !== "true") return ofPorts;
  const [first = []] = (spec.ports ?? []).map((port) => sources.get(portId(port)));
  const target = allPortsTarget(first, spec.internalTrafficPolicy ?? "Cluster", options);
  const common = { protocol: "ALL", port: 0, servicePort: keyOf(service), affinitySeconds: 0, target } as const;
  return [...ofPorts, ...clusterIps.map((address) => ({ ...common, key: `${address}/ALL/0`, address }))];
}

/** Estimates the rules for each of the Service's addresses, without the cost of planning them. */
export function estimateRuleCount(service: Service, slices: readonly EndpointSlice[]): number {
  const { ports = [], clusterIP } = service.spec ?? {};
  if (clusterIP === "None") return 0;
  const endpointCount = slices.reduce((sum, { endpoints }) => sum + (endpoints?.length ?? 0), 0);
  return ports.length * (1 + sourceRangesOf(service).length) + Math.min(endpointsMax, ports.length * endpointCount);
}

/**
 * Falls back to unready endpoints, because an unhealthy container is still reachable in Docker, and the members of a
 * clustered application become healthy only after they have reached each other.
 */
function allPortsTarget(sources: readonly Source[], policy: string, options: ServicePlanOptions): FrontendTarget {
  const portless = sources.map(({ endpoints }) => ({ endpoints, port: 0 }));
  const all = endpointsOf(portless, options, endpointsMax);
  const candidates = usable(all).length > 0 ? all : all.map((each) => ({ ...each, ready: !each.terminating }));
  return chooseTarget(candidates, policy, options);
}

/** `wanted` is a port number or name. */
export function findServicePort(service: Service | undefined, wanted: number | string): ServicePort | undefined {
  return service?.spec?.ports?.find(({ port, name }) => (typeof wanted === "number" ? port : name) === wanted);
}

/**
 * Returns the endpoints to which this node's own components send requests for a Service port, given by number or name.
 * Uses the Service's primary IP family.
 */
export function endpointsOfPort(
  service: Service,
  slices: readonly EndpointSlice[],
  wanted: number | string,
  viewpoint: NodeLocality,
): readonly Backend[] {
  const port = findServicePort(service, wanted);
  if (port === undefined) return [];
  const sources = sourcesByPort(slices, serviceIpFamiliesOf(service)[0]!).get(portId({ name: port.name ?? "" })) ?? [];
  return usable(endpointsOf(sources, viewpoint, endpointsMax));
}

export function isSameFrontend(a: Frontend, b: Frontend): boolean {
  return (
    a.key === b.key &&
    a.affinitySeconds === b.affinitySeconds &&
    a.sourceRanges?.join() === b.sourceRanges?.join() &&
    a.yieldsToHostListeners === b.yieldsToHostListeners &&
    a.skipsLoopback === b.skipsLoopback &&
    isSameTarget(a.target, b.target) &&
    (a.internalTarget === b.internalTarget ||
      (a.internalTarget !== undefined &&
        b.internalTarget !== undefined &&
        isSameTarget(a.internalTarget, b.internalTarget)))
  );
}

export function isSameTarget(a: FrontendTarget, b: FrontendTarget): boolean {
  if (a.type !== "endpoints" || b.type !== "endpoints") return a.type === b.type;
  return (
    a.endpoints.length === b.endpoints.length &&
    a.endpoints.every((backend, index) => {
      const other = b.endpoints[index];
      return backend.address === other?.address && backend.port === other.port && backend.local === other.local;
    })
  );
}

/** Returns all endpoints that any client of this frontend may reach. */
export function endpointsOfFrontend(frontend: Frontend): Backend[] {
  return [frontend.target, frontend.internalTarget].flatMap((target) =>
    target?.type === "endpoints" ? target.endpoints : [],
  );
}

/**
 * A tenant's node ports skip loopback and yield to host processes. A Service without a selector does not yield, because
 * that Service may belong to a Gateway, and the host process on its node port is then the HTTP proxy.
 */
function nodePortLimitsOf({ metadata, spec }: Service): Pick<Frontend, "skipsLoopback" | "yieldsToHostListeners"> {
  if (metadata.annotations?.[onLoopbackAnnotation] !== "false") return {};
  const isOfGateway = spec?.selector === undefined;
  return isOfGateway ? { skipsLoopback: true } : { skipsLoopback: true, yieldsToHostListeners: true };
}

function clusterIpsOf(service: Service): string[] {
  const { clusterIP = "", clusterIPs = [] } = service.spec ?? {};
  return clusterIPs.length > 0 ? clusterIPs : [clusterIP];
}

/**
 * Canonicalizes the addresses, so that an alternative spelling cannot bypass checks. Drops the unspecified address,
 * which node port rules use as their key.
 */
const ofFamily = (addresses: readonly string[], family: IpFamily): string[] =>
  canonicalIpsOf(addresses, family).filter((address) => address !== anyAddress[family]);

/**
 * Returns the load balancer addresses at which this node serves the port. A node address whose status lists ports is
 * shared among Services and host processes. Only the node with that address has rules for it.
 */
function balancedAddresses(
  service: Service,
  { port, protocol }: { readonly port: number; readonly protocol: Protocol },
  { ownAddresses = [], yieldedPorts = [], family }: ServicePlanOptions,
): (Pick<Frontend, "address"> & Pick<Frontend, "yieldsToHostListeners">)[] {
  const { metadata, spec, status } = service;
  if (spec?.type !== "LoadBalancer") return [];
  const ingress = (status?.loadBalancer?.ingress ?? []).filter(({ ipMode }) => ipMode !== "Proxy");
  const isGiven = ({ ports }: LoadBalancerIngress) =>
    ports?.some((each) => each.port === port && each.protocol === protocol && each.error === undefined);
  const isHere = ingress.some((each) => ownAddresses.includes(each.ip ?? "") && isGiven(each));
  // Never take low loopback ports, because host processes trust whatever answers on those ports, for example for DNS.
  const loopback = metadata.annotations?.[onLoopbackAnnotation] === "true" && port >= 1024 ? ["127.0.0.1"] : [];
  const shared = ofFamily(isHere ? [...ownAddresses, ...loopback] : [], family).map((address) => ({
    address,
    ...(protocol === "TCP" && yieldedPorts.includes(port) ? {} : { yieldsToHostListeners: true }),
  }));
  const isDedicated = ({ ip = "", ports }: LoadBalancerIngress) =>
    !ports?.length || !(usesBuiltInLoadBalancer(service) || ownAddresses.includes(ip));
  const dedicated = ingress.filter(isDedicated).map(({ ip = "" }) => ip);
  return [...ofFamily(dedicated, family).map((address) => ({ address })), ...shared];
}

/** If all ranges are of the other IP family, no client of this family is allowed. */
function sourceRangesIn(service: Service, family: IpFamily): Pick<Frontend, "sourceRanges"> {
  const ranges = sourceRangesOf(service);
  return ranges.length === 0
    ? {}
    : { sourceRanges: ranges.filter((range) => parseCidr(range)?.family === family).toSorted() };
}

interface Candidate extends Backend {
  readonly hints: EndpointHints | undefined;
  readonly ready: boolean;
  readonly serving: boolean;
  readonly terminating: boolean;
}

/** Endpoints that listen on the same port. */
interface Source {
  readonly endpoints: readonly Endpoint[];
  readonly port: number;
}

const portId = ({ name = "", protocol = "TCP" }: { readonly name?: string; readonly protocol?: string }): string =>
  `${protocol} ${name}`;

/** Takes slices in name order until they have enough endpoints. */
function sourcesByPort(slices: readonly EndpointSlice[], family: IpFamily): ReadonlyMap<string, readonly Source[]> {
  const sources = new Map<string, Source[]>();
  let count = 0;
  for (const { addressType, ports, endpoints } of slices.toSorted(byName)) {
    if (addressType !== family || !endpoints?.length) continue;
    for (const each of ports ?? []) {
      const id = portId(each);
      if (!each.port) continue;
      if (!sources.has(id)) sources.set(id, []);
      sources.get(id)!.push({ endpoints, port: each.port });
    }
    count += endpoints.length;
    if (count >= endpointsMax) break;
  }
  return sources;
}

const byName = (a: EndpointSlice, b: EndpointSlice): number => (a.metadata.name < b.metadata.name ? -1 : 1);

function endpointsOf(
  sources: readonly Source[],
  { nodeName, ejectedNodes }: NodeLocality,
  countMax: number,
): readonly Candidate[] {
  if (ejectedNodes?.size) {
    const reachable = sources.map(({ endpoints, port }) => ({
      endpoints: endpoints.filter((each) => !ejectedNodes.has(each.nodeName ?? "")),
      port,
    }));
    const remaining = candidatesOf(reachable, nodeName, countMax);
    if (remaining.some(({ ready }) => ready)) return remaining;
  }
  return candidatesOf(sources, nodeName, countMax);
}

/** Sorts by address and port, because the order of endpoints in slices is arbitrary. */
function candidatesOf(sources: readonly Source[], nodeName: string, countMax: number): readonly Candidate[] {
  const candidates = new Map<string, Candidate>();
  let readyCount = 0;
  let unreadyCount = 0;
  for (const { endpoints, port } of sources) {
    for (const endpoint of endpoints) {
      if (endpoint.conditions?.ready === false && ++unreadyCount > countMax) continue;
      const candidate = toCandidate(endpoint, port, nodeName);
      if (candidate === undefined) continue;
      const key = `${candidate.address}:${candidate.port}`;
      // An endpoint that moves from one slice to another may be in both. The ready entry wins.
      if (candidates.get(key)?.ready !== true) candidates.set(key, candidate);
      if (candidate.ready && ++readyCount === countMax) return sorted(candidates);
    }
  }
  return sorted(candidates);
}

const sorted = (candidates: ReadonlyMap<string, Candidate>): readonly Candidate[] =>
  [...candidates.values()].sort(
    (a, b) => (a.address < b.address ? -1 : a.address > b.address ? 1 : 0) || a.port - b.port,
  );

function toCandidate(endpoint: Endpoint, port: number, nodeName: string): Candidate | undefined {
  // The API allows several addresses, and consumers use the first.
  const address = canonicalIp(endpoint.addresses[0] ?? "");
  if (address === undefined) return undefined;
  const { ready = true, serving = true, terminating = false } = endpoint.conditions ?? {};
  return {
    address,
    port,
    local: endpoint.nodeName === nodeName,
    hints: endpoint.hints,
    ready,
    serving,
    terminating,
  };
}

function chooseTarget(candidates: readonly Candidate[], policy: string, topology: Topology): FrontendTarget {
  const everywhere = usable(candidates);
  if (everywhere.length === 0) return { type: topology.holdsConnections ? "drop" : "reject" };
  if (policy !== "Local") return { type: "endpoints", endpoints: closest(candidates, topology) ?? everywhere };
  const here = usable(candidates.filter((each) => each.local));
  return here.length === 0 ? { type: "drop" } : { type: "endpoints", endpoints: here };
}

type Topology = Pick<ServicePlanOptions, "nodeName" | "zone" | "holdsConnections">;

/**
 * Returns the ready endpoints hinted for this node or its zone. Returns undefined if there are none, or if any endpoint
 * lacks a hint, because incomplete hints could overload some endpoints.
 */
function closest(candidates: readonly Candidate[], { nodeName, zone }: Topology): Backend[] | undefined {
  const ready = candidates.filter((each) => each.ready);
  const meantFor = (kind: keyof EndpointHints, name: string | undefined): Backend[] => {
    const isComplete = ready.every(({ hints }) => (hints?.[kind]?.length ?? 0) > 0);
    return isComplete ? usable(ready.filter(({ hints }) => hints![kind]!.some((each) => each.name === name))) : [];
  };
  return [meantFor("forNodes", nodeName), meantFor("forZones", zone)].find((found) => found.length > 0);
}

function usable(candidates: readonly Candidate[]): Backend[] {
  const ready = candidates.filter((each) => each.ready);
  const chosen = ready.length > 0 ? ready : candidates.filter((each) => each.serving && each.terminating);
  return chosen.map(({ address, port, local }) => ({ address, port, local }));
}
