/**
 * Exposes Services on the nodes' own addresses. Pure.
 *
 * A Service's status lists the ports that it was granted. Service proxies open only those ports, so two Services never
 * receive each other's traffic, regardless of the order in which a proxy sees them. Other products' proxies do not read
 * that list, so with them a Service gets a node's address only if it was granted all of its ports there.
 */
import { ipFamilyOf } from "#lib/base/index.ts";
import { serviceIpFamiliesOf, keyOf, usesBuiltInLoadBalancer } from "#api/index.ts";
import type { PortStatus, Service } from "#api/types/core.v1.ts";
import {
  type LoadBalancerPlan,
  type LoadBalancerInput,
  type LoadBalancerPlans,
  loadBalancerIngressOf,
  backendNodesFor,
  noAvailableNodesMessage,
  type ProxyPorts,
  type ReservedPorts,
} from "./input.ts";
import { preferredNodeAddresses } from "./node-addresses.ts";
import {
  allocateHostPorts,
  type HostPortRequest,
  type PortAllocation,
  formatServicePort,
  releasingOwner,
} from "./ports.ts";

/** A Service on this port would lock administrators out of every node. */
const sshPort = 22;
const portInUse = "kubun.dev/PortInUse";

export function assignNodeAddresses(services: readonly Service[], input: LoadBalancerInput): LoadBalancerPlans {
  const reserved = reservedFor(input.reserved);
  const releasing = releasingPorts(services, input);
  const grants = allocateHostPorts(
    services.map(claimOf),
    (port, claim) =>
      reserved(port) ?? proxyOn(port, claim, input.proxy) ?? (claim.held.has(port) ? undefined : releasing.get(port)),
  );
  const ofAll = preferredNodeAddresses(input.eligible);
  return services.map((service) => {
    const key = keyOf(service);
    const nodes = backendNodesFor(service, input);
    const all = nodes === input.eligible ? ofAll : preferredNodeAddresses(nodes);
    const addresses = serviceIpFamiliesOf(service).flatMap((family) =>
      all.filter((address) => ipFamilyOf(address) === family),
    );
    const grant = grants.get(key)!;
    const isRefused =
      grant.granted.size === 0 && grant.refused.entries().some(([port, owner]) => owner !== releasing.get(port));
    const granted = {
      ...balance(service, grant, addresses, hostPortConflicts(service, input)),
      ...(isRefused && { isRefused }),
    };
    return [key, input.hasForeignProxy ? withoutSharedAddresses(granted) : granted];
  });
}

/** Returns the ports that a status lists although its Service no longer asks for them on the nodes, with their owners. */
function releasingPorts(
  onNodes: readonly Service[],
  { services, unmanaged = [] }: LoadBalancerInput,
): Map<string, string> {
  const asking = new Set(onNodes);
  const entries = [...services, ...unmanaged].filter(usesBuiltInLoadBalancer).flatMap((service) => {
    const { service: key, ports, held } = claimOf(service);
    return [...held.difference(new Set(asking.has(service) ? ports : []))].map(
      (port) => [port, releasingOwner(key)] as const,
    );
  });
  return new Map(entries);
}

/** Withholds the addresses on which something else owns one of the Service's ports. */
function withoutSharedAddresses(balance: LoadBalancerPlan): LoadBalancerPlan {
  const ingress = balance.ingress.filter(({ ports = [] }) => ports.every(({ error }) => error === undefined));
  const isRefused = ingress.length === 0 && balance.ingress.length > 0;
  return { ...balance, ingress, ...(isRefused && { isRefused }) };
}

interface HostPortConflict {
  readonly port: string;
  readonly nodeName: string;
  readonly addresses: readonly string[];
}

/**
 * Finds host ports that conflict with the Service's ports. On its node, a pod's host port takes precedence over a
 * Service even if the Service is older, because only pods that the administrator trusts can use host ports. The
 * exception is a Service in the pod's own namespace, which may shadow the host port, as many ingress controller charts
 * do.
 */
function hostPortConflicts(service: Service, { eligible, podsWithHostPort }: LoadBalancerInput): HostPortConflict[] {
  return (service.spec?.ports ?? []).map(formatServicePort).flatMap((port) => {
    const pods = podsWithHostPort?.(port).filter(({ metadata }) => metadata.namespace !== service.metadata.namespace);
    if (!pods?.length) return [];
    const nodeNames = new Set(pods.map(({ spec }) => spec?.nodeName));
    return eligible
      .filter(({ metadata }) => nodeNames.has(metadata.name))
      .map((node) => ({ port, nodeName: node.metadata.name, addresses: preferredNodeAddresses([node]) }));
  });
}

function problemOf(
  { refused }: PortAllocation,
  [hostPort]: readonly HostPortConflict[],
): Pick<LoadBalancerPlan, "problem"> {
  const [conflict] = refused;
  if (conflict) return { problem: `port ${conflict[0]} of the nodes belongs to ${ownerText(conflict[1])}` };
  if (hostPort === undefined) return {};
  const { port, nodeName } = hostPort;
  return { problem: `port ${port} of the node ${nodeName} is the host port of a pod; give the Service another port` };
}

function balance(
  service: Service,
  grant: PortAllocation,
  addresses: readonly string[],
  conflicts: readonly HostPortConflict[],
): LoadBalancerPlan {
  const { granted } = grant;
  const problem = problemOf(grant, conflicts);
  if (granted.size === 0) return { ingress: [], ...problem };
  // Keep the current addresses, because they may have been published elsewhere.
  if (addresses.length === 0) return { ingress: loadBalancerIngressOf(service), problem: noAvailableNodesMessage };
  const isGranted = (port: string, ip: string) =>
    granted.has(port) && !conflicts.some((each) => each.port === port && each.addresses.includes(ip));
  const portsAt = (ip: string) =>
    (service.spec?.ports ?? []).map((port): PortStatus => ({
      port: port.port,
      protocol: port.protocol ?? "TCP",
      ...(isGranted(formatServicePort(port), ip) ? {} : { error: portInUse }),
    }));
  return { ingress: addresses.map((ip) => ({ ip, ipMode: "VIP", ports: portsAt(ip) })), ...problem };
}

function claimOf(service: Service): HostPortRequest {
  const held = loadBalancerIngressOf(service).flatMap(({ ports = [] }) =>
    ports.filter(({ error }) => error === undefined),
  );
  return {
    service: keyOf(service),
    createdAt: service.metadata.creationTimestamp ?? "",
    ports: (service.spec?.ports ?? []).map(formatServicePort),
    held: new Set(held.map(formatServicePort)),
  };
}

/** An owner of the form `namespace/name` is a Service. Any other owner is already a description. */
const ownerText = (owner: string): string => (/^\S+\/\S+$/.test(owner) ? `the Service ${owner}` : owner);

function proxyOn(port: string, { service, held }: HostPortRequest, proxy: ProxyPorts | undefined): string | undefined {
  if (proxy === undefined || !port.endsWith("/TCP") || proxy.yieldsTo.includes(service)) return undefined;
  const number = parseInt(port, 10);
  const isClaimed = proxy.web.includes(number) && proxy.hostOwners.some((each) => !service.startsWith(`${each}/`));
  if (held.has(port) || !(isClaimed || proxy.used.includes(number))) return undefined;
  const overwrite = proxy.yieldsTo.length > 0 ? " --overwrite" : "";
  const command = `kubectl annotate ingressclass kubun kubun.dev/yield-ports-to=${[...proxy.yieldsTo, service].join()}${overwrite}`;
  return `the Ingresses and Gateways; give the Service an Ingress or another port, or cut those off with "${command}"`;
}

function reservedFor({
  cluster,
  tunnels = [],
  nodePorts: { first, last },
}: ReservedPorts): (port: string) => string | undefined {
  const byPort = new Map([
    ...cluster.map((port) => [`${port}/TCP`, "the cluster"] as const),
    ...tunnels.map((port) => [`${port}/UDP`, "the pod network"] as const),
    [`${sshPort}/TCP`, "SSH"],
  ]);
  return (port) => {
    const number = parseInt(port, 10);
    return byPort.get(port) ?? (number >= first && number <= last ? "the range of node ports" : undefined);
  };
}
