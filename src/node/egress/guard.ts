/**
 * Decides where a node may connect on behalf of a namespace. This check is needed because NetworkPolicies do not apply
 * to the node itself (docs/internals/security.md#the-egress-guard).
 */
import { type KubeObject, usesBuiltInLoadBalancer, sourceRangesOf } from "#api/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import {
  type AddressCheck,
  checkNotNodeLocal,
  type Cidr,
  cidrContainsIpString,
  type Clock,
  canonicalDialAddress,
  joinHostPort,
  type HostResolver,
  permittedAddresses,
} from "#lib/base/index.ts";

export interface EgressGuardOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly lookup: HostResolver;
  /** The pod and Service CIDRs. */
  readonly clusterRanges: readonly Cidr[];
  /** The HTTP proxy's ports, which are open to everyone. */
  readonly webPorts: readonly number[];
  readonly localAddresses: () => Iterable<string>;
  readonly nodes: () => Iterable<Node>;
  readonly services: () => Iterable<Service>;
  /** Must return true while the policies are unknown. */
  readonly hasNetworkPolicies: (namespace: string) => boolean;
  /** Returns whether a pod address may be reached on behalf of `namespace`. If omitted, no pod may. */
  readonly mayReachPod?: (address: string, namespace: string) => boolean;
}

export interface EgressRequest {
  /** Namespace of the object that specifies the address. */
  readonly namespace: string;
  /** An additional port that may be reached on nodes, such as the NFS port. */
  readonly programPort?: number;
}

interface Snapshot {
  readonly takenAtMs: number;
  readonly nodeAddresses: ReadonlySet<string>;
  /** Keyed by `address:port`. For a port that is open on many addresses, the address is `anyNode` or `anywhere`. */
  readonly services: ReadonlyMap<string, readonly Service[]>;
}

const anyNode = "node";
/** A NodePort is open on every address of every node, but a node knows only the primary addresses of its peers. */
const anywhere = "*";
const snapshotAgeMsMax = 1_000;
/**
 * Service annotation that lists the namespaces on whose behalf nodes may connect to the Service, or `*` for all
 * namespaces.
 */
const consentAnnotation = "kubun.dev/allow-auth-from";

export class EgressGuard {
  readonly #input: EgressGuardOptions;
  #snapshot: Snapshot | undefined;

  constructor(input: EgressGuardOptions) {
    this.#input = input;
  }

  /**
   * Resolves `host` and returns a permitted address. Connect to that address, not to `host`.
   *
   * @throws EgressDeniedError if `host` has no permitted address
   */
  async resolve(request: EgressRequest & { readonly host: string; readonly port: number }): Promise<string> {
    const [address] = await permittedAddresses(request, { lookup: this.#input.lookup, check: this.checkFor(request) });
    return address;
  }

  /** Returns the address check, for a caller that resolves names itself. */
  checkFor(request: EgressRequest): AddressCheck {
    return (address, port) => checkNotNodeLocal(address) ?? this.#checkInCluster(address, port, request);
  }

  #checkInCluster(address: string, port: number, { namespace, programPort }: EgressRequest): string | undefined {
    const { clusterRanges, webPorts, hasNetworkPolicies, mayReachPod } = this.#input;
    const { nodeAddresses, services } = this.#currentSnapshot();
    const isNode = nodeAddresses.has(address);
    const isInternal = clusterRanges.some((range) => cidrContainsIpString(range, address));
    const hosts = [address, ...(isNode ? [anyNode] : []), ...(isNode || !isInternal ? [anywhere] : [])];
    const targets = hosts.flatMap((host) => services.get(joinHostPort(host, port)) ?? []);
    if (targets.length > 0) {
      // Services without a selector are exempt: only an administrator can give them endpoints, and a Gateway's Service
      // points to the HTTP proxy.
      const refusals = targets
        .filter(({ spec }) => spec?.selector !== undefined)
        .map((service) => serviceDenialReason(service, namespace, isRestricted(service, hasNetworkPolicies)));
      const refusal = refusals.find((each) => each !== undefined);
      return refusal && `${joinHostPort(address, port)} leads to a Service, and ${refusal}`;
    }
    if (isNode) {
      // Any other port may be a pod's host port, or a daemon that trusts local connections.
      const isOpen = webPorts.includes(port) || port === programPort;
      return isOpen ? undefined : `${address} is the address of a node, and no Service has its port ${port}`;
    }
    if (!isInternal || mayReachPod?.(address, namespace)) return undefined;
    return `${address} is inside the cluster, and is not open to the namespace ${namespace}`;
  }

  #currentSnapshot(): Snapshot {
    const { clock, nodes, services, localAddresses } = this.#input;
    const nowMs = clock.monotonicMs();
    if (this.#snapshot && nowMs - this.#snapshot.takenAtMs < snapshotAgeMsMax) return this.#snapshot;
    const reported = [...nodes()].flatMap(({ status }) => status?.addresses ?? []).map(({ address }) => address);
    const byKey = new Map<string, Service[]>();
    for (const service of services()) {
      for (const key of new Set(frontendsOf(service))) byKey.set(key, [...(byKey.get(key) ?? []), service]);
    }
    const nodeAddresses = new Set(
      [...localAddresses(), ...reported].flatMap((each) => canonicalDialAddress(each) ?? []),
    );
    return (this.#snapshot = { takenAtMs: nowMs, nodeAddresses, services: byKey });
  }
}

/**
 * Returns why nodes must not connect to the Service on behalf of the namespace `asking`, or undefined if they may.
 *
 * @param isProtected whether the Service's owner restricts who may connect
 */
export function serviceDenialReason(
  { metadata }: KubeObject,
  asking: string,
  isProtected: boolean,
): string | undefined {
  const { namespace, name, annotations } = metadata;
  if (asking === namespace || !isProtected) return undefined;
  const agreed = annotations?.[consentAnnotation] ?? "";
  if (agreed.split(",").some((each) => ["*", asking].includes(each.trim()))) return undefined;
  const value = agreed === "" ? asking : `${agreed},${asking}`;
  const command = `kubectl -n ${namespace} annotate service ${name} --overwrite ${consentAnnotation}=${value}`;
  return `the namespace ${namespace} has NetworkPolicies or source ranges, so its owner must agree with "${command}"`;
}

/** Like NetworkPolicies, source ranges do not apply to the node itself, so the guard must honor them. */
const isRestricted = (service: Service, hasNetworkPolicies: EgressGuardOptions["hasNetworkPolicies"]): boolean =>
  hasNetworkPolicies(service.metadata.namespace) || sourceRangesOf(service).length > 0;

/** Returns the Service's keys in `Snapshot.services`. */
function frontendsOf(service: Service): readonly string[] {
  const { spec, status } = service;
  const ingress = status?.loadBalancer?.ingress ?? [];
  const dedicated = ingress
    .filter(({ ports }) => !ports?.length || !usesBuiltInLoadBalancer(service))
    .map(({ ip = "" }) => ip);
  const addresses = [...(spec?.clusterIPs ?? []), ...(spec?.externalIPs ?? []), ...dedicated].flatMap(
    (each) => canonicalDialAddress(each) ?? [],
  );
  const onNodes = ingress.flatMap(({ ports = [] }) => ports).filter((each) => isTcp(each) && each.error === undefined);
  return [
    ...onNodes.map(({ port }) => joinHostPort(anyNode, port)),
    ...(spec?.ports ?? [])
      .filter(isTcp)
      .flatMap(({ port, nodePort }) => [
        ...addresses.map((address) => joinHostPort(address, port)),
        ...(nodePort ? [joinHostPort(anywhere, nodePort)] : []),
      ]),
  ];
}

const isTcp = ({ protocol = "TCP" }: { readonly protocol?: string }): boolean => protocol === "TCP";
