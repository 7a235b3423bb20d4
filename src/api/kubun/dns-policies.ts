/**
 * Finds the network policies that block DNS by mistake. kubun has no CoreDNS pods, because each node answers DNS itself,
 * so an egress rule for `k8s-app: kube-dns` matches nothing. Pure.
 */
import type { ObjectMeta } from "../types/meta.v1.ts";

/** A NetworkPolicy, CiliumNetworkPolicy or CiliumClusterwideNetworkPolicy. Cilium's may have a list of `specs`. */
export interface AnyNetworkPolicy {
  readonly kind?: string;
  readonly metadata: ObjectMeta;
  readonly spec?: Spec;
  readonly specs?: readonly Spec[];
}

interface Spec {
  readonly egress?: readonly EgressRule[];
}

interface EgressRule {
  readonly to?: readonly unknown[];
  readonly ports?: readonly Port[];
  readonly toEntities?: readonly string[];
  readonly toPorts?: readonly { readonly ports?: readonly Port[] }[];
}

interface Port {
  readonly port?: number | string;
  readonly endPort?: number;
}

const dnsPort = 53;
/** The Cilium entities that include a pod's own node. */
const nodeEntities: ReadonlySet<string> = new Set(["host", "cluster", "all"]);

/** Searches the text, because each kind of policy has its own syntax for selectors. */
export const mentionsDnsPods = (rules: unknown): boolean => /["'](kube-dns|coredns)["']/.test(JSON.stringify(rules));

/**
 * Returns the policies that allow egress to CoreDNS, unless a policy of their namespace or of the whole cluster allows
 * port 53 to the node, as Cilium interprets it. Pod selectors are not compared, so that there are no false alarms.
 */
export function policiesThatBlockDns(policies: readonly AnyNetworkPolicy[]): readonly AnyNetworkPolicy[] {
  const allowing = policies.filter((policy) => egressOf(policy).some(allowsDnsToNode));
  const allowedIn = new Set(allowing.map(({ metadata }) => metadata.namespace));
  if (allowedIn.has(undefined)) return [];
  return policies.filter((policy) => !allowedIn.has(policy.metadata.namespace) && mentionsDnsPods(egressOf(policy)));
}

const egressOf = ({ spec, specs = [] }: AnyNetworkPolicy): readonly EgressRule[] =>
  [spec, ...specs].flatMap((each) => each?.egress ?? []);

function allowsDnsToNode({ to = [], ports = [], toEntities, toPorts = [], ...otherPeers }: EgressRule): boolean {
  const hasPeers = to.length > 0 || Object.keys(otherPeers).length > 0;
  const reachesNode = toEntities ? toEntities.some((entity) => nodeEntities.has(entity)) : !hasPeers;
  const allPorts = [...ports, ...toPorts.flatMap((each) => each.ports ?? [])];
  return reachesNode && (allPorts.length === 0 || allPorts.some(includesDns));
}

/** A missing port, or Cilium's port 0, means all ports. */
const includesDns = ({ port = 0, endPort = Number(port) }: Port): boolean =>
  Number(port) === 0 || (Number(port) <= dnsPort && dnsPort <= endPort);
